#!/usr/bin/env python3
"""Decisions are pure: the objects of these sources call nothing that reads a clock, a file, a socket or a random number, or that makes a thread.

`cores.py BUILD_DIR`, after a build."""
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
CORES = {
    "common/application": ["application.o", "detection.o", "dockerfile_template.o", "language_go.o", "language_node.o", "language_python.o", "version_range.o"],
    "orcactl/commands": ["launch_file.o"],
    "common/procfile": ["procfile.o"],
    "common/spec/engines": ["engine.o", "connection.o", "backup_rules.o", "template_hooks.o"],
    "common/spec/rollout": ["policy.o"],
    "orca-apiserver/helpers/acme": ["preflight.o", "dns_answer.o", "lego_error.o"],
    "orca-agent/helpers/update": ["apt_error.o", "daemon_watch.o"],
    "orca-apiserver/helpers/git": ["submodule.o", "watched_files.o"],
    "orca-agent": ["swim.o", "usage_average.o", "core.o", "core_assigned.o", "core_facts.o", "core_image.o", "core_instance.o", "core_network.o", "core_phase.o", "backoff.o", "probes.o", "roles.o", "tickle.o", "address_election.o", "balanced.o", "network_plan.o", "firewall.o", "host_chains.o", "check_core.o", "check_packet.o", "device_names.o", "backup_commands.o", "mount_table.o", "build_cgroup.o", "context_index.o", "file_sync.o", "gc_choice.o", "disk_usage.o", "log_format.o", "attach_step.o"],
    "orca-apiserver": ["deploy_plan.o", "plan_items.o", "plan_checks.o", "deploy_result.o", "deploy_round.o", "deploy_return.o", "handovers.o", "route_claims.o", "push_changes.o", "commit_plan.o", "sync_due.o", "repository_view.o", "deploy_jobs.o", "one_off_plan.o", "task_limits.o", "attach_target.o", "desired_state.o", "route_derive.o", "route_table.o", "report_batch.o", "status_view.o", "explain_view.o", "certificate_view.o", "site_certs.o", "failed_output.o", "backup_state.o", "backup_parts.o", "backup_records.o", "backup_targets.o", "backup_catalog.o", "backup_restore.o", "partial_backups.o", "backup_recovery.o", "backup_health.o", "alert_conditions.o", "notice_events.o", "notice_queue.o", "autoscale.o", "command_runs.o", "deploy_commands.o", "command_step.o", "build_health.o", "instance_load.o", "canary_judge.o", "wanted_replicas.o", "alert_rules.o", "needed_images.o", "history.o", "history_codec.o", "sampler.o", "gossip_groups.o", "member_checks.o", "member_view.o", "further_names.o", "volume_edit.o", "volume_operation.o", "volume_requests.o", "volume_checks.o", "volume_join.o", "volume_restore.o", "volume_links.o", "volume_adoption.o", "volume_reconcile.o", "volume_orders.o", "missing_data.o", "volume_standby.o", "transfer_steps.o", "node_impact.o", "store_voters.o", "expiry.o", "kept_images.o", "copy_plan.o", "archived_databases.o", "restore_cluster.o", "restore_volumes.o", "restore_database.o", "restore_service.o"],
    "orca-keeper": ["probe.o", "named_probe.o", "target.o", "backup_core.o", "backup_open.o", "backup_save.o", "backup_listing.o",
                    "retention.o", "restic_output.o", "snapshot_tags.o"],
    "orca-proxy": ["head.o", "chunk.o", "serial.o", "target.o", "balance.o", "drain.o", "routes.o", "table.o", "overload.o", "breaker.o", "rate.o", "rules.o", "path_rule.o", "proxy_header.o", "compress.o", "h2_request.o", "team_login.o"],
    "orca-scheduler": ["place.o", "place_filter.o", "place_index.o", "needs.o", "rollout.o", "member_rollout.o", "member_placement.o", "job_core.o", "sched_core.o", "sched_run.o", "sched_state.o", "sched_mirror.o", "sched_volumes.o", "volume_placement.o", "plan.o"],
    "orcactl/tui": ["form.o", "webhook_form.o", "backup_rows.o", "tui_keys.o"],
    "orca-store": ["raft.o", "raft_change.o", "raft_election.o", "raft_follower.o", "raft_leader.o", "kv_check.o"],
}
IMPURE = {"open", "openat", "read", "write", "pread", "pwrite", "close", "unlink", "rename", "fsync", "fdatasync", "fopen", "socket", "connect", "accept", "send", "recv", "sendmsg", "recvmsg",
          "poll", "epoll_wait", "select", "time", "clock_gettime", "gettimeofday", "nanosleep", "sleep", "usleep", "random", "rand", "getrandom", "pthread_create", "fork", "posix_spawn", "getenv",
          "crypto_random", "loop_now", "loop_wall"}


def main() -> int:
    build = pathlib.Path(sys.argv[1])
    sources = subprocess.run(["git", "ls-files", "*.c"], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
    faults = []
    for daemon, objects in CORES.items():
        for name in objects:
            found = [build / source.replace(".c", ".o") for source in sources if source.startswith(daemon + "/") and source.endswith("/" + name.replace(".o", ".c"))]
            if len(found) != 1:
                faults.append(f"{daemon}: {len(found)} objects named {name}: tests/lint/cores.py lists the pure sources")
                continue
            undefined = subprocess.run(["nm", "-u", str(found[0])], capture_output=True, text=True, check=True).stdout.split()
            faults += [f"{found[0]}: a pure source calls {call}()" for call in sorted(IMPURE & {symbol.split("@")[0] for symbol in undefined})]
    print("\n".join(faults))
    return 1 if faults else 0


sys.exit(main())
