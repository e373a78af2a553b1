#include "orca-apiserver/controllers/history/history_sync.h"

#include <stdio.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/daemon/masters.h"
#include "common/log.h"
#include "orca-apiserver/controllers/history/history_codec.h"
#include "orca-apiserver/controllers/history/sampler.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/feature_levels.h"

#define ROUND_INTERVAL (60 * NS_PER_SEC)
#define FULL_ROUND_INTERVAL (900 * NS_PER_SEC) /* full histories can have different subjects, so that every round copies every segment */
#define FIRST_ROUND_INTERVAL (5 * NS_PER_SEC)  /* doubles: this master misses samples until all nodes have reported to it twice */
#define CONNECT_TIMEOUT (3 * NS_PER_SEC)
#define CALL_TIMEOUT (20 * NS_PER_SEC)
#define CLOCK_SKEW_MAX_MS INT64_C(30000)

struct history_sync {
  const struct controller_context *ctx;
  struct history *history;
  struct loop_timer next_visit, connect_deadline;
  int64_t interval;        /* until the next round */
  struct api_smap failing; /* names of the masters whose failure has been logged */

  /* The current visit. */
  char master[64]; /* "": between rounds */
  struct bus_conn *conn;
  struct bus_call *call;
  Node__MetricsList *remaining; /* the master's segments that have not been compared yet */
};

/* ---- fetching ---- */

static void disconnect(struct history_sync *sync) {
  loop_timer_cancel(sync->ctx->loop, &sync->connect_deadline);
  if (sync->call)
    bus_call_cancel(TAKE(sync->call));
  bus_conn_free(TAKE(sync->conn));
  pb_free(TAKE(sync->remaining));
}

/* error: NULL after a success. */
static void end_visit(struct history_sync *sync, const char *error) {
  if (!error) {
    api_smap_take(&sync->failing, sync->master);
  } else if (!api_smap_has(&sync->failing, sync->master)) {
    api_smap_slot(&sync->failing, sync->master);
    log_warn("failed to copy the metrics history from another master", "master", sync->master, "error", error);
  }

  disconnect(sync);
  loop_timer_in(sync->ctx->loop, &sync->next_visit, 0);
}

static void on_failed(void *arg, const struct err *why) {
  struct history_sync *sync = arg;
  sync->call = NULL;
  end_visit(sync, why->msg);
}

static void on_reply(void *arg, const uint8_t *body, size_t len);
static const struct bus_call_ops call_ops = {.done = on_reply, .failed = on_failed};

static bool needs_segment(struct history *h, const Node__MetricsSegmentId *id) {
  if (!history_retains(h, id->tier, id->number))
    return false;

  int slot = history_find_slot(h, id->tier, id->number);
  return slot < 0 || history_checksum(h, slot) != id->checksum;
}

static void fetch_next(struct history_sync *sync) {
  while (sync->remaining->n_segments) {
    AUTO_PB Node__MetricsSegmentId *id = sync->remaining->segments[--sync->remaining->n_segments];
    if (needs_segment(sync->history, id)) {
      sync->call = bus_call(sync->conn, NODE_CALL(READ_METRICS, read_metrics, id), CALL_TIMEOUT, &call_ops, sync);
      return;
    }
  }

  end_visit(sync, NULL);
}

static int apply_reply(struct history_sync *sync, Node__Reply *reply, struct err *err) {
  const struct controller_context *ctx = sync->ctx;
  if (sync->remaining && reply->body_case == NODE__REPLY__BODY_METRICS_SEGMENT)
    return history_import(sync->history, reply->metrics_segment, ctx->config->cluster_id, sampler_keeps_subject, ctx->cache, err);
  if (sync->remaining || reply->body_case != NODE__REPLY__BODY_METRICS_LIST)
    return err_set(err, ERR_INVALID, "unexpected response");

  /* With different clocks, every spike would appear twice. */
  int64_t now_ms = controller_now_ms(ctx), their_ms = reply->metrics_list->now_ms;
  if (their_ms < now_ms - CLOCK_SKEW_MAX_MS || their_ms > now_ms + CLOCK_SKEW_MAX_MS)
    return err_set(err, ERR_CONFLICT, "the clocks differ by more than %d seconds: enable NTP on both servers", (int)(CLOCK_SKEW_MAX_MS / 1000));

  sync->remaining = TAKE(reply->metrics_list);
  return 0;
}

static void on_reply(void *arg, const uint8_t *body, size_t len) {
  struct history_sync *sync = arg;
  struct err err;
  sync->call = NULL;

  AUTO_PB Node__Reply *reply = (void *)pb_unpack(&node__reply__descriptor, body, len, &err);
  if (!reply || apply_reply(sync, reply, &err) < 0)
    end_visit(sync, err.msg);
  else
    fetch_next(sync);
}

static void on_connected(void *arg, struct bus_conn *conn) {
  struct history_sync *sync = arg;
  Node__Done request = NODE__DONE__INIT;

  loop_timer_cancel(sync->ctx->loop, &sync->connect_deadline);
  sync->call = bus_call(conn, NODE_CALL(LIST_METRICS, list_metrics, &request), CALL_TIMEOUT, &call_ops, sync);
}

static void on_connect_deadline(void *arg) {
  end_visit(arg, "the connection timed out");
}

static int connect_to(struct history_sync *sync, const Model__Master *master, struct err *err) {
  static const struct bus_conn_ops ops = {.up = on_connected};
  const struct controller_context *ctx = sync->ctx;

  char endpoint[MASTERS_ENDPOINT_MAX];
  if (masters_endpoint(PB_STR(master->address), ctx->config->port_gateway, endpoint, err) < 0)
    return -1;

  const struct bus_address address = {.endpoint = endpoint, .server_key = PB_STR(master->gateway_key)};
  sync->conn = bus_connect(ctx->bus, &address, 1, &ops, sync, err);
  if (!sync->conn)
    return -1;

  loop_timer_in(ctx->loop, &sync->connect_deadline, CONNECT_TIMEOUT);
  return 0;
}

/* Returns the master after the current one in name order, or NULL at the end of the round. */
static const Model__Master *next_master(const struct history_sync *sync) {
  const struct controller_context *ctx = sync->ctx;
  if (!ctx->bus || !ctx->store->is_connected(ctx->host))
    return NULL;

  struct api_records masters = api_records(ctx->cache, API_MASTERS);
  for (const Model__Master *master; (master = api_next(&masters));) {
    const char *name = PB_STR(master->name);
    if (strcmp(name, sync->master) > 0 && strcmp(name, ctx->config->name) != 0 && node_has_feature_level(ctx->cache, name, FEATURE_LEVEL_TEAMS))
      return master;
  }
  return NULL;
}

static void end_round(struct history_sync *sync) {
  const int64_t longest = history_is_full(sync->history) ? FULL_ROUND_INTERVAL : ROUND_INTERVAL;

  sync->master[0] = 0;
  loop_timer_in(sync->ctx->loop, &sync->next_visit, sync->interval);
  sync->interval = MIN(2 * sync->interval, longest);
}

static void visit_next(void *arg) {
  struct history_sync *sync = arg;
  const Model__Master *master = next_master(sync);
  if (!master) {
    end_round(sync);
    return;
  }

  struct err err;
  snprintf(sync->master, sizeof sync->master, "%s", master->name);
  if (connect_to(sync, master, &err) < 0)
    end_visit(sync, err.msg);
}

void history_sync_start(struct history_sync *sync) {
  sync->interval = FIRST_ROUND_INTERVAL;
  if (!*sync->master)
    loop_timer_in(sync->ctx->loop, &sync->next_visit, 0);
}

/* ---- responding ---- */

static void respond_with_list(struct history_sync *sync, struct bus_call *call) {
  struct history *h = sync->history;
  AUTO_PB Node__MetricsList *list = pb_new(&node__metrics_list__descriptor);
  PB_SET(list, now_ms, controller_now_ms(sync->ctx));
  list->segments = xcalloc(HISTORY_SLOTS, sizeof(Node__MetricsSegmentId *));

  for (int slot = 0; slot < HISTORY_SLOTS; slot++) {
    if (!h->slots[slot].used)
      continue;

    Node__MetricsSegmentId *id = pb_new(&node__metrics_segment_id__descriptor);
    PB_SET(id, tier, history_slot_tier(slot));
    PB_SET(id, number, h->slots[slot].number);
    PB_SET(id, checksum, history_checksum(h, slot));
    list->segments[list->n_segments++] = id;
  }

  Node__Reply reply = NODE__REPLY__INIT;
  reply.body_case = NODE__REPLY__BODY_METRICS_LIST;
  reply.metrics_list = list;
  bus_reply(call, &reply.base);
}

static void respond_with_segment(const struct history_sync *sync, const Node__MetricsSegmentId *id, struct bus_call *call) {
  int slot = history_find_slot(sync->history, id->tier, id->number);
  if (slot < 0) {
    struct err err;
    err_set(&err, ERR_NOT_FOUND, "the segment has expired");
    bus_fail(call, &err);
    return;
  }

  AUTO_PB Node__MetricsSegment *segment = history_export(sync->history, slot, sync->ctx->config->cluster_id);
  Node__Reply reply = NODE__REPLY__INIT;
  reply.body_case = NODE__REPLY__BODY_METRICS_SEGMENT;
  reply.metrics_segment = segment;
  bus_reply(call, &reply.base);
}

bool history_sync_respond(struct history_sync *sync, const Node__Call *request, struct bus_call *call) {
  switch (request->body_case) {
  case NODE__CALL__BODY_LIST_METRICS:
    respond_with_list(sync, call);
    return true;
  case NODE__CALL__BODY_READ_METRICS:
    respond_with_segment(sync, request->read_metrics, call);
    return true;
  default:
    return false;
  }
}

struct history_sync *history_sync_new(const struct controller_context *ctx, struct history *history) {
  struct history_sync *sync = xcalloc(1, sizeof *sync);
  *sync = (struct history_sync){
      .ctx = ctx, .history = history, .next_visit = {.cb = visit_next, .arg = sync}, .connect_deadline = {.cb = on_connect_deadline, .arg = sync}};
  return sync;
}

void history_sync_free(struct history_sync *sync) {
  disconnect(sync);
  loop_timer_cancel(sync->ctx->loop, &sync->next_visit);
  api_smap_clear(&sync->failing, NULL);
  free(sync);
}
