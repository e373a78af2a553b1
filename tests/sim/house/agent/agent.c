/* orca-agent in the simulation: its core, its report, its conversations with masters and keeper. Docker is simulated; what else an agent does (logs,
 * exec, networks, builds) is not there. */
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/feature_level.h"
#include "orca-agent/agent.h"
#include "orca-agent/backup/backup_relay.h"
#include "orca-agent/balancer/balancer.h"
#include "orca-agent/containers/agent_docker.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/volume_mounts.h"
#include "orca-agent/forward/forwarder.h"
#include "orca-agent/gateway/alone.h"
#include "orca-agent/gateway/gateway_rpc.h"
#include "orca-agent/gateway/image_query.h"
#include "orca-agent/gateway/path_query.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/images/image_backup.h"
#include "orca-agent/network/hairpin.h"
#include "orca-agent/pushes/image_load.h"
#include "orca-agent/pushes/layer_upload.h"
#include "orca-agent/keeper/keeper_rpc.h"
#include "orca-agent/keeper/verdicts.h"
#include "orca-agent/logs/log_stream.h"
#include "orca-agent/logs/log_tail.h"
#include "orca-agent/network/egress.h"
#include "orca-agent/network/network.h"
#include "orca-agent/node/usage.h"
#include "orca-agent/replies.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_tasks.h"
#include "tests/sim/house/agent/volumes.h"
#include "tests/sim/house/disk.h"
#include "tests/sim/house/engine.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/parts.h"
#include "tests/sim/house/time.h"

struct part {
  struct agent agent; /* first: the hooks get it */
  struct engine *engine;
  struct loop_timer start;
  int64_t alone;
};

/* ---- replacements for modules that are not linked ---- */

void usage_changed(struct usage *u) {
  (void)u;
}

bool usage_pending(const struct usage *u) {
  (void)u;
  return false;
}

void usage_add(struct usage *u, Node__StatusReport *m) {
  (void)u;
  (void)m;
}

void log_streams_changed(struct log_streams *all) {
  (void)all;
}

bool log_streams_hold(struct log_streams *all, const struct agent_action *removal) {
  (void)all;
  (void)removal;
  return false;
}

void forwarder_changed(struct forwarder *f) {
  (void)f;
}

void balancer_take(struct balancer *b, const Node__ServiceTargets *message) {
  (void)b;
  (void)message;
}

void balancer_set_alone(struct balancer *b, bool alone) {
  (void)b;
  (void)alone;
}

void balancer_follow(struct balancer *b) {
  (void)b;
}

void hairpin_follow(struct hairpin *hairpin) {
  (void)hairpin;
}

void path_query(struct agent_context *a, const Node__FindPaths *request, struct bus_call *call) {
  (void)a;
  (void)request;
  reply_error(&call, ERR_UNSUPPORTED, "host paths are not simulated");
}

void egress_follow(struct egress *egress) {
  (void)egress;
}

void network_desired(struct network *network, const Node__DesiredState *desired) {
  (void)network;
  (void)desired;
}

void files_drop(struct files *f, const char *container) {
  (void)f;
  (void)container;
}

void secret_files_drop(struct secret_files *s, const char *container) {
  (void)s;
  (void)container;
}

void agent_secrets_drop(struct container_context *a, const char *instance) {
  (void)a;
  (void)instance;
}

static void alone_path(const char *state_dir, char out[64]) {
  snprintf(out, 64, "%s/agent/alone", state_dir);
}

int64_t alone_since(const char *state_dir) {
  char path[64];
  size_t len;
  alone_path(state_dir, path);
  const int64_t *since = disk_get(path, &len);
  return since ? *since : 0;
}

void alone_set(const char *state_dir, int64_t since) {
  char path[64];
  alone_path(state_dir, path);
  disk_put(path, &since, sizeof since);
}

void image_query(struct agent_context *a, const char *image_cache, const Node__LookAtImages *what, struct bus_call *call) {
  struct err err;
  (void)image_cache;
  (void)a;
  (void)what;
  err_set(&err, ERR_UNSUPPORTED, "no images are compared");
  bus_fail(call, &err);
}

static void refuse_push(struct bus_call *call) {
  struct err err;
  err_set(&err, ERR_UNSUPPORTED, "no images are pushed");
  bus_fail(call, &err);
}

void layer_upload_find(struct upload_context *a, struct bus_call *call, const Node__FindLayers *what) {
  (void)a, (void)what;
  refuse_push(call);
}

void layer_upload_put(struct upload_context *a, struct bus_call *call, const Node__PutLayer *piece) {
  (void)a, (void)piece;
  refuse_push(call);
}

void image_load(struct agent_context *a, struct bus_call *call, const Node__LoadImage *what) {
  (void)a, (void)what;
  refuse_push(call);
}

/* The instance's last log line; the container is there until it was read. */
void log_tail_read(struct log_tail *w, const struct agent_action *act) {
  struct agent_context *a = (struct agent_context *)(void *)w;
  agent_event(
      a, &(struct agent_event){.kind = AGENT_EV_LOG_TAIL, .instance = act->instance, .time_ns = (int64_t)act->number, .text = "bye", .text_len = 3});
}

const char *image_backup_directory(const struct image_backup *backup) {
  (void)backup;
  return "";
}

/* ---- Docker ---- */

static void describe_container(const struct agent *a, const struct agent_instance *i, struct agent_container *ret) {
  const Model__Revision *revision = i->assigned->revision;
  *ret = (struct agent_container){.ours = true,
                                  .number = i->number,
                                  .epoch = i->assigned->instance->epoch,
                                  .revision = agent_container_revision(i->assigned),
                                  .restart = (uint8_t)agent_instance_restart(i),
                                  .stops_on_partition = agent_instance_stops_on_partition(i)};
  agent_container_name(&a->core, i, ret->name);
  agent_network_name(&a->core, revision->spec, ret->network);
  ret->host_network = !*ret->network;
  snprintf(ret->spec_hash, sizeof ret->spec_hash, "%s", PB_STR(revision->spec_hash));
  snprintf(ret->project, sizeof ret->project, "%s", i->project);
  snprintf(ret->service, sizeof ret->service, "%s", i->service);
  snprintf(ret->sidecar, sizeof ret->sidecar, "%s", i->sidecar);
  snprintf(ret->health, sizeof ret->health, "port");
  if (*i->sidecar) /* it shares the network of its instance's main container */
    snprintf(ret->joined, sizeof ret->joined, "%s", agent_core_instance_of(&a->core, i)->c.id);
}

bool house_agent_ends(const void *agent, const char *instance, uint64_t epoch) {
  const struct agent_core *core = &((const struct part *)agent)->agent.core;
  const struct agent_instance *i = agent_core_find(core, instance);
  return core->have_desired && (!i || i->want != AGENT_WANT_RUN || i->assigned->instance->epoch != epoch);
}

int64_t house_agent_was_alone(const void *agent) {
  return ((const struct part *)agent)->alone;
}

void house_agent_describe(const void *agent) {
  const struct agent_core *core = &((const struct part *)agent)->agent.core;
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    house_say("  %s %s: want %d, container %s in state %d%s, operation %d%s, phase %d%s: %s", core->node, i->id, i->want,
              i->c.id[0] ? i->c.id + 56 : "-", i->c.state, i->c.detailed ? "" : " (not inspected)", i->op, i->queued ? " (queued)" : "", i->phase,
              i->ready ? ", ready" : "", i->reason);
  }
}

struct engine *engine_of(const struct agent_context *agent) {
  return ((const struct part *)agent->host)->engine;
}

static void note_start(const struct part *p, const struct agent_action *act) {
  struct engine_container *c = engine_find(p->engine, act->container);
  if (c)
    c->start_version = p->agent.core.desired_version;
}

/* Returns whether the agent's mount makes Docker fail if the volume is missing: see docker_mount_require_volume(). */
static bool requires_volume(const struct agent *a, const struct agent_instance *i) {
  AUTO_JSON json_t *mounts = json_array();
  volume_mounts_add(mounts, &a->core, i, agent_instance_spec(i), "");

  const json_t *driver = json_object_get(json_object_get(json_array_get(mounts, 0), "VolumeOptions"), "DriverConfig");
  return json_object_size(json_object_get(driver, "Options")) != 0;
}

static struct engine_mount mount_of(const struct agent *a, const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  struct engine_mount mount = {0};
  if (!spec || !spec->n_volumes)
    return mount;
  agent_volume_name(&a->core, i->assigned, spec->volumes[0]->source, mount.name);
  volume_id(mount.volume, i->project, spec->volumes[0]->source, i->assigned->n_volumes ? PB_STR(i->assigned->volumes[0]->slot) : "");
  mount.loading = PB_GET(i->assigned->instance, loading, false);
  mount.may_create = agent_assignment_may_create(i->assigned, spec->volumes[0]);
  mount.must_exist = requires_volume(a, i);
  return mount;
}

void agent_docker_do(struct container_context *ctx, const struct agent_action *act) {
  const struct part *p = ctx->agent->host;
  const struct agent *a = &p->agent;
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  if (act->kind == AGENT_ACT_INSTANCE && act->op_kind == AGENT_OP_START && i && house_agent_ends(p, act->instance, i->c.epoch))
    house_fault("%s is started with epoch %llu, and its agent knows that this one is over", act->instance, (unsigned long long)i->c.epoch);
  if (act->kind == AGENT_ACT_INSTANCE && act->op_kind == AGENT_OP_START)
    note_start(p, act);
  if (act->kind == AGENT_ACT_LIST)
    volume_list_refresh(ctx->volumes);
  if (act->kind != AGENT_ACT_INSTANCE || act->op_kind != AGENT_OP_CREATE) {
    engine_do(p->engine, act, NULL, NULL, NULL);
    return;
  }
  const struct agent_image *image = i && i->assigned ? agent_core_image(&a->core, i) : NULL;
  if (!image) {
    house_fault("%s is created, and nothing is assigned", act->instance);
    return;
  }
  if (engine_number_of(image->run) != engine_number_of(i->assigned->revision->spec->image))
    house_fault("%s is created from %s, and its revision says %s", act->instance, image->run, i->assigned->revision->spec->image);
  struct agent_container made;
  describe_container(a, i, &made);
  const struct engine_mount mount = mount_of(a, i);
  if (*mount.name)
    agent_container_add_volume(&made, mount.name);
  engine_do(p->engine, act, &made, image->run, &mount);
}

void agent_prepare(struct container_context *ctx, const struct agent_action *act) {
  const struct agent *a = ctx->agent->host;
  const struct engine_mount mount = mount_of(a, agent_core_find(&a->core, act->instance));
  engine_do(engine_of(ctx->agent), act, NULL, NULL, &mount);
}

static void on_engine(void *arg, const struct agent_event *event) {
  struct agent *a = arg;
  const struct agent_instance *i = event->kind == AGENT_EV_DONE ? agent_core_find(&a->core, event->instance) : NULL;
  if (i && i->op == AGENT_OP_PREPARE) /* as volume_prepare.c */
    volume_list_refresh(&a->subsystems.volumes);
  agent_event(&a->context, event);
}

/* ---- life ---- */

static void report_failed_node(void *arg, const char *node) {
  const struct subsystems *all = arg;
  gateway_report_failed_node(all->gateway, node);
}

static bool on_round(void *arg) {
  struct part *p = arg;
  if (!p->agent.core.have_desired && p->agent.core.ever_listed)
    p->alone = time_now();
  agent_notify_peers(arg);
  return false;
}

static void on_start(void *arg) {
  struct part *p = arg;
  engine_connect(p->engine, p->agent.context.loop, on_engine, &p->agent);
  if (p->engine->up)
    agent_event(&p->agent.context, &(struct agent_event){.kind = AGENT_EV_DOCKER_UP});
}

void *house_agent_open(const struct house_place *place) {
  struct part *p = calloc(1, sizeof *p);
  struct agent *a = &p->agent;
  struct agent_context *context = &a->context;
  struct subsystems *all = &a->subsystems;
  const struct node_config *config = &place->daemon->config;
  struct err err;

  agent_init(a, place->daemon, place->daemon->loop);
  context->bus = place->bus;
  p->engine = place->engine;
  p->start = (struct loop_timer){.cb = on_start, .arg = p};
  a->hook = (struct loop_hook){.cb = on_round, .arg = a};
  all->log_tail = (struct log_tail *)(void *)context;
  all->gossip = gossip_open(place->daemon, report_failed_node, all);

  model__node_status__init(&context->node);
  context->node.name = strdup(config->name);
  PB_SET(&context->node, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&context->node, memory, UINT64_C(16) << 30);
  PB_SET(&context->node, cpu_milli, 64000);
  PB_SET(&context->node, docker_ok, 1);
  if (house_reports_feature_level(place->engine->machine))
    PB_SET(&context->node, feature_level, FEATURE_LEVEL_CURRENT);

  volume_list_open(&all->volumes);
  volume_tasks_open(&all->volumes);
  if (agent_core_init(&a->core, config->name, config->cluster_id, 2, &err) < 0 || !(all->keeper_context.verdicts = verdicts_open(context, &err)) ||
      !(all->keeper = keeper_open(&all->keeper_context, &err)) || !(all->gateway = gateway_open(context, NULL, all->gateway_ops, &err)))
    house_fault("agent: %s", err.msg);
  all->backups.relay = backup_relay_open(&all->backups);
  snprintf(a->core.address, sizeof a->core.address, "%s", config->address);

  loop_hook_add(context->loop, &a->hook);
  int64_t alone = alone_since(config->state_dir);
  agent_event(context, &(struct agent_event){.kind = AGENT_EV_MASTERS, .time_ns = alone ? alone : time_now()});
  loop_timer_in(context->loop, &p->start, NS_PER_MS);
  return p;
}

void house_agent_close(void *agent) {
  struct part *p = agent;
  struct agent *a = &p->agent;
  struct agent_context *context = &a->context;
  struct subsystems *all = &a->subsystems;

  engine_disconnect(p->engine);
  loop_hook_remove(context->loop, &a->hook);
  loop_timer_cancel(context->loop, &p->start);
  loop_timer_cancel(context->loop, &a->tick);
  context->closing = true;

  image_prefetches_close(&all->prefetches);
  backup_steps_drop(&all->backups);
  backup_relay_close(all->backups.relay);
  all->backups.relay = NULL;
  gateway_close(all->gateway);
  gossip_close(all->gossip);
  keeper_close(all->keeper);
  verdicts_close(all->keeper_context.verdicts);

  report_fini(&context->report);
  agent_actions_fini(&a->queue);
  volume_calls_drop(&all->volumes);
  volume_tasks_close(&all->volumes);
  volume_list_close(&all->volumes);
  free(context->node.name);
  agent_core_fini(&a->core);
  free(p);
}
