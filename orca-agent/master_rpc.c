#include "orca-agent/master_rpc.h"

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/agent.h"
#include "orca-agent/backup/backup_relay.h"
#include "orca-agent/backup/reboot.h"
#include "orca-agent/balancer/balancer.h"
#include "orca-agent/builds/image_build.h"
#include "orca-agent/exec/exec_sessions.h"
#include "orca-agent/forward/forwarder.h"
#include "orca-agent/gateway/image_query.h"
#include "orca-agent/gateway/path_query.h"
#include "orca-agent/gc/cleaner.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/history/log_history.h"
#include "orca-agent/images/image_backup.h"
#include "orca-agent/logs/log_stream.h"
#include "orca-agent/network/addresses.h"
#include "orca-agent/network/egress.h"
#include "orca-agent/network/network.h"
#include "orca-agent/node/diagnose.h"
#include "orca-agent/node/packages.h"
#include "orca-agent/node/usage.h"
#include "orca-agent/pushes/image_load.h"
#include "orca-agent/replies.h"
#include "orca-agent/volumes/seed_sync.h"
#include "orca-agent/volumes/seed_upload.h"
#include "orca-agent/volumes/volume_hold.h"
#include "orca-agent/volumes/volume_pause.h"
#include "orca-agent/volumes/volume_sizes.h"
#include "orca-agent/volumes/volume_tasks.h"

static struct subsystems *subsystems_of(void *host) {
  return &((struct agent *)host)->subsystems;
}

/* An instance with on_partition = "stop" has to end before the masters replace it, so its agent must notice their loss at the usual time. */
static void choose_heartbeat(const struct agent_context *agent) {
  bool must_stop = !agent->core->have_desired;
  for (size_t i = 0; i < agent->core->count; i++)
    must_stop |= agent_instance_stops_on_partition(agent->core->instances[i]);
  bus_accept_long_heartbeat(agent->bus, !must_stop);
}

static void on_desired(void *host, Node__DesiredState *desired) {
  struct subsystems *all = subsystems_of(host);

  if (desired->gossip)
    gossip_follow(all->gossip, desired->gossip);
  network_desired(all->network, desired);

  agent_event(all->agent, &(struct agent_event){.kind = AGENT_EV_DESIRED, .desired = desired});

  if (desired->overlay || desired->cluster)
    egress_follow(all->egress);
  volume_tasks_follow(&all->volumes, desired);
  backup_relay_follow(all->backups.relay);
  choose_heartbeat(all->agent);
  if (!desired->cluster)
    return;

  log_follow_level(PB_STR(desired->cluster->log_level));
  forwarder_changed(all->forwarder);
  keeper_flush(all->keeper); /* passes on the log level */
}

static void on_targets(void *host, const Node__ServiceTargets *targets) {
  balancer_take(subsystems_of(host)->balancer, targets);
}

static void on_alone(void *host, bool alone) {
  balancer_set_alone(subsystems_of(host)->balancer, alone);
}

static void on_can_report(void *host) {
  agent_notify_peers(host);
}

static void on_call(void *host, struct bus_conn *conn, struct bus_call *call, const Node__Call *request) {
  struct subsystems *all = subsystems_of(host);
  struct err err;

  switch (request->body_case) {
  case NODE__CALL__BODY_START_EXEC:
    if (request->start_exec->build)
      image_build_start(&all->builds, call, request->start_exec);
    else if (request->start_exec->from_cache)
      image_backup_serve(all->backups.image_backup, call, PB_STR(request->start_exec->image));
    else
      exec_sessions_start(all->exec_sessions, call, request->start_exec);
    break;
  case NODE__CALL__BODY_RESUME_EXEC:
    exec_sessions_resume(all->exec_sessions, call, request->resume_exec);
    break;
  case NODE__CALL__BODY_EXEC_INPUT:
    if (!image_build_input(&all->builds, call, request->exec_input))
      exec_sessions_input(all->exec_sessions, call, request->exec_input);
    break;
  case NODE__CALL__BODY_READ_LOGS:
    if (request->read_logs->search || request->read_logs->has_previous_since_ms)
      log_history_search(all->log_history, call, request->read_logs);
    else
      log_streams_read(all->logs, call, request->read_logs);
    break;
  case NODE__CALL__BODY_WATCH_FIGURES:
    usage_watch(all->usage, PB_GET(request->watch_figures, interval_ms, 0), PB_GET(request->watch_figures, for_ms, 0));
    reply_done(&call);
    break;
  case NODE__CALL__BODY_DIAGNOSE:
    diagnose(all->agent, all->gossip, call);
    break;
  case NODE__CALL__BODY_LOOK_AT_IMAGES:
    if (request->look_at_images->keep_cached && !backup_relay_is_busy(all->backups.relay))
      image_backup_trim(all->backups.image_backup, request->look_at_images->keep_cached);
    image_query(all->agent, image_backup_directory(all->backups.image_backup), request->look_at_images, call);
    break;
  case NODE__CALL__BODY_FIND_PATHS:
    path_query(all->agent, request->find_paths, call);
    break;
  case NODE__CALL__BODY_COPY_IMAGE:
    image_fetch_copy(&all->fetches, conn, call, PB_STR(request->copy_image->image));
    break;
  case NODE__CALL__BODY_PREFETCH_IMAGE:
    image_prefetch_start(&all->prefetches, call, request->prefetch_image);
    break;
  case NODE__CALL__BODY_FIND_LAYERS:
    layer_upload_find(&all->uploads, call, request->find_layers);
    break;
  case NODE__CALL__BODY_PUT_LAYER:
    layer_upload_put(&all->uploads, call, request->put_layer);
    break;
  case NODE__CALL__BODY_LOAD_IMAGE:
    image_load(all->agent, call, request->load_image);
    break;
  case NODE__CALL__BODY_RUN_BACKUP:
    reboot_run(&all->backups, call, request->run_backup);
    break;
  case NODE__CALL__BODY_BACKUP_TASK:
    if (request->backup_task->images && !backup_relay_is_busy(all->backups.relay))
      image_backup_prepare(all->backups.image_backup, call, request->backup_task);
    else
      backup_relay_assign(all->backups.relay, call, request->backup_task);
    break;
  case NODE__CALL__BODY_HOLD_VOLUMES:
    if (request->hold_volumes->free_space)
      snapshot_store_evict_all(all->snapshots.store);
    volume_hold_start(&all->volumes, call, request->hold_volumes);
    break;
  case NODE__CALL__BODY_PAUSE_VOLUMES:
    volume_pause_answer(&all->volumes, call, request->pause_volumes);
    break;
  case NODE__CALL__BODY_PUT_SEED:
    seed_upload_put(&all->volumes, call, request->put_seed);
    break;
  case NODE__CALL__BODY_SYNC_SEED:
    seed_sync_put(&all->volumes, call, request->sync_seed);
    break;
  case NODE__CALL__BODY_MEASURE_VOLUMES:
    volume_sizes_answer(&all->volumes, call);
    break;
  case NODE__CALL__BODY_STEP_BACK:
    if (addresses_step_back(all->addresses, PB_STR(request->step_back->ip), PB_GET(request->step_back, for_ms, 0) * NS_PER_MS, &err) < 0)
      bus_fail(call, &err);
    else
      reply_done(&call);
    break;
  case NODE__CALL__BODY_CLEAN_UP:
    if (request->clean_up->n_volumes)
      reply_error(&call, ERR_UNSUPPORTED, "this volume removal request is no longer supported: update the masters");
    else
      cleaner_run(all->cleaner, request->clean_up, call);
    break;
  case NODE__CALL__BODY_CHANGE_PACKAGES:
    packages_change(all->packages, request->change_packages, call);
    break;
  case NODE__CALL__BODY_FIND_VERSION:
    packages_find(all->packages, request->find_version, call);
    break;
  case NODE__CALL__BODY_PING:
    reply_done(&call);
    break;
  default:
    err_set(&err, ERR_UNSUPPORTED, "the agent does not support this call");
    bus_fail(call, &err);
    break;
  }
}

const struct gateway_ops master_rpc_ops = {
    .desired = on_desired,
    .targets = on_targets,
    .call = on_call,
    .alone = on_alone,
    .can_report = on_can_report,
};
