#include "orca-apiserver/controllers/volumes/snapshot_flush.h"

#include <string.h>

#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/engines/engine.h"
#include "common/spec/engines/redis_persistence.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

#define FLUSH_TIMEOUT (900 * NS_PER_SEC)

/* Only a server that saves periodically is flushed: an append-only file is already current, and a cache must not become persistent. */
static bool needs_flush(const struct api_cache *cache, const struct volume_group *group, const Model__Instance *instance) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  const Model__ServiceSpec *running = instance_spec(cache, instance);
  if (instance->job || !status || status->phase != MODEL__PHASE__PHASE_RUNNING || redis_persistence_of(running) != REDIS_SAVES_PERIODICALLY)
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
  const struct api_cache *cache = flush->ctx->cache;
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

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct snapshot_flush *flush = arg;
  if (!command_output_add(&flush->output, body, len))
    flush->output.has_exit_code = false;
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct snapshot_flush *flush = arg;
  (void)body;
  (void)len;

  flush->call = NULL;
  flush->changed(flush->arg);
}

/* Without an exit code, the command counts as interrupted. */
static void on_failed(void *arg, const struct err *why) {
  (void)why;
  on_done(arg, NULL, 0);
}

static int start_command(struct snapshot_flush *flush, const Model__Instance *instance, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  const struct controller_context *ctx = flush->ctx;
  struct bus_conn *agent = ctx->nodes->agent(ctx->host, instance->node);
  if (!agent)
    return err_set(err, ERR_BUSY, "the agent on node %s is not connected", instance->node);

  uint64_t session;
  if (crypto_random(&session, sizeof session, err) < 0)
    return -1;

  AUTO(engine_command_fini)
  struct engine_command command = engine_command(engine_of_service(instance_spec(ctx->cache, instance)), ENGINE_FLUSH, NULL, 0);
  Node__StartExec start = NODE__START_EXEC__INIT;
  start.instance = flush->instance;
  start.argv = command.argv;
  start.n_argv = command.argc;
  PB_SET(&start, session, session | 1);

  flush->output = (struct command_output){0};
  flush->call = bus_call(agent, NODE_CALL(START_EXEC, start_exec, &start), FLUSH_TIMEOUT, &ops, flush);
  return 0;
}

static int check_result(const struct snapshot_flush *flush, struct err *err) {
  const struct command_output *output = &flush->output;
  if (!output->has_exit_code)
    return err_set(err, ERR_BUSY, "database %s was interrupted while it saved its data", flush->instance);
  if (output->exit_code == EXIT_SUCCESS)
    return 0;

  const char *cause = output->exit_code == EXIT_FAILURE ? "see its log" : "orca needs its password, a shell, its client and BGSAVE";
  return err_set(err, ERR_UNPROCESSABLE,
                 "database %s could not save its data (%s). To copy only its files, first deploy `engine = \"none\"` in its [service.backup], "
                 "without a rehearsal",
                 flush->instance, cause);
}

int snapshot_flush_advance(struct snapshot_flush *flush, struct err *err) {
  if (flush->call)
    return 0;
  if (*flush->instance && check_result(flush, err) < 0)
    return -1;

  char id[INSTANCE_ID_MAX];
  const Model__Instance *instance = next_instance(flush, id);
  if (!instance)
    return 1;

  api_smap_slot(&flush->started, id);
  memcpy(flush->instance, id, sizeof id);
  return start_command(flush, instance, err);
}

void snapshot_flush_reset(struct snapshot_flush *flush) {
  bus_call_cancel(TAKE(flush->call));
  api_smap_clear(&flush->started, NULL);
  *flush->instance = 0;
}
