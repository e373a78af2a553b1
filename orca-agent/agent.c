#include "orca-agent/agent.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/log.h"
#include "orca-agent/assets/assets.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/images/image_backup.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/network/hairpin.h"
#include "orca-agent/node/packages.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/exec/exec_marks.h"
#include "orca-agent/exec/exec_session.h"
#include "orca-agent/exec/pipe_session.h"
#include "orca-agent/forward/forwarder.h"
#include "orca-agent/gateway/alone.h"
#include "orca-agent/gateway/gateway_rpc.h"
#include "orca-agent/gateway/queries.h"
#include "orca-agent/backup/backup_relay.h"
#include "orca-agent/balancer/balancer.h"
#include "orca-agent/builds/image_build.h"
#include "orca-agent/containers/stop_delay.h"
#include "orca-agent/containers/subpath_hold.h"
#include "orca-agent/pushes/layer_upload.h"
#include "orca-agent/keeper/keeper_rpc.h"
#include "orca-agent/logs/kept_logs.h"
#include "orca-agent/logs/log_files.h"
#include "orca-agent/logs/log_tail.h"
#include "orca-agent/logs/log_stream.h"
#include "orca-agent/network/addresses.h"
#include "orca-agent/network/egress.h"
#include "orca-agent/network/network.h"
#include "orca-agent/network/wireguard.h"
#include "orca-agent/node/node_checks.h"
#include "orca-agent/node/usage.h"
#include "orca-agent/keeper/verdicts.h"
#include "orca-agent/snapshots/snapshot.h"
#include "orca-agent/volumes/prune_guard.h"
#include "orca-agent/volumes/seed_sync.h"
#include "orca-agent/volumes/seed_upload.h"
#include "orca-agent/wasm/wasm_image.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_pause.h"
#include "orca-agent/volumes/volume_sizes.h"
#include "orca-agent/volumes/volume_tasks.h"

struct agent_now agent_now(const struct agent *a) {
  return (struct agent_now){loop_now(a->loop), loop_wall(a->loop) / NS_PER_MS};
}

bool agent_knows(void *arg, const char *container) {
  const struct agent *a = arg;
  char name[AGENT_NAME_MAX];
  for (size_t n = 0; n < a->core.count; n++) {
    agent_container_name(&a->core, a->core.instances[n], name);
    if (strcmp(name, container) == 0)
      return true;
  }
  return false;
}

/* ---- actions ---- */

static void log_history(const struct agent_action *act) {
  enum log_level level = strcmp(act->severity, "error") == 0 ? LOG_LEVEL_ERROR : strcmp(act->severity, "warn") == 0 ? LOG_LEVEL_WARN : LOG_LEVEL_INFO;
  log_at(level, act->name, "instance", *act->instance ? act->instance : NULL, "detail", act->text);
}

static void gone(struct agent *a, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  if (i) {
    char name[AGENT_NAME_MAX];
    agent_container_name(&a->core, i, name);
    files_drop(a->files, name);
    secret_files_drop(&a->secret_files, name);
    agent_secrets_drop(a, act->instance);
  }
  if (!i || !*i->sidecar)
    report_gone(&a->report, act->instance);
}

static void remove_container(struct agent *a, const struct agent_action *act) {
  kept_logs_save(a->kept_logs, act);
  if (!log_streams_hold(a->logs, act))
    agent_docker_do(a, act);
}

static void carry_out(struct agent *a, const struct agent_action *act) {
  switch (act->kind) {
  case AGENT_ACT_INSTANCE:
    if (act->op_kind == AGENT_OP_PREPARE)
      agent_prepare(a, act);
    else if (act->op_kind == AGENT_OP_REMOVE)
      remove_container(a, act);
    else
      agent_docker_do(a, act);
    break;
  case AGENT_ACT_LIST:
  case AGENT_ACT_IMAGE_INSPECT:
  case AGENT_ACT_IMAGE_PULL:
  case AGENT_ACT_NETWORK_CREATE:
  case AGENT_ACT_NETWORK_REMOVE:
  case AGENT_ACT_REMOVE_STRAY:
    agent_docker_do(a, act);
    break;
  case AGENT_ACT_RESOLVED:
    log_info("image resolved", "project", act->project, "service", act->service, "revision", log_u64(act->number), "image", act->name);
    report_image(&a->report, act);
    break;
  case AGENT_ACT_LOG_TAIL:
    log_tail_read(a->log_tail, act);
    break;
  case AGENT_ACT_GONE:
    gone(a, act);
    break;
  case AGENT_ACT_EVENT:
    log_history(act);
    report_event(&a->report, act, a->core.node, loop_wall(a->loop) / NS_PER_MS);
    break;
  }
}

static void set_tick(struct agent *a) {
  int64_t at = agent_core_next(&a->core);
  if (at == INT64_MAX)
    loop_timer_cancel(a->loop, &a->tick);
  else
    loop_timer_at(a->loop, &a->tick, at);
}

void agent_event(struct agent *a, const struct agent_event *ev) {
  if (a->closing)
    return;
  if (ev->kind == AGENT_EV_DONE && ev->op)
    subpath_holds_release(a, ev->op);
  agent_core_step(&a->core, ev, agent_now(a), &a->queue);
  if (a->draining)
    return;
  a->draining = true;
  while (a->queue_at < a->queue.count) {
    struct agent_action act = a->queue.list[a->queue_at++]; /* a copy: carrying it out may make the list grow */
    carry_out(a, &act);
  }
  a->queue.count = a->queue_at = 0;
  if (a->queue.failed)
    log_error("too many concurrent actions: some were dropped");
  a->queue.failed = false;
  a->draining = false;
  set_tick(a);
}

void agent_done(struct agent *a, const struct agent_action *act, enum err_code code, const char *text) {
  agent_event(a, &(struct agent_event){.kind = AGENT_EV_DONE, .op = act->op, .instance = act->instance, .code = code, .text = text});
}

static void on_tick(void *arg) {
  agent_event(arg, &(struct agent_event){.kind = AGENT_EV_TICK});
}

void agent_notify_of_pauses(struct agent *a) {
  keeper_flush(a->keeper);
}

void agent_notify_peers(struct agent *a) {
  if (a->notified_seq != a->core.status_seq) {
    a->notified_seq = a->core.status_seq;
    verdicts_restore(a->verdicts);
    keeper_flush(a->keeper);
    usage_changed(a->usage);
    log_streams_changed(a->logs);
    forwarder_changed(a->forwarder);
    egress_follow(a->egress);
    hairpin_follow(a->hairpin);
    volume_list_follow_containers(a);
  }
  volume_tasks_step(a);
  gateway_flush(a->gateway);
}

/* At the end of each round, once for all that happened in it. */
static bool on_round(void *arg) {
  balancer_follow(((struct agent *)arg)->balancer);
  agent_notify_peers(arg);
  return false;
}

/* ---- life ---- */

static struct bus_conn *master_connection(void *arg) {
  const struct agent *a = arg;
  return gateway_for_call(a->gateway);
}

static void on_images_prepared(void *arg, struct bus_call *call, const Node__BackupTask *task) {
  const struct agent *a = arg;
  backup_relay_assign(a->backups, call, task);
}

int agent_open(struct agent *a, struct daemon *d, struct err *err) {
  *a = (struct agent){.daemon = d, .loop = d->loop, .login_helpers.loop = d->loop};
  const struct node_config *config = &d->config;
  long cores = sysconf(_SC_NPROCESSORS_ONLN);
  json_set_alloc_funcs(xmalloc, free);
  a->tick = (struct loop_timer){.cb = on_tick, .arg = a};
  a->hook = (struct loop_hook){.cb = on_round, .arg = a};
  if (agent_core_init(&a->core, config->name, config->cluster_id, cores > 0 ? (unsigned)cores : 1, err) < 0)
    return -1;
  snprintf(a->core.address, sizeof a->core.address, "%s", config->address);
  wasm_image_name(a->core.wasm_image);
  a->self = (struct docker_self){a->core.cluster_id, a->core.node};
  a->gossip = gossip_open(d, gateway_report_failed_node, a);
  a->addresses = addresses_open(a);
  agent_node_status_init(a);
  volume_list_open(a);
  volume_tasks_open(a);
  secret_files_open(&a->secret_files, config->run_dir, a->core.cluster8, a->core.node);
  if (!(a->files = files_open(config->state_dir, err)) || !(a->verdicts = verdicts_open(a, err)) || !(a->bus = daemon_bus(d, err)) ||
      !(a->keeper = keeper_open(a, err)) || !(a->exec_marks = exec_marks_open(files_dir(a->files), err)))
    return -1;
  a->http = http_client_new(a->loop);
  a->docker = docker_new(a->loop, a->http, config->docker);
  a->usage = usage_open(a);
  a->checks = node_checks_open(a, keeper_is_connected);
  a->packages = packages_open(a);
  a->prune_guard = prune_guard_new(a);
  a->image_volumes = image_volumes_open(a, volume_list_refresh, prune_guard_delete);
  a->snapshot_store = snapshot_store_open(a->loop, a->docker, &a->core);
  a->backups = backup_relay_open(a);
  a->image_backup = image_backup_open(&(struct image_backup_context){a->loop, files_dir(a->files), master_connection, on_images_prepared, a});
  a->logs = log_streams_open(a);
  a->log_tail = log_tail_open(a);
  a->kept_logs = kept_logs_open(a);
  a->forwarder = forwarder_open(a);
  a->assets = assets_open(a);
  a->log_files = log_files_open(a);
  a->execs = exec_sessions_open(a);
  a->pipes = pipe_sessions_open(a);
  if (!(a->wireguard = wireguard_open(a, err)))
    return -1;
  a->network = network_open(a);
  a->balancer = balancer_open(a, gateway_ack_targets);
  a->egress = egress_open(a);
  a->hairpin = hairpin_open(a->loop, &a->core, node_listen_address(&a->daemon->config));
  a->cleaner = cleaner_open(a, needed_query);
  if (!(a->gateway = gateway_open(a, err)))
    return -1;
  agent_docker_start(a);
  loop_hook_add(a->loop, &a->hook);
  int64_t alone = alone_since(config->state_dir); /* no master answers yet */
  agent_event(a, &(struct agent_event){.kind = AGENT_EV_MASTERS, .time_ns = alone ? alone : loop_now(a->loop)});
  return 0;
}

void agent_close(struct agent *a) {
  if (a->gateway)
    loop_hook_remove(a->loop, &a->hook);
  forwarder_finish(a->forwarder);
  loop_timer_cancel(a->loop, &a->tick);
  a->closing = true; /* what is in progress ends with an error, and nothing comes of it */
  stop_delays_end(a);
  exec_sessions_close(a->execs);
  image_build_close(a);
  layer_uploads_close(a);
  pipe_sessions_close(a->pipes);
  forwarder_close(a->forwarder);
  assets_close(a->assets);
  log_streams_close(a->logs);
  log_tail_close(a->log_tail);
  node_checks_close(a->checks);
  docker_helpers_close(&a->login_helpers);
  docker_free(a->docker);
  subpath_holds_release(a, 0);
  seed_uploads_close(a);
  seed_syncs_close(a);
  volume_pauses_close(a);
  image_volumes_close(a->image_volumes);
  a->image_volumes = NULL;
  prune_guard_free(a->prune_guard);
  snapshot_free(a->backup_snapshot);
  snapshot_store_close(a->snapshot_store);
  image_backup_close(a->image_backup);
  backup_relay_close(a->backups);
  a->backups = NULL;
  gateway_close(a->gateway);
  balancer_close(a->balancer);
  network_close(a->network);
  hairpin_close(a->hairpin);
  a->hairpin = NULL;
  egress_close(a->egress);
  addresses_close(a->addresses);
  gossip_close(a->gossip);
  wireguard_close(a->wireguard);
  keeper_close(a->keeper);
  packages_close(a->packages);
  usage_close(a->usage);
  http_client_free(a->http);
  bus_free(a->bus);
  kept_logs_close(a->kept_logs);
  log_files_close(a->log_files);
  cleaner_close(a->cleaner);
  verdicts_close(a->verdicts);
  agent_secrets_fini(a);
  exec_marks_close(a->exec_marks);
  files_close(a->files);
  report_fini(&a->report);
  agent_actions_fini(&a->queue);
  volume_sizes_close(a);
  volume_tasks_close(a);
  volume_list_close(a);
  agent_node_status_fini(a);
  agent_core_fini(&a->core);
}
