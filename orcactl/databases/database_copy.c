#include "orcactl/databases/database_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "common/spec/postgres_version.h"

#define RULES_LOADED "select pg_conf_load_time()"

/* The server keeps the rule in memory until its next reload, so the file is as before at once. Replicas are no clients of a database, and stay. */
static const char lock_script[] =
    DATABASE_SCRIPT "file=$(q 'show hba_file'); rules=$(cat \"$file\"); before=$(q '" RULES_LOADED "'); "
                    "put() { printf '%s\\n' \"$@\" >\"$file.orca\"; chmod 644 \"$file.orca\"; [ \"$(id -u)\" != 0 ] || chown \"$(stat -c %u:%g "
                    "\"$file\")\" \"$file.orca\"; "
                    "mv \"$file.orca\" \"$file\"; }; "
                    "trap 'put \"$rules\"; q \"select pg_reload_conf()\" >/dev/null' EXIT; trap exit HUP INT TERM PIPE; "
                    "put 'host all all all reject' \"$rules\"; q 'select pg_reload_conf()' >/dev/null; "
                    "while [ \"$(q '" RULES_LOADED "')\" = \"$before\" ]; do sleep 0.1; done; put \"$rules\"; sleep 1; "
                    "while [ \"$(q \"select count(pg_terminate_backend(pid)) from pg_stat_activity "
                    "where backend_type = 'client backend' and client_addr is not null\")\" != 0 ]; do sleep 0.1; done; "
                    "q '" RULES_LOADED "'; exec >/dev/null; cat";

static const char count_contents[] = "select (select count(*) from pg_database where datname not in ('postgres', 'template0', 'template1')) + "
                                     "(select count(*) from pg_class where oid >= 16384)";

struct lock {
  pid_t pid;
  int holder;      /* the lock ends when this is closed */
  char loaded[64]; /* when the server has loaded the rule */
};

static int take_lock(const struct database *db, json_int_t instance, struct lock *lock, struct err *err) {
  int in[2], out[2];
  if (pipe2(in, O_CLOEXEC) < 0)
    return err_errno(err, errno, "pipe");
  lock->holder = in[1];
  if (pipe2(out, O_CLOEXEC) < 0) {
    close(in[0]);
    return err_errno(err, errno, "pipe");
  }
  lock->pid = database_start(db, instance, COMMAND_LINE("sh", "-c", lock_script), in[0], out[1], in[1], err);
  close(in[0]);
  close(out[1]);
  size_t len = 0;
  for (char c; len + 1 < sizeof lock->loaded && read(out[0], &c, 1) == 1 && c != '\n';)
    lock->loaded[len++] = c;
  close(out[0]);
  return lock->pid < 0 ? -1 : len ? 0 : err_set(err, ERR_UNPROCESSABLE, "%s: failed to block client connections", db->id);
}

static int check_lock(const struct database *db, json_int_t instance, const struct lock *lock, struct err *err) {
  struct buf loaded = BUF_INIT(256);
  int rc = database_query(db, instance, RULES_LOADED " where not pg_is_in_recovery()", &loaded, err);
  if (rc == 0 && strcmp(buf_str(&loaded), lock->loaded) != 0)
    rc = err_set(err, ERR_CONFLICT, "%s was reloaded or restarted during the copy, so clients may have written to it: retry the command", db->id);
  buf_free(&loaded);
  return rc;
}

static int dump_and_load(const struct database *from, json_int_t source, const struct database *to, json_int_t target, struct err *err) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) < 0)
    return err_errno(err, errno, "pipe");
  pid_t dump = database_start(from, source, COMMAND_LINE("sh", "-c", DATABASE_SCRIPT "exec pg_dumpall"), -1, ends[1], ends[0], err);
  close(ends[1]);
  AUTO(engine_command_fini) struct engine_command import = engine_command(engine_by_name("postgres"), ENGINE_IMPORT, NULL, 0);
  pid_t load = dump < 0 ? -1 : database_start(to, target, (const char *const *)import.argv, ends[0], STDERR_FILENO, -1, err);
  close(ends[0]);
  bool loaded = load >= 0 && database_succeeds(load);
  if (dump >= 0 && !loaded)
    kill(dump, SIGTERM);
  bool dumped = dump >= 0 && database_succeeds(dump);
  if (load < 0)
    return -1;
  return loaded && dumped ? 0 : err_set(err, ERR_UNPROCESSABLE, "%s %s failed", loaded ? "the dump of" : "loading into", loaded ? from->id : to->id);
}

int database_check_source(const struct database *db, struct err *err) {
  json_int_t primary = database_primary(db, false, err);
  if (!primary)
    return -1;

  AUTO_BUF struct buf libraries = BUF_INIT(4096);
  if (database_query(db, primary, "show shared_preload_libraries", &libraries, err) < 0)
    return -1;
  if (strstr(buf_str(&libraries), "timescaledb"))
    return err_set(err, ERR_UNPROCESSABLE, "%s runs TimescaleDB, which a plain dump cannot copy: follow TimescaleDB's upgrade guide", db->id);
  return 0;
}

static int check_empty(const struct database *db, json_int_t instance, struct err *err) {
  AUTO_BUF struct buf contents = BUF_INIT(256);
  if (database_query(db, instance, count_contents, &contents, err) < 0)
    return -1;

  if (strcmp(buf_str(&contents), "0") == 0)
    return 0;
  return err_set(err, ERR_CONFLICT,
                 "%s already has tables or databases, but the destination must be empty. If its image creates them, deploy it on a new volume with "
                 "tmpfs = [\"" POSTGRES_INIT_SCRIPTS "\"]",
                 db->id);
}

static int check_no_md5_passwords(const struct database *db, json_int_t instance, struct err *err) {
  static const char query[] = "select left(string_agg(rolname, ', '), 100) from pg_authid where rolcanlogin and rolpassword like 'md5%'";
  AUTO_BUF struct buf users = BUF_INIT(1024);
  if (database_query(db, instance, query, &users, err) < 0)
    return -1;

  if (!users.len)
    return 0;
  return err_set(err, ERR_UNPROCESSABLE,
                 "%s has users with MD5 passwords, which members reject: %s. In `orcactl db shell %s`, run "
                 "`set password_encryption = 'scram-sha-256';` and then `\\password USER` for each",
                 db->id, buf_str(&users), db->id);
}

static int check_copy(const struct database *from, json_int_t source, const struct database *to, json_int_t target, struct err *err) {
  if (database_check_source(from, err) < 0)
    return -1;
  if (check_empty(to, target, err) < 0)
    return -1;

  /* Patroni rewrites pg_hba.conf, so the copy cannot adjust it. */
  return to->has_members && !from->has_members ? check_no_md5_passwords(from, source, err) : 0;
}

static int copy_contents(const struct database *from, json_int_t source, const struct database *to, json_int_t target, struct err *err) {
  if (dump_and_load(from, source, to, target, err) < 0)
    return -1;
  if (to->has_members)
    return 0;

  AUTO(engine_command_fini) struct engine_command command = engine_command(engine_by_name("postgres"), ENGINE_ACCEPT_MD5, NULL, 0);
  return database_run(to, target, (const char *const *)command.argv, "checking the password hashes", NULL, err);
}

int database_copy(const struct database *from, const struct database *to, bool *ret_copied, struct err *err) {
  struct lock lock = {.pid = -1, .holder = -1};
  json_int_t source = database_primary(from, false, err), target = source ? database_primary(to, false, err) : 0;
  int rc = target ? check_copy(from, source, to, target, err) : -1;
  if (rc == 0) {
    fprintf(stderr, "Copying %s; client connections are blocked\n", from->id);
    rc = take_lock(from, source, &lock, err);
  }
  *ret_copied = rc == 0 && copy_contents(from, source, to, target, err) == 0 && check_lock(from, source, &lock, err) == 0;
  rc = *ret_copied ? database_stop(from, err) : -1;
  if (rc == 0)
    kill(lock.pid, SIGKILL); /* its container is gone */
  if (lock.holder >= 0)
    close(lock.holder);
  if (lock.pid >= 0 && !database_succeeds(lock.pid) && rc < 0 && *lock.loaded)
    fprintf(stderr, "If %s still rejects connections, run: orcactl db shell %s -- -c 'select pg_reload_conf()'\n", from->id, from->id);
  return rc;
}
