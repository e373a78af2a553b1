#include "orca-agent/gateway/gateway_rpc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/daemon/master_links.h"
#include "common/log.h"
#include "common/mutant.h"
#include "orca-agent/backup/backup_relay.h"
#include "orca-agent/backup/reboot.h"
#include "orca-agent/balancer/balancer.h"
#include "orca-agent/builds/image_build.h"
#include "orca-agent/exec/exec_session.h"
#include "orca-agent/forward/forwarder.h"
#include "orca-agent/gateway/path_query.h"
#include "orca-agent/gc/cleaner.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/images/image_backup.h"
#include "orca-agent/images/image_fetch.h"
#include "orca-agent/pushes/image_load.h"
#include "orca-agent/pushes/layer_upload.h"
#include "orca-agent/node/diagnose.h"
#include "orca-agent/node/packages.h"
#include "orca-agent/gateway/alone.h"
#include "orca-agent/gateway/image_query.h"
#include "orca-agent/keeper/keeper_rpc.h"
#include "orca-agent/logs/kept_logs.h"
#include "orca-agent/logs/log_stream.h"
#include "orca-agent/network/addresses.h"
#include "orca-agent/network/egress.h"
#include "orca-agent/network/network.h"
#include "orca-agent/node/usage.h"
#include "orca-agent/replies.h"
#include "orca-agent/volumes/seed_sync.h"
#include "orca-agent/volumes/seed_upload.h"
#include "orca-agent/volumes/volume_hold.h"
#include "orca-agent/volumes/volume_pause.h"
#include "orca-agent/volumes/volume_sizes.h"
#include "orca-agent/volumes/volume_tasks.h"

#define REPORT_TIMEOUT (10 * NS_PER_SEC)
#define RETRY (500 * NS_PER_MS)
#define FIRST_REPORT_WAIT (5 * NS_PER_SEC)   /* how long the first report waits for Docker's list of containers */
#define FULL_REPORT_EVERY (300 * NS_PER_SEC) /* corrects what the store holds, such as an older report that reached it late */

struct gateway {
  struct agent *a;
  struct master_links *masters;
  struct bus_call *hello, *reporting; /* of the primary master */
  struct loop_timer retry;            /* retries hello and reports */
  struct loop_timer first_report;     /* only wakes the loop: each round ends with agent_notify_peers() */
  struct loop_timer full_report;
  uint32_t next_part;     /* the next part of a full desired state */
  uint64_t version;       /* the newest desired state, from whichever master */
  uint64_t acked_targets; /* 0: the masters do not wait for this node */
  int64_t up_since;
  bool live;  /* a master takes the reports */
  bool heard; /* and has confirmed one */
  bool said_hello_failed;
};

static struct bus_conn *primary(const struct gateway *g) {
  return master_links_primary(g->masters);
}

struct bus_conn *gateway_for_call(const struct gateway *g) {
  return master_links_for_call(g->masters);
}

static void cut_primary(const struct gateway *g) {
  if (primary(g))
    bus_conn_cut(primary(g));
}

/* A connection alone does not keep the scheduler from replacing this node's instances: only a stored report does. */
static void set_heard(struct gateway *g, bool heard) {
  if (g->heard == heard)
    return;
  g->heard = heard;
  balancer_set_alone(g->a->balancer, !heard);
  alone_set(g->a->daemon->config.state_dir, heard ? 0 : loop_now(g->a->loop));
  agent_event(g->a, &(struct agent_event){.kind = AGENT_EV_MASTERS, .live = heard, .time_ns = loop_now(g->a->loop)});
}

static void set_live(struct gateway *g, bool live) {
  g->a->report.node_dirty |= live && !g->live && !g->a->report.full; /* the first report has gone before, and does not count */
  g->live = live;
  if (!live)
    set_heard(g, false);
}

/* ---- addresses of services ---- */

static bool send_targets_ack(const struct gateway *g, struct bus_conn *conn) {
  static const struct bus_call_ops ops = {0}; /* it is lost only with its connection, and then the master waits no longer */
  Node__TargetsAck ack = NODE__TARGETS_ACK__INIT;
  Node__Call call = NODE__CALL__INIT;
  if (g->acked_targets)
    PB_SET(&ack, version, g->acked_targets);
  call.body_case = NODE__CALL__BODY_TARGETS_ACK;
  call.targets_ack = &ack;
  return bus_call(conn, &call.base, REPORT_TIMEOUT, &ops, NULL) != NULL;
}

bool gateway_ack_targets(struct agent *a, uint64_t version) {
  struct gateway *g = a->gateway;
  struct bus_conn *conn;
  bool sent = true;
  if (!g || (!version && !g->acked_targets))
    return true;
  g->acked_targets = version;
  for (size_t i = 0; (conn = master_links_connected(g->masters, i)); i++)
    sent &= send_targets_ack(g, conn);
  return sent;
}

/* ---- desired state ---- */

/* A missing part of a full state would remove its instances: returns whether the part is the expected one. */
static bool is_in_order(struct gateway *g, const Node__DesiredState *d) {
  uint32_t part = PB_GET(d, part, 0);
  if (!PB_GET(d, full, false))
    return true;
  if (part && part != g->next_part)
    return false;
  g->next_part = PB_GET(d, more, false) ? part + 1 : 0;
  return true;
}

static int follow_masters(struct gateway *g, const Node__Masters *masters, struct err *err) {
  struct master_list list = {0};
  for (size_t i = 0; masters && i < masters->n_masters; i++) {
    const Node__MasterAddress *m = masters->masters[i];
    if (!master_list_add_with_next(&list, PB_STR(m->name), PB_STR(m->address), PB_STR(m->gateway_key), PB_STR(m->next_gateway_key)))
      log_warn("ignoring an unusable master", "name", PB_STR(m->name), "address", PB_STR(m->address));
  }
  return master_links_follow(g->masters, &list, err);
}

/* An instance with on_partition = "stop" has to end before the masters replace it, so its agent must notice their loss at the usual time. */
static void choose_heartbeat(const struct agent *a) {
  bool must_stop = !a->core.have_desired;
  for (size_t i = 0; i < a->core.count; i++)
    must_stop |= agent_instance_stops_on_partition(a->core.instances[i]);
  bus_accept_long_heartbeat(a->bus, !must_stop);
}

static void on_desired(struct gateway *g, Node__DesiredState *d) {
  struct agent_event ev = {.kind = AGENT_EV_DESIRED, .desired = d};
  if (!is_in_order(g, d)) {
    log_warn("rejected a message from the master", "error", "the desired state is incomplete");
    cut_primary(g);
    return;
  }
  g->version = PB_GET(d, version, 0);
  set_live(g, true);
  follow_masters(g, d->masters, &(struct err){0}); /* in use also if it could not be saved */
  log_debug("desired state", "full", PB_GET(d, full, 0) ? "yes" : "no", "assigned", log_u64(d->n_assigned));
  if (d->gossip)
    gossip_follow(g->a->gossip, d->gossip);
  network_desired(g->a->network, d);
  agent_event(g->a, &ev);
  if (d->overlay || d->cluster)
    egress_follow(g->a->egress);
  volume_tasks_follow(g->a, d);
  choose_heartbeat(g->a);
  if (d->cluster) {
    log_follow_level(PB_STR(d->cluster->log_level));
    forwarder_changed(g->a->forwarder);
    keeper_flush(g->a->keeper); /* passes on the log level */
  }
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct gateway *g = arg;
  struct err err;
  Node__Item *item = (Node__Item *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (!item) {
    log_warn("rejected a message from the master", "error", err.msg);
    cut_primary(g);
    return;
  }
  if (item->body_case == NODE__ITEM__BODY_DESIRED)
    on_desired(g, item->desired);
  else if (item->body_case == NODE__ITEM__BODY_TARGETS)
    balancer_take(g->a->balancer, item->targets);
  else
    log_warn("rejected a message from the master", "error", "unexpected item type for an agent");
  node__item__free_unpacked(item, NULL);
}

static void retry_later(struct gateway *g) {
  loop_timer_in(g->a->loop, &g->retry, RETRY);
}

/* A master that can't store reports, since it has lost the others: another one may. */
static bool is_unable(const struct err *why) {
  return why->code == ERR_UNAVAILABLE || why->code == ERR_NO_LEADER || why->code == ERR_TIMEOUT || why->code == ERR_NO_SPACE;
}

static void on_hello_failed(void *arg, const struct err *why) {
  struct gateway *g = arg;
  g->hello = NULL;
  if (!primary(g))
    return;
  if (!g->said_hello_failed)
    log_warn("the master closed the stream", "error", why->msg);
  g->said_hello_failed = true;
  if (is_unable(why)) {
    if (master_links_move(g->masters, why))
      return;
    set_live(g, false);
  }
  retry_later(g);
}

static void on_hello_done(void *arg, const uint8_t *body, size_t len) {
  struct err why;
  (void)body;
  (void)len;
  err_set(&why, ERR_CANCELLED, "closed");
  on_hello_failed(arg, &why);
}

static void send_hello(struct gateway *g) {
  static const struct bus_call_ops ops = {.done = on_hello_done, .failed = on_hello_failed, .item = on_item};
  Node__AgentHello hello = NODE__AGENT_HELLO__INIT;
  char boot[DAEMON_BOOT_MAX];
  daemon_boot(boot);
  hello.status = &g->a->node;
  PB_SET(&hello, version, g->version);
  hello.boot = boot;
  PB_SET(&hello, takes_targets, true);
  Node__Call call = NODE__CALL__INIT;
  g->next_part = 0;
  call.body_case = NODE__CALL__BODY_AGENT_HELLO;
  call.agent_hello = &hello;
  g->hello = bus_call(primary(g), &call.base, 0, &ops, g);
  gateway_ack_targets(g->a, 0); /* a master of an earlier release sends none */
}

/* ---- reports ---- */

static void on_report_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct gateway *g = arg;
  g->reporting = NULL;
  report_acked(&g->a->report);
  if (g->live) { /* a master without the store confirms a report that tells it nothing new */
    set_heard(g, true);
    agent_event(g->a, &(struct agent_event){.kind = AGENT_EV_REPORTED});
  }
  agent_notify_peers(g->a);
}

static void on_report_failed(void *arg, const struct err *why) {
  struct gateway *g = arg;
  g->reporting = NULL;
  if (MUTANT(LOSE_REPORT))
    report_acked(&g->a->report);
  report_failed(&g->a->report);
  /* The state of the last report is unknown: send a full one. */
  g->a->report.full = !MUTANT(LOSE_REPORT);
  if (!primary(g))
    return;
  log_warn("the master rejected a status report", "error", why->msg);
  if (!is_unable(why) || !master_links_move(g->masters, why))
    retry_later(g);
}

/* The figures go to the other masters too, each of which shows them; nothing is lost when one does not arrive. */
static void send_figures(const struct gateway *g, const Node__StatusReport *report) {
  static const struct bus_call_ops ops = {0};
  if (!report->n_usage && !report->has_cpu_ns && !report->has_memory_used)
    return;
  Node__StatusReport figures = NODE__STATUS_REPORT__INIT;
  Node__Call call = NODE__CALL__INIT;
  figures.usage = report->usage;
  figures.n_usage = report->n_usage;
  figures.has_cpu_ns = report->has_cpu_ns;
  figures.cpu_ns = report->cpu_ns;
  figures.has_memory_used = report->has_memory_used;
  figures.memory_used = report->memory_used;
  figures.figures = report->figures;
  call.body_case = NODE__CALL__BODY_STATUS;
  call.status = &figures;
  const struct bus_conn *reported = primary(g);
  struct bus_conn *conn;
  for (size_t i = 0; (conn = master_links_connected(g->masters, i)); i++)
    if (conn != reported)
      bus_call(conn, &call.base, REPORT_TIMEOUT, &ops, NULL);
}

void gateway_flush(struct gateway *g) {
  static const struct bus_call_ops ops = {.done = on_report_done, .failed = on_report_failed};
  struct agent *a = g->a;
  if (g->reporting || !g->hello || !primary(g) || loop_timer_is_set(&g->retry) || (!report_pending(&a->report, &a->core) && !usage_pending(a->usage)))
    return;
  /* A report before Docker's first list would show running instances as waiting. A report before the first desired state would reset restart
   * counts. */
  if (a->report.full && !(a->core.have_desired && agent_core_all_inspected(&a->core)) && loop_now(a->loop) - g->up_since < FIRST_REPORT_WAIT)
    return;
  Node__StatusReport *m = report_build(&a->report, &a->core, &a->node);
  if (!m) {
    retry_later(g);
    return;
  }
  usage_add(a->usage, m);
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_STATUS;
  call.status = m;
  g->reporting = bus_call(primary(g), &call.base, REPORT_TIMEOUT, &ops, g);
  send_figures(g, m);
  node__status_report__free_unpacked(m, NULL);
  a->report.full = a->report.node_dirty = false;
}

static void on_first_report(void *arg) {
  agent_notify_peers(((struct gateway *)arg)->a);
}

static void plan_full_report(struct gateway *g) {
  loop_timer_in(g->a->loop, &g->full_report, FULL_REPORT_EVERY);
}

static void on_full_report(void *arg) {
  struct gateway *g = arg;
  g->a->report.full = true;
  plan_full_report(g);
  agent_notify_peers(g->a);
}

static void on_retry(void *arg) {
  struct gateway *g = arg;
  if (!primary(g))
    return;
  if (!g->hello) {
    g->a->report.full = true; /* an older report may have replaced what this master has confirmed */
    send_hello(g);
  }
  agent_notify_peers(g->a);
}

void gateway_report_failed_node(void *agent, const char *node) {
  static const struct bus_call_ops ops = {0}; /* if no master hears it, the node's lease ends as it would without gossip */
  const struct gateway *g = ((struct agent *)agent)->gateway;
  Node__Suspect suspect = NODE__SUSPECT__INIT;
  Node__Call call = NODE__CALL__INIT;
  suspect.node = PB_BORROW(node);
  call.body_case = NODE__CALL__BODY_SUSPECT;
  call.suspect = &suspect;
  struct bus_conn *conn;
  for (size_t i = 0; (conn = master_links_connected(g->masters, i)); i++)
    bus_call(conn, &call.base, REPORT_TIMEOUT, &ops, NULL);
}

/* ---- the connections ---- */

static void on_primary(void *arg, struct bus_conn *conn) {
  struct gateway *g = arg;
  (void)conn;
  g->up_since = loop_now(g->a->loop);
  g->said_hello_failed = false;
  loop_timer_cancel(g->a->loop, &g->retry);
  loop_timer_in(g->a->loop, &g->first_report, FIRST_REPORT_WAIT);
  plan_full_report(g);
  report_restart(&g->a->report);
  send_hello(g);
  agent_notify_peers(g->a);
}

static void on_lost(void *arg, struct bus_conn *conn, const struct err *why) {
  struct gateway *g = arg;
  (void)conn;
  (void)why;
  if (g->hello)
    bus_call_cancel(g->hello);
  g->hello = NULL;
  if (g->reporting) {
    bus_call_cancel(g->reporting);
    report_failed(&g->a->report);
  }
  g->reporting = NULL;
  if (!master_links_connected(g->masters, 0)) {
    log_warn("no master is reachable", "error", why->msg);
    set_live(g, false);
  }
}

static struct bus_call *standby_hello(void *arg, struct bus_conn *conn, const struct bus_call_ops *stream, void *stream_arg) {
  Node__StandbyHello hello = NODE__STANDBY_HELLO__INIT;
  Node__Call call = NODE__CALL__INIT;
  char boot[DAEMON_BOOT_MAX];
  const struct gateway *g = arg;
  daemon_boot(boot);
  hello.boot = boot;
  call.body_case = NODE__CALL__BODY_STANDBY_HELLO;
  call.standby_hello = &hello;
  struct bus_call *sent = bus_call(conn, &call.base, 0, stream, stream_arg);
  if (g->acked_targets)
    send_targets_ack(g, conn);
  return sent;
}

/* ---- requests of the masters ---- */

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct gateway *g = arg;
  struct err err;
  Node__Call *said = (Node__Call *)pb_unpack(&node__call__descriptor, body, len, &err);
  if (!said) {
    bus_conn_refused(conn, err.msg);
    bus_fail(call, &err);
    return;
  }
  switch (said->body_case) {
  case NODE__CALL__BODY_START_EXEC:
    if (said->start_exec->build)
      image_build_start(g->a, call, said->start_exec);
    else if (said->start_exec->from_cache)
      image_backup_serve(g->a->image_backup, call, PB_STR(said->start_exec->image));
    else
      exec_sessions_start(g->a->execs, call, said->start_exec);
    break;
  case NODE__CALL__BODY_EXEC_INPUT:
    if (!image_build_input(g->a, call, said->exec_input))
      exec_sessions_input(g->a->execs, call, said->exec_input);
    break;
  case NODE__CALL__BODY_READ_LOGS:
    if (said->read_logs->has_previous_since_ms)
      kept_logs_read(g->a->kept_logs, call, said->read_logs);
    else
      log_streams_read(g->a->logs, call, said->read_logs);
    break;
  case NODE__CALL__BODY_WATCH_FIGURES:
    usage_watch(g->a->usage, PB_GET(said->watch_figures, interval_ms, 0), PB_GET(said->watch_figures, for_ms, 0));
    reply_done(&call);
    break;
  case NODE__CALL__BODY_KEEP_MASTERS:
    if (follow_masters(g, said->keep_masters, &err) < 0)
      bus_fail(call, &err);
    else
      reply_done(&call);
    break;
  case NODE__CALL__BODY_DIAGNOSE:
    diagnose(g->a, call);
    break;
  case NODE__CALL__BODY_LOOK_AT_IMAGES:
    if (said->look_at_images->keep_cached && !backup_relay_is_busy(g->a->backups))
      image_backup_trim(g->a->image_backup, said->look_at_images->keep_cached);
    image_query(g->a, said->look_at_images, call);
    break;
  case NODE__CALL__BODY_FIND_PATHS:
    path_query(g->a, said->find_paths, call);
    break;
  case NODE__CALL__BODY_COPY_IMAGE:
    image_fetch_copy(g->a, conn, call, PB_STR(said->copy_image->image));
    break;
  case NODE__CALL__BODY_FIND_LAYERS:
    layer_upload_find(g->a, call, said->find_layers);
    break;
  case NODE__CALL__BODY_PUT_LAYER:
    layer_upload_put(g->a, call, said->put_layer);
    break;
  case NODE__CALL__BODY_LOAD_IMAGE:
    image_load(g->a, call, said->load_image);
    break;
  case NODE__CALL__BODY_RUN_BACKUP:
    reboot_run(g->a, call, said->run_backup);
    break;
  case NODE__CALL__BODY_BACKUP_TASK:
    if (said->backup_task->images && !backup_relay_is_busy(g->a->backups))
      image_backup_prepare(g->a->image_backup, call, said->backup_task);
    else
      backup_relay_assign(g->a->backups, call, said->backup_task);
    break;
  case NODE__CALL__BODY_HOLD_VOLUMES:
    volume_hold_start(g->a, call, said->hold_volumes);
    break;
  case NODE__CALL__BODY_PAUSE_VOLUMES:
    volume_pause_answer(g->a, call, said->pause_volumes);
    break;
  case NODE__CALL__BODY_PUT_SEED:
    seed_upload_put(g->a, call, said->put_seed);
    break;
  case NODE__CALL__BODY_SYNC_SEED:
    seed_sync_put(g->a, call, said->sync_seed);
    break;
  case NODE__CALL__BODY_MEASURE_VOLUMES:
    volume_sizes_answer(g->a, call);
    break;
  case NODE__CALL__BODY_STEP_BACK:
    if (addresses_step_back(g->a->addresses, PB_STR(said->step_back->ip), PB_GET(said->step_back, for_ms, 0) * NS_PER_MS, &err) < 0)
      bus_fail(call, &err);
    else
      reply_done(&call);
    break;
  case NODE__CALL__BODY_CLEAN_UP:
    if (said->clean_up->n_volumes)
      reply_error(&call, ERR_UNSUPPORTED, "this volume removal request is no longer supported: update the masters");
    else
      cleaner_run(g->a->cleaner, said->clean_up, call);
    break;
  case NODE__CALL__BODY_CHANGE_PACKAGES:
    packages_change(g->a->packages, said->change_packages, call);
    break;
  case NODE__CALL__BODY_FIND_VERSION:
    packages_find(g->a->packages, said->find_version, call);
    break;
  case NODE__CALL__BODY_PING:
    reply_done(&call);
    break;
  default:
    err_set(&err, ERR_UNSUPPORTED, "the agent does not support this call");
    bus_fail(call, &err);
    break;
  }
  node__call__free_unpacked(said, NULL);
}

struct gateway *gateway_open(struct agent *a, struct err *err) {
  static const struct master_links_ops ops = {.primary = on_primary, .lost = on_lost, .hello = standby_hello, .call = on_call};
  struct gateway *g = xcalloc(1, sizeof *g);
  g->a = a;
  g->retry = (struct loop_timer){.cb = on_retry, .arg = g};
  g->first_report = (struct loop_timer){.cb = on_first_report, .arg = g};
  g->full_report = (struct loop_timer){.cb = on_full_report, .arg = g};
  if ((g->masters = master_links_open(a->daemon, a->bus, "agent", &ops, g, err)))
    return g;
  free(g);
  return NULL;
}

void gateway_close(struct gateway *g) {
  if (!g)
    return;
  loop_timer_cancel(g->a->loop, &g->first_report);
  loop_timer_cancel(g->a->loop, &g->full_report);
  master_links_free(g->masters);
  loop_timer_cancel(g->a->loop, &g->retry);
  free(g);
}
