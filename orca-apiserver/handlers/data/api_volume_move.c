/* The events of a move: `step`, then `done` or `failed`. They follow the records, so the master that answers need not be the one that copies. */
#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/handlers/data/api_volumes.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

#define CANCEL_TRIES 5
#define PING (200 * NS_PER_MS) /* only a write shows that the client has disconnected */

static const char *const steps[] = {"preparing", "measuring", "copying while the services run", "stopping the services", "copying the rest"};
#define STEPS (sizeof steps / sizeof *steps)

struct follower {
  struct api *api;
  char project[64], operation[128], from[64];
  struct api_smap volumes; /* names */
  size_t told;             /* steps */
  unsigned tries;
  struct loop_timer ping;
  bool ping_due;
  struct api_request *request; /* borrowed while the timer is set */
};

static size_t steps_begun(const Model__VolumeOperation *op) {
  if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_FILL)
    return !op->runner ? 1 : !op->has_bytes ? 2 : 3;
  return op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_STOP ? STEPS - 1 : STEPS;
}

static void write_end(const struct follower *f, const Model__VolumeOperation *op, struct buf *out) {
  const char *error = op ? PB_STR(op->error) : "the result is no longer available: run `orcactl volume inspect` to see where the volume is";
  struct api_json json = api_event_begin(out, *error ? "failed" : "done");
  if (*error) {
    api_json_str(&json, "error", error);
  } else {
    api_json_array(&json, "volumes");
    for (size_t i = 0; i < f->volumes.count; i++)
      api_json_str(&json, NULL, f->volumes.list[i].key);
    api_json_array_end(&json);
    api_json_str(&json, "from", f->from);
    api_json_str(&json, "to", PB_STR(op->node));
    api_json_u64(&json, "bytes", op->bytes);
    api_json_u64(&json, "stopped_ms", op->ended_ms > op->stopped_ms ? (uint64_t)(op->ended_ms - op->stopped_ms) : 0);
  }
  api_event_end(&json);
}

static enum api_piece fill_events(void *arg, struct buf *out) {
  struct follower *f = arg;
  struct volume_group group;
  bool runs = volume_group_find(&f->api->cache, f->project, f->operation, &group);
  const Model__VolumeOperation *op = runs ? group.operation : volume_operation_result(&f->api->cache, f->project, f->operation);
  if (op && f->told < steps_begun(op)) {
    struct api_json json = api_event_begin(out, "step");
    api_json_str(&json, "step", steps[f->told++]);
    api_event_end(&json);
    return API_PIECE_SOME;
  }
  if (runs && f->ping_due) {
    f->ping_due = false;
    buf_add_str(out, ":\n\n");
    return API_PIECE_SOME;
  }
  if (runs)
    return API_PIECE_NONE;
  write_end(f, op, out);
  return API_PIECE_LAST;
}

static void on_ping(void *arg) {
  struct follower *f = arg;
  f->ping_due = true;
  loop_timer_in(f->api->loop, &f->ping, PING);
  api_stream_wake(f->request);
}

static void on_request_over(void *arg);

static void on_cancel_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct follower *f = arg;
  if (err)
    log_warn("continuing a volume move after the client disconnected", "operation", f->operation, "error", err->msg);
  f->tries = err || succeeded ? CANCEL_TRIES : f->tries + 1;
  api_wait_for_revision(f->api, err ? 0 : revision, NS_PER_SEC, on_request_over, f);
}

/* A client that disconnects cancels the move, until the services are stopped for it. */
static void on_request_over(void *arg) {
  struct follower *f = arg;
  struct volume_group group;
  loop_timer_cancel(f->api->loop, &f->ping);
  if (f->tries < CANCEL_TRIES && f->api->store_connected && volume_group_find(&f->api->cache, f->project, f->operation, &group) &&
      group.operation->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_FILL) {
    struct storec_txn *txn = storec_txn_new();
    struct volume_edit edit = volume_edit_begin(&f->api->writer, txn, "apiserver");
    volume_operation_fail(&edit, &group, "the client disconnected");
    volume_edit_end(&edit);
    api_commit(f->api, txn, on_cancel_stored, f);
    return;
  }
  api_smap_clear(&f->volumes, NULL);
  free(f);
}

void api_follow_move(struct api_request *r, const char *project, const char *operation) {
  static const struct api_stream_ops ops = {.fill = fill_events, .free = on_request_over};
  struct volume_group group;
  struct follower *f = xcalloc(1, sizeof *f);
  *f = (struct follower){.api = r->api, .request = r, .ping = {.cb = on_ping, .arg = f}};
  loop_timer_in(r->api->loop, &f->ping, PING);
  snprintf(f->project, sizeof f->project, "%s", project);
  snprintf(f->operation, sizeof f->operation, "%s", operation);
  if (volume_group_find(&r->api->cache, project, operation, &group))
    snprintf(f->from, sizeof f->from, "%s", volume_home(group.records[0]));
  for (size_t i = 0; i < group.count; i++)
    api_smap_slot(&f->volumes, group.records[i]->name);
  api_reply_stream(r, &ops, f);
}
