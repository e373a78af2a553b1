#include "orca-keeper/backup/backup_link.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/backup_method.h"
#include "orca-keeper/backup/backup_core.h"

#define REPORT_TIMEOUT (30 * NS_PER_SEC)
#define RETRY (500 * NS_PER_MS)
#define KEEPER_CALL(CASE, field, body)                                                                                                               \
  (&(Keeper__Call){.base = PROTOBUF_C_MESSAGE_INIT(&keeper__call__descriptor), .body_case = KEEPER__CALL__BODY_##CASE, .field = (body)}.base)

struct backup_link {
  struct loop *loop;
  struct bus_conn *agent;
  struct bus_call *orders, *step, *report;
  struct loop_timer retry, next;
  Keeper__BackupOrder *order; /* NULL: there is nothing to do */
  struct backup_core core;
  json_t *known_configs;
  bool step_ended;
};

static void drop_order(struct backup_link *l) {
  if (l->step)
    bus_call_cancel(l->step);
  if (l->report)
    bus_call_cancel(l->report);
  l->step = l->report = NULL;
  bus_conn_set_timeout(l->agent, 0);
  loop_timer_cancel(l->loop, &l->next);
  if (l->order)
    backup_core_fini(&l->core);
  pb_free(l->order);
  l->order = NULL;
}

/* The end of the stream of orders tells the agent that the task was interrupted. */
static void give_up(struct backup_link *l, const char *why) {
  log_warn("backup task interrupted", "service", PB_STR(l->order->task->service), "reason", why);
  drop_order(l);
  if (l->orders)
    bus_call_cancel(l->orders);
  l->orders = NULL;
  loop_timer_in(l->loop, &l->retry, RETRY);
}

/* ---- reports ---- */

static void on_reported(void *arg, const uint8_t *body, size_t len) {
  struct backup_link *l = arg;
  (void)body;
  (void)len;
  l->report = NULL;
}

static void on_report_failed(void *arg, const struct err *why) {
  struct backup_link *l = arg;
  l->report = NULL;
  give_up(l, why->msg);
}

/* It replaces a report that is not answered yet. */
static void report(struct backup_link *l) {
  static const struct bus_call_ops ops = {.done = on_reported, .failed = on_report_failed};
  Keeper__BackupReport message = KEEPER__BACKUP_REPORT__INIT;
  Node__BackupItem item = NODE__BACKUP_ITEM__INIT;
  char step[300];
  backup_core_describe(&l->core, step, sizeof step);
  item.step = step;
  item.result = l->core.over ? l->core.result : NULL;
  PB_SET(&item, percent, l->core.step.kind == KEEPER__STEP_KIND__STEP_SAVE ? l->core.save.percent : 0);
  PB_SET(&message, run, l->order->run);
  message.item = &item;
  if (l->report)
    bus_call_cancel(l->report);
  l->report = bus_call(l->agent, KEEPER_CALL(BACKUP_REPORT, backup_report, &message), REPORT_TIMEOUT, &ops, l);
}

/* ---- steps ---- */

static void on_output(void *arg, const uint8_t *body, size_t len) {
  struct backup_link *l = arg;
  struct err err;
  unsigned percent = l->core.save.percent;
  Keeper__Item *item = (Keeper__Item *)pb_unpack(&keeper__item__descriptor, body, len, &err);
  if (!item) {
    log_warn("invalid message from the agent", "error", err.msg);
  } else if (item->body_case == KEEPER__ITEM__BODY_OUTPUT && !l->step_ended) {
    l->step_ended = item->output->end != NULL;
    backup_core_feed(&l->core, item->output);
    if (!l->step_ended && l->core.save.percent != percent)
      report(l);
  }
  pb_free(item);
}

static void on_step_done(void *arg, const uint8_t *body, size_t len) {
  struct backup_link *l = arg;
  (void)body;
  (void)len;
  l->step = NULL;
  if (l->step_ended)
    loop_timer_in(l->loop, &l->next, l->core.delay_ms * NS_PER_MS);
  else
    give_up(l, "the agent did not report the result of a step");
}

static void on_step_failed(void *arg, const struct err *why) {
  struct backup_link *l = arg;
  l->step = NULL;
  give_up(l, why->msg);
}

static void on_next(void *arg) {
  static const struct bus_call_ops ops = {.done = on_step_done, .failed = on_step_failed, .item = on_output};
  struct backup_link *l = arg;
  const char *error = l->core.result->error;
  report(l);
  if (l->core.over) {
    bus_conn_set_timeout(l->agent, 0);
    log_at(error ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, l->order->task->interrupted ? "cleaned up an interrupted backup task" : "backup task finished",
           "project", PB_STR(l->order->task->project), "service", PB_STR(l->order->task->service), "error", error);
    return;
  }
  l->step_ended = false;
  PB_SET(&l->core.step, run, l->order->run);
  l->step = bus_call(l->agent, KEEPER_CALL(BACKUP_STEP, backup_step, &l->core.step), 0, &ops, l);
}

/* ---- orders ---- */

static void on_order(void *arg, const uint8_t *body, size_t len) {
  struct backup_link *l = arg;
  struct err err;
  Keeper__Item *item = (Keeper__Item *)pb_unpack(&keeper__item__descriptor, body, len, &err);
  if (!item) {
    log_warn("invalid message from the agent", "error", err.msg);
  } else if (item->body_case == KEEPER__ITEM__BODY_ORDER && item->order->task) {
    drop_order(l);
    l->order = (Keeper__BackupOrder *)pb_clone(&item->order->base);
    backup_core_init(&l->core, l->order->task, l->known_configs);
    PB_SET(l->core.result, node_started_ms, loop_wall(l->loop) / NS_PER_MS);
    if (l->order->task->work == NODE__BACKUP_WORK__WORK_RESTORE)
      bus_conn_set_timeout(l->agent, RESTORE_SILENCE_MAX_S * NS_PER_SEC);
    loop_timer_in(l->loop, &l->next, 0);
  }
  pb_free(item);
}

static void on_orders_done(void *arg, const uint8_t *body, size_t len) {
  struct backup_link *l = arg;
  (void)body;
  (void)len;
  l->orders = NULL;
  drop_order(l);
  loop_timer_in(l->loop, &l->retry, RETRY);
}

/* An agent of an earlier release has no orders; the connection to its successor is a new one. */
static void on_orders_failed(void *arg, const struct err *why) {
  struct backup_link *l = arg;
  l->orders = NULL;
  drop_order(l);
  if (why->code != ERR_UNSUPPORTED)
    loop_timer_in(l->loop, &l->retry, RETRY);
}

void backup_link_up(struct backup_link *l) {
  static const struct bus_call_ops ops = {.done = on_orders_done, .failed = on_orders_failed, .item = on_order};
  Keeper__Done nothing = KEEPER__DONE__INIT;
  if (!l->orders && bus_conn_is_up(l->agent))
    l->orders = bus_call(l->agent, KEEPER_CALL(TAKE_BACKUPS, take_backups, &nothing), 0, &ops, l);
}

static void on_retry(void *arg) {
  backup_link_up(arg);
}

struct backup_link *backup_link_new(struct loop *loop, struct bus_conn *agent) {
  struct backup_link *l = xcalloc(1, sizeof *l);
  *l = (struct backup_link){.loop = loop, .agent = agent, .retry = {.cb = on_retry, .arg = l}, .next = {.cb = on_next, .arg = l}};
  l->known_configs = allocated(json_object());
  return l;
}

void backup_link_free(struct backup_link *l) {
  if (!l)
    return;
  drop_order(l);
  loop_timer_cancel(l->loop, &l->retry);
  if (l->orders)
    bus_call_cancel(l->orders);
  json_decref(l->known_configs);
  free(l);
}
