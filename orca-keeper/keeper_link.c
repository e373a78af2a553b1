#include "orca-keeper/keeper_link.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-keeper/backup/backup_link.h"
#include "orca-keeper/keeper.h"
#include "proto/keeper.pb-c.h"

#define VERDICTS_PER_CALL 256u
#define CALL_TIMEOUT_NS (5 * NS_PER_SEC)
#define RETRY_NS (500 * NS_PER_MS)

struct keeper_link {
  struct loop *loop;
  struct keeper *keeper;
  struct backup_link *backups;
  struct bus_conn *conn;
  struct bus_call *hello, *report_call;
  struct loop_hook hook;
  struct loop_timer retry_timer;
  bool reports;
};

static void retry_later(struct keeper_link *r) {
  loop_timer_in(r->loop, &r->retry_timer, RETRY_NS);
}

/* ---- targets in ---- */

static void apply_targets(struct keeper_link *r, const Keeper__Targets *targets) {
  struct err err;
  bool full = PB_GET(targets, full, 0);
  if (*PB_STR(targets->log_level))
    log_follow_level(targets->log_level);
  if (full)
    keeper_full_begin(r->keeper);
  for (size_t i = 0; i < targets->n_removed; i++)
    keeper_remove_target(r->keeper, targets->removed[i]);
  for (size_t i = 0; i < targets->n_set; i++)
    if (keeper_set_target(r->keeper, targets->set[i], &err) < 0)
      log_warn("rejected a probe target", "error", err.msg);
  if (full)
    keeper_full_end(r->keeper);
  for (size_t i = 0; targets->pauses && i < targets->pauses->n_list; i++)
    keeper_note_pause(r->keeper, targets->pauses->list[i]);
  log_debug("targets", "set", log_u64(targets->n_set), "removed", log_u64(targets->n_removed), "all", log_u64(keeper_count(r->keeper)));
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct keeper_link *r = arg;
  struct err err;
  Keeper__Item *item = (Keeper__Item *)pb_unpack(&keeper__item__descriptor, body, len, &err);
  if (!item)
    log_warn("invalid message from the agent", "error", err.msg);
  else if (item->body_case == KEEPER__ITEM__BODY_TARGETS)
    apply_targets(r, item->targets);
  else
    log_warn("unsupported message from the agent");
  pb_free(item);
}

static void hello_failed(void *arg, const struct err *why) {
  struct keeper_link *r = arg;
  r->hello = NULL;
  if (bus_conn_is_up(r->conn)) {
    log_warn("failed to get probe targets from the agent", "error", why->msg);
    retry_later(r);
  }
}

static void hello_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct keeper_link *r = arg;
  r->hello = NULL;
  retry_later(r);
}

static void send_hello(struct keeper_link *r) {
  static const struct bus_call_ops ops = {.done = hello_done, .failed = hello_failed, .item = on_item};
  Keeper__Call call = KEEPER__CALL__INIT;
  Keeper__Hello hello = KEEPER__HELLO__INIT;
  call.body_case = KEEPER__CALL__BODY_HELLO;
  call.hello = &hello;
  r->hello = bus_call(r->conn, &call.base, 0, &ops, r);
}

/* ---- verdicts out ---- */

static void reports_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct keeper_link *r = arg;
  r->report_call = NULL;
  keeper_reports_acked(r->keeper);
  r->reports = true; /* there may be more verdicts than fit into one call */
}

static void reports_failed(void *arg, const struct err *why) {
  struct keeper_link *r = arg;
  r->report_call = NULL;
  keeper_reports_lost(r->keeper);
  if (bus_conn_is_up(r->conn)) {
    log_warn("failed to report probe results to the agent", "error", why->msg);
    retry_later(r);
  }
}

static void set_named(Keeper__Verdict *verdict, const struct keeper_report *report, int64_t now) {
  PB_SET(verdict, passes, report->named->opinion == KEEPER_PASSES);
  PB_SET(verdict, last_absence_ms, report->last_absence_ms);
  PB_SET(verdict, age_ms, (uint64_t)((now - report->named->answered_at) / NS_PER_MS));
  verdict->reason = PB_BORROW(report->named->reason);
}

static void send_reports(struct keeper_link *r) {
  static const struct bus_call_ops ops = {.done = reports_done, .failed = reports_failed};
  struct keeper_report reports[VERDICTS_PER_CALL];
  Keeper__Verdict verdicts[VERDICTS_PER_CALL], *list[VERDICTS_PER_CALL];
  size_t n = keeper_take_reports(r->keeper, reports, VERDICTS_PER_CALL);
  if (n == 0)
    return;
  for (size_t i = 0; i < n; i++) {
    const struct keeper_verdict *v = reports[i].verdict;
    list[i] = &verdicts[i];
    keeper__verdict__init(&verdicts[i]);
    verdicts[i].instance = (char *)(uintptr_t)reports[i].instance;
    verdicts[i].container_id = (char *)(uintptr_t)reports[i].container_id;
    PB_SET(&verdicts[i], started_ms, reports[i].started_ms);
    if (reports[i].named) {
      set_named(&verdicts[i], &reports[i], loop_now(r->loop));
      continue;
    }
    PB_SET(&verdicts[i], started, v->started);
    PB_SET(&verdicts[i], ready, v->ready);
    PB_SET(&verdicts[i], live, v->live);
    verdicts[i].reason = (char *)(uintptr_t)v->reason;
  }
  Keeper__Call call = KEEPER__CALL__INIT;
  Keeper__Verdicts message = KEEPER__VERDICTS__INIT;
  message.n_verdicts = n;
  message.verdicts = list;
  call.body_case = KEEPER__CALL__BODY_VERDICTS;
  call.verdicts = &message;
  r->report_call = bus_call(r->conn, &call.base, CALL_TIMEOUT_NS, &ops, r);
}

static void on_reports_pending(void *arg) {
  struct keeper_link *r = arg;
  r->reports = true;
}

/* Sends the verdicts of one round of the loop in one message. */
static bool on_round_end(void *arg) {
  struct keeper_link *r = arg;
  if (!r->reports || r->report_call || !bus_conn_is_up(r->conn))
    return false;
  r->reports = false;
  send_reports(r);
  return false;
}

static void on_retry(void *arg) {
  struct keeper_link *r = arg;
  r->reports = true;
  if (!r->hello && bus_conn_is_up(r->conn))
    send_hello(r);
}

/* ---- */

static void on_up(void *arg, struct bus_conn *conn) {
  (void)conn;
  struct keeper_link *r = arg;
  log_info("connected to the agent");
  if (!r->hello)
    send_hello(r);
  backup_link_up(r->backups);
}

static void on_down(void *arg, struct bus_conn *conn, const struct err *why) {
  (void)arg;
  (void)conn;
  log_warn("the agent is unreachable", "error", why ? why->msg : NULL);
}

struct keeper_link *keeper_link_new(struct loop *loop, struct bus *bus, const struct bus_address *agent, struct err *err) {
  static const struct bus_conn_ops ops = {.up = on_up, .down = on_down};
  struct keeper_link *r = xcalloc(1, sizeof *r);
  r->loop = loop;
  r->retry_timer = (struct loop_timer){.cb = on_retry, .arg = r};
  r->hook = (struct loop_hook){.cb = on_round_end, .arg = r};
  loop_hook_add(loop, &r->hook);
  const struct keeper_config config = {on_reports_pending, r};
  r->keeper = keeper_new(loop, &config);
  r->conn = bus_connect(bus, agent, 1, &ops, r, err);
  if (!r->conn) {
    keeper_link_free(r);
    return NULL;
  }
  keeper_set_agent(r->keeper, r->conn);
  r->backups = backup_link_new(loop, r->conn);
  return r;
}

void keeper_link_free(struct keeper_link *r) {
  if (!r)
    return;
  loop_hook_remove(r->loop, &r->hook);
  loop_timer_cancel(r->loop, &r->retry_timer);
  keeper_free(r->keeper);
  backup_link_free(r->backups);
  if (r->hello)
    bus_call_cancel(r->hello);
  if (r->report_call)
    bus_call_cancel(r->report_call);
  bus_conn_free(r->conn);
  free(r);
}
