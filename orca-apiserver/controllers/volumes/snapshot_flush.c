#include "orca-apiserver/controllers/volumes/snapshot_flush.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/redis_persistence.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

#define FLUSH_TIMEOUT (900 * NS_PER_SEC)

/* Only a server that saves periodically is flushed: an append-only file already has the recent writes, and a cache must not become persistent. */
static bool needs_flush(const struct api_cache *cache, const struct volume_group *group, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  const Model__ServiceSpec *running = instance_spec(cache, instance);
  if (instance->job || !status || status->phase != MODEL__PHASE__PHASE_RUNNING || redis_persistence_of(running) != REDIS_SAVES_PERIODICALLY)
    return false;

  if (!engine_of_service(running))
    return false;

  /* The deploy that sets `engine = "none"` to avoid a failing flush takes a checkpoint too. */
  const Model__ServiceSpec *wanted = api_deployed_spec(cache, instance->project, instance->service);
  if (wanted && wanted->backup && strcmp(PB_STR(wanted->backup->engine), ENGINE_NONE) == 0)
    return false;

  AUTO_PB Model__ServiceSpec *complete = image_volumes_add_to_spec(cache, running);
  for (size_t i = 0; i < group->count; i++)
    if (spec_uses_volume(complete, group->records[i]->name) && strcmp(volume_home(group->records[i]), PB_STR(instance->node)) == 0)
      return true;
  return false;
}

/* Returns the next instance to flush and writes its ID, or returns NULL if none is left. */
static const Model__Instance *next_instance(const struct snapshot_flush *flush, char id[INSTANCE_ID_MAX]) {
  const struct api_cache *cache = flush->call.ctx->cache;
  struct volume_group group;
  if (!volume_group_find(cache, flush->project, flush->operation, &group))
    return NULL;

  struct api_records all = api_records_of_project(cache, API_INSTANCES, flush->project);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    instance_id(id, instance->project, instance->service, instance->number);
    if (!api_smap_has(&flush->started, id) && needs_flush(cache, &group, instance))
      return instance;
  }
  return NULL;
}

/* ---- the command ---- */

static int start_command(struct snapshot_flush *flush, const Model__Instance *instance) {
  const struct engine *engine = engine_of_service(instance_spec(flush->call.ctx->cache, instance));
  AUTO(engine_command_fini) struct engine_command command = engine_command(engine, ENGINE_FLUSH, NULL, 0);

  flush->deadline = loop_now(flush->call.ctx->loop) + FLUSH_TIMEOUT;
  return engine_call_start(&flush->call, instance, &command, FLUSH_TIMEOUT);
}

static int check_result(const struct snapshot_flush *flush, struct err *err) {
  const struct engine_call *call = &flush->call;
  if (call->output.has_exit_code && call->output.exit_code == EXIT_SUCCESS)
    return 0;

  AUTO_FREE char *message = xasprintf("database %s could not save its data", flush->instance);
  AUTO_FREE char *quoted = engine_call_quote(call, flush->project, message);
  bool was_interrupted = !call->output.has_exit_code && loop_now(call->ctx->loop) < flush->deadline;
  if (was_interrupted)
    return err_set(err, ERR_BUSY, "%s", quoted);

  return err_set(err, ERR_UNPROCESSABLE,
                 "%s; to copy only the database's files, first deploy `engine = \"none\"` in its [service.backup], without a rehearsal", quoted);
}

int snapshot_flush_advance(struct snapshot_flush *flush, struct err *err) {
  if (flush->call.running)
    return 0;
  if (*flush->instance && check_result(flush, err) < 0)
    return -1;

  char id[INSTANCE_ID_MAX];
  const Model__Instance *instance = next_instance(flush, id);
  if (!instance)
    return 1;

  api_smap_slot(&flush->started, id);
  memcpy(flush->instance, id, sizeof id);
  return start_command(flush, instance) < 0 ? check_result(flush, err) : 0;
}

void snapshot_flush_reset(struct snapshot_flush *flush) {
  engine_call_cancel(&flush->call);
  api_smap_clear(&flush->started, NULL);
  *flush->instance = 0;
}
