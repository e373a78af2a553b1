#include "orca-apiserver/gateway/gateway_reports.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/redact.h"
#include "orca-apiserver/gateway/node_claims.h"
#include "orca-apiserver/rest/api.h"

#define REPORTS_MAX 1024 /* that wait for a transaction */
#define REASON_MAX ((size_t)4096)

struct gw_report { /* one that waits for its transaction */
  struct bus_call *call;
  struct gw_report *next, *prev;
  struct gw_batch *batch;
};
struct gw_batch { /* what one transaction acknowledges */
  struct gw_report *reports;
  size_t count;
  struct api_batch_event events[API_TAKE_EVENTS]; /* of the transaction */
  size_t event_count;
};

void gw_reports_init(struct gw_reports *r, struct api *api, struct api_report_batch *round, const struct gw_reports_ops *ops, void *arg) {
  *r = (struct gw_reports){.api = api, .round = round, .ops = ops, .arg = arg};
}

/* ---- batches ---- */

static struct gw_batch *current_batch(struct gw_reports *r) {
  if (!r->gathering)
    r->gathering = xcalloc(1, sizeof *r->gathering);
  return r->gathering;
}

static void report_unlink(struct gw_report *report) {
  if (report->prev)
    report->prev->next = report->next;
  else
    report->batch->reports = report->next;
  if (report->next)
    report->next->prev = report->prev;
  report->batch->count--;
}

/* The peer has disconnected; its report is stored anyway. */
static void report_cancelled(void *arg) {
  struct gw_report *report = arg;
  report_unlink(report);
  free(report);
}

static const struct bus_answer_ops report_ops = {.cancelled = report_cancelled};

static void answer(struct gw_batch *batch, const struct err *err) {
  while (batch->reports) {
    struct gw_report *report = batch->reports;
    batch->reports = report->next;
    if (err) {
      bus_fail(report->call, err);
    } else {
      Node__Done done = NODE__DONE__INIT;
      Node__Reply reply = NODE__REPLY__INIT;
      reply.body_case = NODE__REPLY__BODY_DONE;
      reply.done = &done;
      bus_reply(report->call, &reply.base);
    }
    free(report);
  }
  batch->count = 0;
}

static void answer_reports(struct gw_batch *batch, const struct err *err) {
  if (!batch)
    return;
  answer(batch, err);
  for (size_t i = 0; i < batch->event_count; i++)
    model__event__free_unpacked(batch->events[i].event, NULL);
  free(batch);
}

/* The cause of a failed check is the container's text, and alerts take it out of the cluster. */
static void redact_checks(struct api *api, const Model__InstanceStatus *status) {
  struct api_principal who = api_principal_of_project("apiserver", API_ROLE_VIEWER, *PB_STR(status->project) ? status->project : "-");
  struct err err;
  struct redactor *redactor = redactor_new(&api->cache, &api->keyring, &who, &err);
  for (size_t i = 0; i < status->n_failed_checks; i++) {
    Model__FailedCheck *check = status->failed_checks[i];
    struct buf text = BUF_INIT(REASON_MAX);
    if (redactor)
      redact(redactor, PB_STR(check->reason), strlen(PB_STR(check->reason)), &text);
    free(check->reason);
    check->reason = xstrdup(redactor && !buf_failed(&text) ? buf_str(&text) : "cause withheld: failed to redact secrets");
    pb_make_utf8(check->reason);
    buf_free(&text);
  }
  redactor_free(redactor);
}

int gw_reports_add(struct gw_reports *r, const char *node, struct bus_call *call, const Node__StatusReport *report, struct err *err) {
  struct gw_batch *batch = current_batch(r);
  r->reports++;
  if (batch->count >= REPORTS_MAX || api_report_batch_is_full(r->round))
    return err_set(err, ERR_BUSY, "temporarily unable to accept reports");
  for (size_t i = 0; i < report->n_instances; i++)
    if (report->instances[i]->n_failed_checks &&
        node_runs_service(&r->api->cache, node, PB_STR(report->instances[i]->project), PB_STR(report->instances[i]->service)))
      redact_checks(r->api, report->instances[i]);
  api_report_batch_add(r->round, node, report, api_now_ms(r->api));
  struct gw_report *waits = xmalloc(sizeof *waits);
  *waits = (struct gw_report){.call = call, .batch = batch, .next = batch->reports};
  if (waits->next)
    waits->next->prev = waits;
  batch->reports = waits;
  batch->count++;
  bus_answer_on(call, &report_ops, waits);
  return 0;
}

/* ---- transactions ---- */

static void on_batch_visible(void *arg) {
  struct gw_reports *r = arg;
  api_report_batch_committed(r->round);
  answer_reports(r->in_flight, NULL);
  r->in_flight = NULL;
  r->ops->stored(r->arg);
}

static void fail_batches(struct gw_reports *r, const struct err *err) {
  log_warn("failed to store reports", "error", err->msg);
  answer_reports(r->in_flight, err); /* agents send them again, like the reports that were compared with them */
  r->in_flight = NULL;
  answer_reports(r->gathering, err);
  r->gathering = NULL;
  api_report_batch_failed(r->round);
  r->ops->failed(r->arg);
}

static void send_batch(struct gw_reports *r);

/* An event about a node's state belongs to the write of its status. Where that was dropped, the other master has stored its own event. */
static void drop_node_events(struct gw_reports *r) {
  struct gw_batch *batch = r->in_flight;
  size_t kept = 0;
  for (size_t i = 0; i < batch->event_count; i++) {
    Model__Event *event = batch->events[i].event;
    if (api_report_batch_is_outdated(r->round, event))
      pb_free(event);
    else
      batch->events[kept++] = batch->events[i];
  }
  batch->event_count = kept;
}

/* Another master has stored newer statuses: what remains is stored without them. */
static void on_conflict_visible(void *arg) {
  struct gw_reports *r = arg;
  struct err err;
  bool reported;
  if (!api_report_batch_drop_conflicts(r->round, &reported)) {
    err_set(&err, ERR_CONFLICT, "the store refused the transaction, but nothing has changed");
    fail_batches(r, &err);
    return;
  }
  drop_node_events(r);
  err_set(&err, ERR_CONFLICT, "another master updated the node's status concurrently: report again");
  if (reported)
    answer(r->in_flight, &err);
  send_batch(r);
}

static void on_transaction_done(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct gw_reports *r = arg;
  r->api->disk_full = err && err->code == ERR_NO_SPACE;
  if (err)
    fail_batches(r, err);
  else /* The next batch is compared with the cache, which must contain this one. */
    api_wait_for_revision(r->api, revision, 5 * NS_PER_SEC, succeeded ? on_batch_visible : on_conflict_visible, r);
}

/* Stores round->in_flight and the events of r->in_flight. */
static void send_batch(struct gw_reports *r) {
  struct storec_txn *txn = storec_txn_new();
  api_report_batch_add_conditions(r->round, txn);
  if (r->ops->bind)
    r->ops->bind(r->arg, txn);
  for (size_t i = 0; i < r->round->in_flight.count; i++) {
    const struct api_smap_entry *write = &r->round->in_flight.list[i];
    if (write->value)
      storec_put_message(txn, write->key, write->value, 0);
    else
      storec_delete(txn, write->key);
  }
  for (size_t i = 0; i < r->in_flight->event_count; i++)
    writer_event_once(&r->api->writer, txn, r->in_flight->events[i].event, r->in_flight->events[i].id);
  r->rounds++;
  r->api->commit(r->api->commit_arg, txn, on_transaction_done, r);
}

static void commit_batch(struct gw_reports *r) {
  struct gw_batch *batch = xcalloc(1, sizeof *batch);
  struct api_batch_event events[API_TAKE_EVENTS];
  size_t count;
  api_report_batch_take(r->round, events, &count);
  r->refused += r->round->refused;
  r->round->refused = 0;
  if (r->gathering && api_report_batch_is_empty(r->round)) { /* else a part of the reports is still to be stored */
    free(batch);
    batch = r->gathering;
    r->gathering = NULL;
  }
  memcpy(batch->events, events, count * sizeof *events);
  batch->event_count = count;
  r->in_flight = batch;
  send_batch(r);
}

bool gw_reports_in_flight(const struct gw_reports *r) {
  return r->in_flight;
}

void gw_reports_end_round(struct gw_reports *r) {
  if (r->in_flight)
    return;
  if (!api_report_batch_is_empty(r->round)) {
    commit_batch(r);
    return;
  }
  if (!r->gathering)
    return;
  /* Reports that changed nothing need no transaction. */
  r->refused += r->round->refused;
  r->round->refused = 0;
  answer_reports(r->gathering, NULL);
  r->gathering = NULL;
}

void gw_reports_fini(struct gw_reports *r, const struct err *why) {
  answer_reports(r->gathering, why);
  answer_reports(r->in_flight, why);
}
