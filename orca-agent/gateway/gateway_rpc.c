#include "orca-agent/gateway/gateway_rpc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/daemon/master_links.h"
#include "common/log.h"
#include "common/mutant.h"
#include "orca-agent/gateway/alone.h"
#include "orca-agent/node/usage.h"
#include "orca-agent/replies.h"

#define REPORT_TIMEOUT (10 * NS_PER_SEC)
#define RETRY (500 * NS_PER_MS)
#define FIRST_REPORT_WAIT (5 * NS_PER_SEC)   /* how long the first report waits for Docker's list of containers */
#define FULL_REPORT_EVERY (300 * NS_PER_SEC) /* corrects what the store holds, such as an older report that reached it late */

struct gateway {
  struct agent_context *agent;
  struct usage *usage;
  const struct gateway_ops *ops;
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
  g->ops->alone(g->agent->host, !heard);
  alone_set(g->agent->daemon->config.state_dir, heard ? 0 : loop_now(g->agent->loop));
  agent_event(g->agent, &(struct agent_event){.kind = AGENT_EV_MASTERS, .live = heard, .time_ns = loop_now(g->agent->loop)});
}

static void set_live(struct gateway *g, bool live) {
  g->agent->report.node_dirty |= live && !g->live && !g->agent->report.full; /* the first report has gone before, and does not count */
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

bool gateway_ack_targets(struct gateway *g, uint64_t version) {
  struct bus_conn *conn;
  bool sent = true;
  if (!version && !g->acked_targets)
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

static void on_desired(struct gateway *g, Node__DesiredState *d) {
  if (!is_in_order(g, d)) {
    log_warn("rejected a message from the master", "error", "the desired state is incomplete");
    cut_primary(g);
    return;
  }
  g->version = PB_GET(d, version, 0);
  set_live(g, true);
  follow_masters(g, d->masters, &(struct err){0}); /* in use also if it could not be saved */
  log_debug("desired state", "full", PB_GET(d, full, 0) ? "yes" : "no", "assigned", log_u64(d->n_assigned));
  g->ops->desired(g->agent->host, d);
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
    g->ops->targets(g->agent->host, item->targets);
  else
    log_warn("rejected a message from the master", "error", "unexpected item type for an agent");
  node__item__free_unpacked(item, NULL);
}

static void retry_later(struct gateway *g) {
  loop_timer_in(g->agent->loop, &g->retry, RETRY);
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
  hello.status = &g->agent->node;
  PB_SET(&hello, version, g->version);
  hello.boot = boot;
  PB_SET(&hello, takes_targets, true);
  Node__Call call = NODE__CALL__INIT;
  g->next_part = 0;
  call.body_case = NODE__CALL__BODY_AGENT_HELLO;
  call.agent_hello = &hello;
  g->hello = bus_call(primary(g), &call.base, 0, &ops, g);
  gateway_ack_targets(g, 0); /* a master of an earlier release sends none */
}

/* ---- reports ---- */

static void on_report_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct gateway *g = arg;
  g->reporting = NULL;
  report_acked(&g->agent->report);
  if (g->live) { /* a master without the store confirms a report that tells it nothing new */
    set_heard(g, true);
    agent_event(g->agent, &(struct agent_event){.kind = AGENT_EV_REPORTED});
  }
  g->ops->can_report(g->agent->host);
}

static void on_report_failed(void *arg, const struct err *why) {
  struct gateway *g = arg;
  g->reporting = NULL;
  if (MUTANT(LOSE_REPORT))
    report_acked(&g->agent->report);
  report_failed(&g->agent->report);
  /* The state of the last report is unknown: send a full one. */
  g->agent->report.full = !MUTANT(LOSE_REPORT);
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
  struct agent_context *agent = g->agent;
  if (g->reporting || !g->hello || !primary(g) || loop_timer_is_set(&g->retry) ||
      (!report_pending(&agent->report, agent->core) && !usage_pending(g->usage)))
    return;
  /* A report before Docker's first list would show running instances as waiting. A report before the first desired state would reset restart
   * counts. */
  if (agent->report.full && !(agent->core->have_desired && agent_core_all_inspected(agent->core)) &&
      loop_now(agent->loop) - g->up_since < FIRST_REPORT_WAIT)
    return;
  Node__StatusReport *m = report_build(&agent->report, agent->core, &agent->node);
  if (!m) {
    retry_later(g);
    return;
  }
  usage_add(g->usage, m);
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_STATUS;
  call.status = m;
  g->reporting = bus_call(primary(g), &call.base, REPORT_TIMEOUT, &ops, g);
  send_figures(g, m);
  node__status_report__free_unpacked(m, NULL);
  agent->report.full = agent->report.node_dirty = false;
}

static void on_first_report(void *arg) {
  const struct gateway *g = arg;
  g->ops->can_report(g->agent->host);
}

static void plan_full_report(struct gateway *g) {
  loop_timer_in(g->agent->loop, &g->full_report, FULL_REPORT_EVERY);
}

static void on_full_report(void *arg) {
  struct gateway *g = arg;
  g->agent->report.full = true;
  plan_full_report(g);
  g->ops->can_report(g->agent->host);
}

static void on_retry(void *arg) {
  struct gateway *g = arg;
  if (!primary(g))
    return;
  if (!g->hello) {
    g->agent->report.full = true; /* an older report may have replaced what this master has confirmed */
    send_hello(g);
  }
  g->ops->can_report(g->agent->host);
}

void gateway_report_failed_node(const struct gateway *g, const char *node) {
  static const struct bus_call_ops ops = {0}; /* if no master hears it, the node's lease ends as it would without gossip */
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
  g->up_since = loop_now(g->agent->loop);
  g->said_hello_failed = false;
  loop_timer_cancel(g->agent->loop, &g->retry);
  loop_timer_in(g->agent->loop, &g->first_report, FIRST_REPORT_WAIT);
  plan_full_report(g);
  report_restart(&g->agent->report);
  send_hello(g);
  g->ops->can_report(g->agent->host);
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
    report_failed(&g->agent->report);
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

  if (said->body_case != NODE__CALL__BODY_KEEP_MASTERS)
    g->ops->call(g->agent->host, conn, call, said);
  else if (follow_masters(g, said->keep_masters, &err) < 0)
    bus_fail(call, &err);
  else
    reply_done(&call);
  node__call__free_unpacked(said, NULL);
}

struct gateway *gateway_open(struct agent_context *agent, struct usage *usage, const struct gateway_ops *gateway_ops, struct err *err) {
  static const struct master_links_ops ops = {.primary = on_primary, .lost = on_lost, .hello = standby_hello, .call = on_call};
  struct gateway *g = xcalloc(1, sizeof *g);
  g->agent = agent;
  g->usage = usage;
  g->ops = gateway_ops;
  g->retry = (struct loop_timer){.cb = on_retry, .arg = g};
  g->first_report = (struct loop_timer){.cb = on_first_report, .arg = g};
  g->full_report = (struct loop_timer){.cb = on_full_report, .arg = g};
  if ((g->masters = master_links_open(agent->daemon, agent->bus, "agent", &ops, g, err)))
    return g;
  free(g);
  return NULL;
}

void gateway_close(struct gateway *g) {
  if (!g)
    return;
  loop_timer_cancel(g->agent->loop, &g->first_report);
  loop_timer_cancel(g->agent->loop, &g->full_report);
  master_links_free(g->masters);
  loop_timer_cancel(g->agent->loop, &g->retry);
  free(g);
}
