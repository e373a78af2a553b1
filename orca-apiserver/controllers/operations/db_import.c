/* db-import: copies a database into an empty one, and stops the source. After a failure, the source accepts clients. Nothing is ever
 * deleted in the target, because its clients are not blocked and may have written to it. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/controllers/operations/database_copy.h"

static bool has_members(const struct operation_round *round, const char *id) {
  return postgres_runs_patroni(api_service_spec(round->cache, database_service(round->cache, id)));
}

static void check(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  AUTO_JSON json_t *server = copy_describe_source(round);
  if (!server)
    return;

  /* Patroni rewrites pg_hba.conf, so the copy cannot adjust it. */
  const char *users = json_text(server, "md5_users");
  if (*users && has_members(round, work->target) && !has_members(round, work->source))
    operation_fail(round->operation,
                   "%s has users with MD5 passwords, which members reject: %s. In `orcactl db shell %s`, run "
                   "`set password_encryption = 'scram-sha-256';` and then `\\password USER` for each",
                   work->source, users, work->source);
  else
    phase_complete(round, "runs PostgreSQL %" JSON_INTEGER_FORMAT, json_int(server, "major"));
}

static void inspect(const struct operation_round *round) {
  AUTO_JSON json_t *server = copy_describe_target(round);
  if (server)
    phase_complete(round, "is empty");
}

static void advance(const struct operation_round *round) {
  if (phase_is(round, DB_PHASE_CHECK))
    check(round);
  else if (phase_is(round, DB_PHASE_INSPECT))
    inspect(round);
  else if (!phase_is(round, DB_PHASE_STOP))
    copy_advance(round);
  else if (copy_source_has_stopped(round))
    phase_complete(round, "stopped");
}

static void cancel(const struct operation_round *round) {
  const Model__DatabaseWork *work = round->operation->database;
  if (!phase_begin_cleanup(round) || !copy_release_source(round))
    return;

  bool keeps_data = work->target_written && database_service(round->cache, work->target);
  const char *source = database_service(round->cache, work->source) ? "the source accepts clients" : "the source was removed";
  const char *target = keeps_data ? "the destination keeps whatever was copied: give it a new volume before you retry" : "nothing was imported";

  AUTO_FREE char *result = xasprintf("%s, and %s", source, target);
  phase_end_cleanup(round, result, !keeps_data);
}

const struct operation_kind db_import_kind = {.name = OPERATION_DB_IMPORT, .advance = advance, .cancel = cancel};
