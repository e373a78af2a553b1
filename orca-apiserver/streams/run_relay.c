#include "orca-apiserver/streams/run_relay.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/views/job_view.h"

#define NUMBER_WAIT (3 * NS_PER_SEC)

struct wait {
  struct api *api;
  struct api_request *request; /* for a response with only the number; referenced */
  char project[64], name[64];
  uint64_t asked, number;
  int64_t until;
  bool sent;
  struct buf last; /* last event */
};

static const Model__JobRun *run_of(struct wait *w) {
  const struct api_cache *cache = &w->api->cache;
  const Model__JobRun *run =
      w->number ? api_run_by_number(cache, w->project, w->name, w->number) : api_run_of_request(cache, w->project, w->name, w->asked);
  if (run)
    w->number = run->number;
  return run;
}

/* Whether the run doesn't exist and won't: its record was deleted, or the job was stopped or removed before the scheduler created it. */
static bool is_gone(const struct wait *w) {
  const struct api_cache *cache = &w->api->cache;
  const Model__Job *job = api_cache_job(cache, w->project, w->name, NULL);
  const Model__JobState *state = api_cache_job_state(cache, w->project, w->name);
  return w->number || !job || (state && state->created_ms == job->created_ms && state->handled >= w->asked);
}

static void write_run(const struct wait *w, const Model__JobRun *run, struct api_json *json) {
  api_json_id(json, "job", w->project, w->name);
  if (run) {
    api_run_json(run, true, json);
    return;
  }
  api_json_null(json, "run");
  api_json_str(json, "state", is_gone(w) ? "forgotten" : "pending");
  if (is_gone(w))
    api_json_str(json, "reason", w->number ? "its record was deleted" : "the job was stopped or removed before the run started");
}

static enum api_piece fill_events(void *arg, struct buf *out) {
  struct wait *w = arg;
  const Model__JobRun *run = run_of(w);
  bool gone = !run && is_gone(w);
  bool last = gone || (run && api_run_is_final(&w->api->cache, run));
  if (!run && !gone)
    return API_PIECE_NONE;
  struct buf now = BUF_INIT(65536);
  struct api_json json = {.out = &now};
  api_json_object(&json, NULL);
  write_run(w, run, &json);
  api_json_object_end(&json);
  bool same = w->sent && now.len == w->last.len && memcmp(now.data, w->last.data, now.len) == 0;
  if (last || !same)
    buf_printf(out, "event: %s\ndata: %s\n\n", last ? "done" : "run", buf_str(&now));
  buf_free(&w->last);
  w->last = now;
  w->sent = true;
  return last ? API_PIECE_LAST : same ? API_PIECE_NONE : API_PIECE_SOME;
}

static void wait_free(void *arg) {
  struct wait *w = arg;
  buf_free(&w->last);
  api_request_unref(w->request);
  free(w);
}

static const struct api_stream_ops run_ops = {.fill = fill_events, .free = wait_free};

static void answer_with_number(void *arg) {
  struct wait *w = arg;
  const Model__JobRun *run = run_of(w);
  int64_t left = w->until - loop_now(w->api->loop);
  if (!run && !is_gone(w) && left > 0 && w->api->store_connected && w->request->transport) {
    api_wait_for_revision(w->api, w->api->cache.revision + 1, left, answer_with_number, w);
    return;
  }
  struct api_json json = api_reply_json(w->request, w->request->status);
  write_run(w, run, &json);
  api_reply_end(w->request);
  wait_free(w);
}

void api_answer_run(struct api_request *r, const char *project, const char *name, uint64_t asked, uint64_t number) {
  struct wait *w = xcalloc(1, sizeof *w);
  w->api = r->api;
  w->asked = asked;
  w->number = number;
  w->last = BUF_INIT(65536);
  api_text_copy(w->project, sizeof w->project, project);
  api_text_copy(w->name, sizeof w->name, name);
  if (api_request_flag(r, "wait")) {
    api_reply_stream(r, &run_ops, w);
    return;
  }
  r->status = asked ? 202 : 200;
  w->request = api_request_ref(r);
  w->until = loop_now(r->api->loop) + NUMBER_WAIT;
  answer_with_number(w);
}
