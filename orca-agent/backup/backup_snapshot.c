#include "orca-agent/backup/backup_snapshot.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-agent/backup/backup_container.h"
#include "orca-agent/backup/backup_relay.h"

#define DEFAULT_MAX_PAUSE_MS 10000u

static void snapshot_name(const struct backup_context *ctx, const Node__BackupTask *task, char out[AGENT_NAME_MAX]) {
  AUTO_FREE char *key = xasprintf("backup %s/%s@%s", PB_STR(task->project), PB_STR(task->service), PB_STR(task->label->slot));
  snapshot_store_name(ctx->agent->core, key, out);
}

/* The master repeats the task, which then reads the volumes directly. */
static void on_disk_full(void *arg) {
  struct backup_context *ctx = arg;
  backup_relay_interrupt(ctx->relay, "the snapshot was removed because the disk is nearly full");
}

int backup_snapshot_take(struct backup_context *ctx, const Node__BackupTask *task, snapshot_fn *done, void *arg, struct err *err) {
  char name[AGENT_NAME_MAX];
  if (ctx->snapshot)
    return err_set(err, ERR_CONFLICT, "the task already has a snapshot");

  json_t *mounts = backup_container_volumes(ctx, task, err);
  if (!mounts)
    return -1;

  json_t *copies = json_array();
  for (size_t i = 0; i < task->n_volumes; i++)
    json_array_append_new(copies, json_string(task->volumes[i]->copy));

  snapshot_name(ctx, task, name);
  AUTO_FREE char *owner = xasprintf("%s/%s", PB_STR(task->project), PB_STR(task->service));
  const struct snapshot_request request = {.name = name,
                                           .owner = owner,
                                           .copies = copies,
                                           .mounts = mounts,
                                           .max_pause_ms =
                                               task->rules && task->rules->max_pause_ms ? task->rules->max_pause_ms : DEFAULT_MAX_PAUSE_MS,
                                           .disk_full = on_disk_full,
                                           .arg = ctx};
  ctx->snapshot = snapshot_take(ctx->snapshots, &request, done, arg);
  return 0;
}

void backup_snapshot_release(struct backup_context *ctx, const Node__BackupTask *task, snapshot_fn *done, void *arg) {
  char name[AGENT_NAME_MAX];
  bool cache = !task->interrupted && snapshot_is_worth_caching(ctx->snapshot);
  snapshot_free(TAKE(ctx->snapshot));

  snapshot_name(ctx, task, name);
  snapshot_store_release(ctx->snapshots->store, name, cache, done, arg);
}
