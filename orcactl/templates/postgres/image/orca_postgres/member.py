"""The container's main process: runs etcd and Patroni, tends the archive, and answers probes and the other members."""
import dataclasses
import http.server
import json
import os
import shutil
import signal
import subprocess
import threading
import time
import traceback
from typing import Any, Callable, Optional

from . import archive, catch_up, disk, etcd, guards, limits, parameters, patroni, recovery, rollback, timelines
from .settings import DATA, MEMBER_PORT, RUN, SOCKETS, VOLUME, Failure, Settings, variable
from .tools import request, say, write

ACCEPTED = RUN / "accepted"
DATA_TOKEN = VOLUME / "data-token"  # see guards.was_left_behind()
READY_SINCE = VOLUME / "ready-since"  # when the member became ready, and the token of its etcd cluster
DIVERGED = "this member's data has diverged from the other members after a restore or revert"
ETCD_CRASHES = 5  # in a row, after which its data counts as damaged
ETCD_PATIENCE = 20  # seconds without a majority, before the members are asked whether one can come back
PATRONI_STARTUP_TIMEOUT = 180  # seconds until its first response; a busy server needs longer than the liveness probe allows
ROLLBACK_PEER_TIMEOUT = 30  # seconds for all members to start, before a majority continues without the others
ARCHIVE_INTERVAL = 10  # seconds
ARCHIVE_VERDICT_LASTS = 180  # seconds; a folder whose server is gone may never answer
BACKUP_PAUSE = 60  # seconds after one has failed
REPLICA_RESTART_PAUSE = 15  # seconds after a failed restart
LIMITS_INTERVAL = 30  # seconds


def ask(name: str) -> Optional[guards.Facts]:
    status, body = request(name, MEMBER_PORT, "/facts")
    if status != 200 or not isinstance(body, dict) or body.get("name") != name:
        return None
    known = {key: value for key, value in body.items() if key in guards.Facts.__annotations__}  # it may have a newer image
    known["etcd"] = guards.EtcdState(**body["etcd"])
    return guards.Facts(**known)


def has_data() -> bool:
    return (DATA / "PG_VERSION").exists()


def data_token() -> str:
    return DATA_TOKEN.read_text() if DATA_TOKEN.exists() else ""


def backup_origin() -> tuple[float, Optional[str]]:
    if not rollback.FROM_BACKUP.exists():
        return 0, None

    try:
        since, token = READY_SINCE.read_text().split()
        return float(since), token
    except (FileNotFoundError, ValueError):
        return 0, ""


def remove_unfinished_copy() -> None:
    """pg_basebackup writes backup_label first and pg_control last. Patroni would leave what an interrupted one has written."""
    if (DATA / "backup_label").exists() and not (DATA / "global/pg_control").exists():
        say("removing an unfinished copy of the database")
        shutil.rmtree(DATA)


def check_major_version(service: str) -> None:
    file, major = DATA / "PG_VERSION", variable("PG_MAJOR")
    if file.exists() and file.read_text().strip() != major:
        raise Failure(f"the data is from PostgreSQL {file.read_text().strip()}: revert to that version, then run `orcactl db upgrade {service} --to {major}`")


class Member:
    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.etcd = etcd.Etcd(settings)
        self.etcd_process: Optional["subprocess.Popen[bytes]"] = None
        self.patroni_process: Optional["subprocess.Popen[bytes]"] = None
        self.etcd_healthy = False
        self.patroni_startup_deadline = 0.0
        self.settings_applied = False
        self.started_with_high_limits = False  # cleared after the first promotion
        self.tried_lowering = False
        self.lowering_deadline = 0.0
        self.high_limits = ""  # the names of the limits that could not be lowered
        self.next_limits_check = 0.0
        self.next_replica_restart = 0.0
        self.marker = ""
        self.wal_position: list[int] = []
        self.backup_origin = backup_origin()
        self.ready_token = ""
        self.ready_since = 0.0
        self.tried_archive = False
        self.peer_deadline = time.monotonic() + ROLLBACK_PEER_TIMEOUT
        self.backup: Optional[threading.Thread] = None
        self.backup_error = ""
        self.archive_verdict = ("", time.monotonic())
        self.archive_listing = archive.Listing()
        self.waits = {"database": "the member is starting"}  # why, for each task that does
        self.ending = False
        self.failed = False

    def facts(self) -> guards.Facts:
        facts = guards.Facts(self.settings.name, self.etcd.state, etcd_healthy=self.etcd_healthy, marker=self.marker)
        if rollback.PENDING.exists():
            facts.data, facts.rolling_back, facts.wal_position = "standby", True, self.wal_position
            facts.from_backup = rollback.FROM_BACKUP.exists()
            facts.ready_since, facts.backup_token = self.backup_origin
        elif has_data():
            facts.data = "standby" if (DATA / "standby.signal").exists() or (DATA / "backup_label").exists() else "primary"
        return facts

    def peers(self) -> guards.Peers:
        return {name: ask(name) for name in self.settings.peers}

    def note(self, task: str, why: str) -> None:
        if why and self.waits.get(task) != why:
            say(why)
        self.waits[task] = why

    def spawn(self, task: Callable[[], None]) -> threading.Thread:
        def guarded() -> None:
            try:
                task()
            except Exception as error:  # the container ends, and is started again
                say(str(error) if isinstance(error, Failure) else traceback.format_exc())
                self.failed = True
        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    # ---- etcd

    def start_etcd(self) -> Optional["subprocess.Popen[bytes]"]:
        self.etcd.load()
        if self.etcd.state.token:
            return self.etcd.resume()
        peers = self.peers()
        may_skip_peers = rollback.ONLY_COPY.exists() or rollback.FROM_BACKUP.exists()
        plan = guards.plan_empty_etcd(self.facts(), peers, may_skip_peers and time.monotonic() > self.peer_deadline)
        has_primary = any(one and one.data == "primary" for one in [self.facts(), *peers.values()])
        if plan.action == "found" and self.patroni_process and peers and not has_primary:
            raise Failure("etcd has lost its data: restarting, since Patroni might promote this replica although it lacks commits")
        if plan.through and self.patroni_process:
            joined = dataclasses.replace(plan.through.etcd, nonce=self.etcd.state.nonce)
            if guards.was_left_behind(dataclasses.replace(self.facts(), etcd=joined), data_token()):
                raise Failure(f"{DIVERGED}: restarting, since Patroni would overwrite it")

        if plan.action == "found":
            # Until Patroni starts, the data can still return to its previous cluster, for example if a partial restore is undone.
            previous = [] if self.patroni_process or rollback.PENDING.exists() else data_token().split()
            write(DATA_TOKEN, "\n".join(dict.fromkeys([*previous, etcd.token_of(plan.founders)])))
        try:
            process = self.etcd.found(plan.founders) if plan.action == "found" else self.etcd.join(plan.through) if plan.through else None
            self.note("etcd", plan.why)
            return process
        except Failure as refusal:
            self.note("etcd", str(refusal))
            return None

    def keep_etcd(self) -> None:
        crashes = 0
        while not self.ending:
            process = self.etcd_process = self.start_etcd()
            healthy_at, is_abandoned = time.monotonic(), False
            while process and process.poll() is None:
                self.etcd_healthy = etcd.is_healthy()
                if self.etcd_healthy:
                    healthy_at, crashes = time.monotonic(), 0
                elif time.monotonic() - healthy_at > ETCD_PATIENCE and guards.etcd_is_abandoned(self.facts(), self.peers()):
                    is_abandoned = True
                    process.kill()
                time.sleep(1)
            self.etcd_healthy = False
            crashes += bool(process)
            if not self.ending and (is_abandoned or crashes >= ETCD_CRASHES and guards.etcd_can_be_copied(self.peers())):
                say("this member's etcd data is unusable: discarding it and restarting etcd")
                self.etcd.discard()
                crashes = 0
            time.sleep(0.5)

    # ---- the database

    def plan_database(self) -> guards.Plan:
        try:
            is_known = etcd.knows_database(self.settings.service)
        except Failure as wait:
            return guards.Plan("wait", str(wait))

        if ACCEPTED.exists() and not is_known:
            return guards.Plan("start")
        if guards.was_left_behind(self.facts(), data_token()):
            return guards.Plan("wait", f"{DIVERGED}: to discard it, run `orcactl volume reset` on its volume")
        if is_known:
            return guards.Plan("start")
        return guards.plan_unknown_database(self.facts(), self.peers(), self.settings.number == 1, "POSTGRES_ROLLED_BACK" in os.environ)

    def newest_archived_timeline(self) -> int:
        if not archive.is_wanted():
            return 0

        if not self.tried_archive:  # a request to an unreachable bucket takes a minute to fail
            self.note("database", "the data rollback is reading the archive")
            self.tried_archive = True
        return timelines.Repository(variable("PGBACKREST_STANZA")).newest_timeline()

    def continue_rollback(self) -> str:
        """Returns what it waits for."""
        try:
            if etcd.knows_database(self.settings.service):
                rollback.discard_data()
                return ""

            plan = guards.plan_rollback(self.facts(), self.peers(), rollback.ONLY_COPY.exists(), ACCEPTED.exists())
            if plan.action == "wait":
                return plan.why
            newest = self.newest_archived_timeline()
        except Failure as wait:
            return f"the data rollback cannot continue yet: {wait}"

        self.note("database", "completing the data rollback")
        rollback.start_new_timeline(newest)
        ACCEPTED.touch()
        return ""

    def keep_database(self) -> None:
        if rollback.PENDING.exists():
            self.wal_position = rollback.wal_position()
            while why := self.continue_rollback():
                self.note("database", why)
                time.sleep(1)

        while (plan := self.plan_database()).action == "wait":
            self.note("database", plan.why)
            time.sleep(0.5)
        if plan.action == "create":
            archive.mark_folder(self.settings.name)
            archive.check_folder_is_shared(self.peers())
            if os.environ.get("POSTGRES_RESTORE_STANZA"):
                self.note("database", "restoring from the archive")
                recovery.restore_first_data()
        (DATA / "patroni.dynamic.json").unlink(missing_ok=True)  # it may be of a database with one member, which waited for no replica
        ACCEPTED.unlink(missing_ok=True)
        write(DATA_TOKEN, self.etcd.state.token)
        self.started_with_high_limits = bool(limits.too_high(self.settings))
        self.note("database", "")
        self.patroni_startup_deadline = time.monotonic() + PATRONI_STARTUP_TIMEOUT
        self.patroni_process = patroni.start(self.settings, archive.parameters(), catch_up.RESTORE_COMMAND if archive.is_wanted() else "")
        self.lowering_deadline = self.patroni_startup_deadline
        while self.patroni_process.poll() is None:
            self.record_readiness()
            status, state = patroni.call("/primary")
            if isinstance(state, dict) and state.get("role") != "primary":
                self.tend_replica(state)
            if status != 200:
                self.settings_applied = False
            elif not self.settings_applied:
                self.apply_settings()
            self.recheck_limits()
            time.sleep(1)
        if not self.ending:
            raise Failure(f"Patroni exited with code {self.patroni_process.returncode}")

    def record_readiness(self) -> None:
        """Only a ready member is known to have its cluster's data."""
        token, now = self.etcd.state.token, time.time()
        is_recorded = token == self.ready_token and self.ready_since <= now  # the clock may have been corrected
        if not token or is_recorded or self.why_not_ready():
            return

        try:
            write(READY_SINCE, f"{now} {token}")
            self.ready_token, self.ready_since = token, now
        except OSError as error:  # a full disk must not stop the database
            self.note("readiness", f"failed to write {READY_SINCE}: {error.strerror}")

    def apply_settings(self) -> None:
        try:
            if patroni.apply_settings(self.settings):
                self.lower_limits()  # before a base backup starts
                self.settings_applied, self.started_with_high_limits = True, False
        except (Failure, OSError) as error:
            self.note("settings", str(error))

    def lower_limits(self) -> None:
        names = ", ".join(limits.too_high(self.settings))
        if not names or self.tried_lowering or self.ending:
            self.high_limits = names
            return

        self.tried_lowering = True  # a failed restart ends in another promotion
        say(f"PostgreSQL needs a restart to lower {names}")
        try:
            limits.lower(self.settings, self.lowering_deadline)
        except Failure as error:
            self.high_limits = names
            say(f"cannot lower {names}: {error}. Fix the cause, then run `orcactl restart`")

    def recheck_limits(self) -> None:
        """A slow restart or another primary may have lowered the limits since the failure."""
        if not self.high_limits or time.monotonic() < self.next_limits_check:
            return

        self.next_limits_check = time.monotonic() + LIMITS_INTERVAL
        try:
            self.high_limits = ", ".join(limits.too_high(self.settings))
        except (Failure, OSError) as error:
            self.note("settings", str(error))

    def tend_replica(self, state: dict[str, Any]) -> None:
        self.lowering_deadline = time.monotonic() + limits.RESTART_WINDOW
        if self.ending or not state.get("xlog", {}).get("paused") or time.monotonic() < self.next_replica_restart:
            return

        try:
            limits.follow_primary()
        except (Failure, OSError) as error:
            self.next_replica_restart = time.monotonic() + REPLICA_RESTART_PAUSE
            self.note("settings", str(error))

    # ---- the archive

    def back_up(self) -> None:
        try:
            say(f"created backup {archive.back_up()['label']}")
            self.backup_error = ""
        except (Failure, OSError) as error:
            self.backup_error = str(error)
            time.sleep(BACKUP_PAUSE)

    def tend_archive(self) -> None:
        self.marker = archive.mark_folder(self.settings.name)
        if not self.settings_applied:
            return
        catch_up.renew_lost_slots(self.settings)
        archive.check_folder_is_shared(self.peers())
        if not archive.was_created():
            archive.create()
        existing = self.archive_listing.get()
        archive.check_wal_leaves()
        due = archive.why_backup_is_due(existing)
        if due:
            self.archive_listing.forget()
        if due and not (self.backup and self.backup.is_alive()):
            self.backup = self.spawn(self.back_up)
        if due and (self.backup_error or archive.GAP.exists()):
            raise Failure(f"{due}; {self.backup_error or 'a backup is in progress'}")

    def keep_archive(self) -> None:
        while True:
            was_primary, problem = self.settings_applied, ""
            try:
                self.tend_archive()
            except (Failure, OSError) as error:
                problem = str(error)
            if problem or not was_primary:
                self.archive_listing.forget()
            self.note("archive", problem)
            self.archive_verdict = (problem, time.monotonic())
            time.sleep(ARCHIVE_INTERVAL if was_primary else 2)

    # ---- probes: each returns what is wrong

    def why_not_live(self) -> str:
        if not self.patroni_process:
            return ""

        status = patroni.call("/liveness")[0]
        if status:
            self.patroni_startup_deadline = 0.0
        starting = not self.ending and time.monotonic() < self.patroni_startup_deadline
        return "" if status == 200 or starting else "Patroni is not responding"

    def why_not_ready(self) -> str:
        if self.ending:
            return "the member is stopping"
        if not self.etcd_healthy:
            return self.waits.get("etcd") or "etcd has no quorum"
        if problem := self.waits["database"] or patroni.why_not_ready():
            return problem

        may_restart = self.started_with_high_limits and (self.tried_lowering or time.monotonic() < self.lowering_deadline)
        return "PostgreSQL is restarting to apply lower limits" if may_restart and patroni.is_primary() else ""

    def why_not_archived(self) -> str:
        problem, since = self.archive_verdict
        return "the archive is not responding" if archive.is_wanted() and time.monotonic() - since > ARCHIVE_VERDICT_LASTS else problem

    def why_not_lowered(self) -> str:
        """The cause would exceed the length of a check's message."""
        return f"cannot lower {self.high_limits}: fix the cause shown by `orcactl logs`, then run `orcactl restart`" if self.high_limits else ""

    def answer(self, path: str) -> tuple[int, str]:
        if path == "/facts":
            return 200, json.dumps(dataclasses.asdict(self.facts()))
        if path == "/free":
            return 200, str(disk.free_bytes())
        probe = {"/live": self.why_not_live, "/ready": self.why_not_ready, "/archive": self.why_not_archived, "/disk": disk.why_nearly_full,
                 "/limits": self.why_not_lowered}.get(path)
        problem = probe() if probe else "unknown probe"
        return 503 if problem else 200, problem

    def serve(self) -> None:
        answer = self.answer

        class Handler(http.server.BaseHTTPRequestHandler):
            timeout = 5

            def do_GET(self) -> None:
                status, text = answer(self.path)
                self.send_response(status)
                self.send_header("Content-Length", str(len(text.encode())))
                self.end_headers()
                self.wfile.write(text.encode())

            def log_message(self, *_: Any, **__: Any) -> None:
                pass

        class Server(http.server.ThreadingHTTPServer):
            def handle_error(self, *_: Any) -> None:
                pass  # the client has gone, or gets no answer and so knows
        Server(("", MEMBER_PORT), Handler).serve_forever()

    # ---- its life

    def hand_over(self) -> None:
        time.sleep(0.3)  # if all members are stopped at once, the others know by then
        ready = [name for name in self.settings.peers if request(name, MEMBER_PORT, "/ready")[0] == 200]
        if ready:
            say("switching over before shutdown")
            try:
                patroni.switch_over(self.settings.name, ready[0] if len(ready) == 1 else "", 20)
            except Failure as error:
                say(str(error))

    def stop(self) -> None:
        """What does not end here ends with the container: beside a Patroni that hangs, PostgreSQL must not run on."""
        if self.patroni_process and self.patroni_process.poll() is None and not self.why_not_live():
            if archive.is_wanted() and patroni.is_primary():
                archive.record_shutdown_time()
            if self.settings.peers and patroni.is_primary():
                self.hand_over()
            self.patroni_process.terminate()
            self.patroni_process.wait()
        if self.etcd_process:
            self.etcd_process.terminate()  # a leader hands over to another member
            try:
                self.etcd_process.wait(3)
            except subprocess.TimeoutExpired:
                self.etcd_process.kill()

    def run(self) -> int:
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: setattr(self, "ending", True))
        self.spawn(self.serve)
        for task in (self.keep_etcd, self.keep_database, *([self.keep_archive] if archive.is_wanted() else [])):
            self.spawn(task)
        if archive.is_wanted() and self.settings.peers:
            self.spawn(lambda: catch_up.watch(self.settings))
        while not self.ending and not self.failed:
            time.sleep(0.1)
        self.ending = True
        self.stop()
        return int(self.failed)


def run(settings: Settings) -> int:
    if not os.access(VOLUME, os.W_OK):
        raise Failure(f"{VOLUME} must be owned by user {os.getuid()}")
    parameters.check(settings)
    rollback.accept_request()
    remove_unfinished_copy()
    check_major_version(settings.service)
    RUN.mkdir(mode=0o700, exist_ok=True)
    etcd.make_certificates(settings.name)
    # A restarted container has new processes with the old ids, which PostgreSQL would take for a running server.
    for lock in (DATA / "postmaster.pid", SOCKETS / ".s.PGSQL.5432.lock"):
        lock.unlink(missing_ok=True)
    return Member(settings).run()
