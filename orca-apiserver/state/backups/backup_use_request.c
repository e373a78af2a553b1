#include "orca-apiserver/state/backups/backup_use_request.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/backups/backup_records.h"
#include "orca-apiserver/state/backups/backup_restore.h"
#include "orca-apiserver/state/backups/member_restore.h"

/* A restore does not wait for a verification, which gives way to it. */
static int check_use(const Model__Backup *b, const char *id, bool restore, struct err *err) {
  if (!b->ended_ms || (restore && backup_use_is_open(b->restore)))
    return err_set(err, ERR_CONFLICT, "backup %s is in use: it is still being %s. `orcactl backup list` shows the progress", id,
                   b->ended_ms ? "restored" : "created");
  if (!backup_is_restorable(b) && *PB_STR(b->error))
    return err_set(err, ERR_CONFLICT, "backup %s failed: %s", id, b->error);
  if (!backup_is_restorable(b))
    return err_set(err, ERR_CONFLICT, "backup %s is no longer in any target: if it becomes available again, run `orcactl backup scan`", id);
  if (restore && backup_is_cluster(b))
    return err_set(err, ERR_CONFLICT, "cluster backups must be restored on a fresh server with `orcactl restore-cluster`");
  return 0;
}

static int check_command(const struct api_cache *cache, const Model__Backup *b, const char *id, bool restore, struct err *err) {
  const Model__Service *service = api_cache_service(cache, b->project, b->service, NULL);
  const Model__ServiceSpec *spec = api_service_spec(cache, service);

  if (restore)
    return err_set(
        err, ERR_UNPROCESSABLE,
        "%s/%s created this backup with its own backup command: restore it with the service's tools (for PostgreSQL, `orcactl db restore`)",
        b->project, b->service);
  if (!backup_is_by_command(spec) || !spec->backup->n_verify_command)
    return err_set(err, ERR_UNPROCESSABLE, "cannot verify backup %s: %s/%s needs a `verify_command` in [service.backup]", id, b->project, b->service);
  if (service->stopped || !service->replicas)
    return err_set(err, ERR_CONFLICT, "verify_command requires a running instance: start the service first");
  return 0;
}

static Model__BackupUse *new_use(const Model__Backup *backup, const struct backup_use_request *request) {
  Model__BackupUse *use = pb_new(&model__backup_use__descriptor);
  PB_SET(use, requested_ms, request->now_ms);
  PB_SET(use, stop, request->stop);

  use->by = xstrdup(request->by);
  use->earlier_error = request->restore ? NULL : xstrdup(backup_sandbox_error(backup));
  use->to = xstrdup(request->to);
  use->volume = xstrdup(request->volume);
  use->node = xstrdup(request->node);
  return use;
}

static int begin_restore(struct record_writer *writer, Model__Backup *record, struct storec_txn *txn, struct err *err) {
  if (member_restore_check(writer->cache, record, err) < 0)
    return -1;

  struct volume_edit edit = volume_edit_begin(writer, txn, record->restore->by);
  int rc = backup_restore_begin(&edit, record, err);
  volume_edit_end(&edit);
  return rc;
}

int backup_request_use(struct record_writer *writer, const Model__Backup *backup, const struct backup_use_request *request, struct storec_txn *txn,
                       struct err *err) {
  char id[BACKUP_ID_MAX], key[KEY_MAX];
  uint64_t mod;
  backup_id(backup, id);
  backup_key(backup, key);
  api_record_at(writer->cache, API_BACKUPS, key, &mod);

  if (backup_check_cluster(writer->cache, err) < 0)
    return -1;
  if (backup->by_command && check_command(writer->cache, backup, id, request->restore, err) < 0)
    return -1;
  if (check_use(backup, id, request->restore, err) < 0)
    return -1;

  if (!request->restore && backup_use_is_open(backup->verify)) {
    storec_if_mod_revision(txn, key, mod);
    writer_service_event(writer, txn, request->by, "backup.proof_requested", backup->project, backup->service,
                         "requested for backup %s, which is already being verified", id);
    return 0;
  }

  AUTO_PB Model__Backup *record = api_copy_or_new(backup, &model__backup__descriptor);
  Model__BackupUse **slot = request->restore ? &record->restore : &record->verify;
  pb_free(*slot);
  *slot = new_use(backup, request);
  if (request->restore && begin_restore(writer, record, txn, err) < 0)
    return -1;

  api_put_at(txn, key, mod, &record->base);
  writer_service_event(writer, txn, request->by, request->restore ? "backup.restore_requested" : "backup.proof_requested", backup->project,
                       backup->service, "requested for backup %s", id);
  return 0;
}
