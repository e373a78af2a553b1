#include "orca-apiserver/controllers/triggers/triggers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/http/http.h"
#include "common/log.h"
#include "common/spec/rules/spec_wasm.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/trigger_rules.h"

#define EVERY NS_PER_SEC
#define DELIVERIES_MAX 32u      /* at the same time */
#define MARGIN (5 * NS_PER_SEC) /* beyond the call's own timeout */
#define RESULT_TIMEOUT (5 * NS_PER_SEC)
#define ANSWER_MAX ((size_t)65 << 20)

struct delivery {
  struct triggers *t;
  char key[KEY_MAX];
  struct http_request *request;
  struct trigger_counts *counts; /* of the service */
  int64_t started;
  bool storing; /* its result */
  struct delivery *next;
};

struct triggers {
  struct controller controller; /* stores the messages of schedules and events */
  const struct controller_context *ctx;
  struct http_client *http;
  struct delivery *deliveries;
  struct api_smap counts; /* PROJECT/SERVICE → struct trigger_counts */
  unsigned count;
  uint32_t seq, turn;
  uint64_t seen;        /* the cache's revision when schedules and events were looked at last */
  int64_t next_ms;      /* when a schedule ticks next */
  uint64_t events_from; /* events up to this revision need no second look */
};

static struct trigger_counts *counts_of(struct triggers *t, const char *project, const char *service) {
  char id[140];
  snprintf(id, sizeof id, "%.64s/%.64s", project, service);
  return api_smap_record(&t->counts, id, sizeof(struct trigger_counts));
}

const struct trigger_counts *triggers_counts(const struct controller_set *set, const char *project, const char *service) {
  const struct triggers *t = controllers_find(set, &triggers_controller);
  char id[140];
  snprintf(id, sizeof id, "%.64s/%.64s", project, service);
  return t ? api_smap_get(&t->counts, id) : NULL;
}

static void delivery_free(struct delivery *d) {
  struct delivery **at = &d->t->deliveries;
  while (*at != d)
    at = &(*at)->next;
  *at = d->next;
  d->t->count--;
  free(d);
}

/* The cache has the result: before that, the message would look as if it were still to be delivered. */
static void on_result_seen(void *arg) {
  struct delivery *d = arg;
  controller_run_in(&d->t->controller, 0);
  delivery_free(d);
}

static void on_result_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct delivery *d = arg;
  (void)succeeded; /* else somebody has deleted the message meanwhile */
  if (err)
    log_warn("failed to store a delivery result: the message may be delivered again", "key", d->key, "error", err->msg);
  if (err || d->t->controller.stopped)
    on_result_seen(d);
  else
    d->t->ctx->store->wait_for_revision(d->t->ctx->host, revision, RESULT_TIMEOUT, on_result_seen, d);
}

static void store_result(struct delivery *d, const char *error) {
  const struct api_object *object = api_cache_object(d->t->ctx->cache, API_QUEUES, d->key);
  struct storec_txn *txn = object ? storec_txn_new() : NULL;
  char text[400];
  if (!txn) {
    delivery_free(d);
    return;
  }
  Model__QueueMessage message = *(const Model__QueueMessage *)(const void *)object->msg;
  storec_if_mod_revision(txn, d->key, object->mod);
  if (*error) {
    api_message_copy(text, sizeof text, error);
    message.error = text;
    queue_failed(&message, controller_now_ms(d->t->ctx));
    storec_put_message(txn, d->key, &message.base, 0);
    if (PB_GET(&message, dead, 0))
      writer_service_event(d->t->ctx->writer, txn, NULL, "queue.dead_letter", message.project, *message.queue == '.' ? message.queue + 1 : "",
                           "%s failed %u times: %.200s", PB_STR(message.trigger), QUEUE_ATTEMPTS, text);
  } else {
    storec_delete(txn, d->key);
  }
  d->storing = true;
  d->t->ctx->store->commit(d->t->ctx->host, txn, on_result_stored, d);
}

static void on_answer(void *arg, const struct http_answer *answer, const struct err *err) {
  struct delivery *d = arg;
  d->request = NULL;
  d->counts->delivered++;
  d->counts->failed += err || answer->status != 200;
  d->counts->us += (uint64_t)(loop_now(d->t->ctx->loop) - d->started) / 1000;
  store_result(d, err ? err->msg : answer->status == 200 ? "" : answer->len ? (const char *)answer->body : "the instance rejected the message");
}

/* False: no instance can take it now. */
static bool deliver(struct triggers *t, const char *key, const Model__QueueMessage *m) {
  const Model__Service *service = trigger_consumer(t->ctx->cache, PB_STR(m->project), PB_STR(m->queue));
  uint64_t timeout_ms;
  const Model__InstanceStatus *status = service ? trigger_instance(t->ctx->cache, service, t->turn++, &timeout_ms) : NULL;
  struct delivery *d = status ? xcalloc(1, sizeof *d) : NULL;
  struct err err;
  char url[128], trigger[400], id[80], attempt[48];
  if (!d)
    return false;
  *d = (struct delivery){
      .t = t, .next = t->deliveries, .counts = counts_of(t, PB_STR(service->project), PB_STR(service->name)), .started = loop_now(t->ctx->loop)};
  snprintf(d->key, sizeof d->key, "%s", key);
  snprintf(url, sizeof url, strchr(status->address, ':') ? "http://[%s]:%u/" : "http://%s:%u/", status->address, SPEC_WASM_TRIGGER_PORT);
  snprintf(trigger, sizeof trigger, "Orca-Trigger: %.380s", PB_STR(m->trigger));
  snprintf(id, sizeof id, "Orca-Message-Id: %.40s", PB_STR(m->id));
  snprintf(attempt, sizeof attempt, "Orca-Attempt: %" PRIu32, PB_GET(m, attempts, 0) + 1);
  const char *const headers[] = {trigger, id, attempt, NULL};
  t->deliveries = d;
  t->count++;
  d->request = http_start(t->http,
                          &(struct http_options){.method = "POST",
                                                 .url = url,
                                                 .headers = headers,
                                                 .body = m->body.data,
                                                 .body_len = m->body.len,
                                                 .timeout_ns = (int64_t)timeout_ms * NS_PER_MS + MARGIN,
                                                 .max_body = ANSWER_MAX,
                                                 .done = on_answer,
                                                 .arg = d},
                          &err);
  if (d->request)
    return true;
  log_warn("failed to deliver a message", "key", key, "error", err.msg);
  delivery_free(d);
  return false;
}

static bool is_under_way(const struct triggers *t, const char *key) {
  for (const struct delivery *d = t->deliveries; d; d = d->next)
    if (strcmp(d->key, key) == 0)
      return true;
  return false;
}

static bool same_queue(const Model__QueueMessage *a, const Model__QueueMessage *b) {
  return strcmp(PB_STR(a->queue), PB_STR(b->queue)) == 0 && strcmp(PB_STR(a->project), PB_STR(b->project)) == 0;
}

static void deliver_due(struct triggers *t) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(t->ctx->cache, API_QUEUES, &count);
  int64_t now = controller_now_ms(t->ctx);
  for (size_t i = 0; i < count && t->count < DELIVERIES_MAX; i++) {
    const Model__QueueMessage *m = API_MSG(&all[i], Model__QueueMessage);
    if (!PB_GET(m, dead, 0) && PB_GET(m, next_try_ms, 0) <= now && !is_under_way(t, all[i].key) && !deliver(t, all[i].key, m))
      while (i + 1 < count && same_queue(API_MSG(&all[i + 1], Model__QueueMessage), m))
        i++; /* nobody takes the others either */
  }
}

/* ---- schedules and events ---- */

static void on_made(void *arg, bool succeeded, const struct err *err) {
  struct triggers *t = arg;
  if (!succeeded || err)
    t->seen = 0; /* once more */
  else
    t->events_from = t->seen;
  controller_run_in(&t->controller, 0);
}

static void make_messages(struct triggers *t) {
  int64_t now = controller_now_ms(t->ctx);
  if (t->controller.storing || (t->seen == t->ctx->cache->revision && now < t->next_ms))
    return;
  struct storec_txn *txn = storec_txn_new();
  t->seen = t->ctx->cache->revision;
  if (trigger_make_messages(t->ctx->cache, now, t->events_from, &t->seq, txn, &t->next_ms)) {
    controller_commit(&t->controller, txn);
  } else {
    t->events_from = t->seen;
    storec_txn_free(txn);
  }
}

static void on_timer(void *arg) {
  struct triggers *t = arg;
  controller_run_in(&t->controller, EVERY);
  if (!t->ctx->store->is_connected(t->ctx->host) || !t->ctx->nodes->can_connect(t->ctx->host) || !controller_leads(t->ctx))
    return;
  make_messages(t);
  deliver_due(t);
}

void triggers_wake(const struct controller_set *set) {
  struct triggers *t = controllers_find(set, &triggers_controller);
  if (t)
    controller_run_in(&t->controller, 0);
}

static void stop(void *arg) {
  struct triggers *t = arg;
  http_client_free(t->http);
  for (struct delivery *d = t->deliveries, *next; d; d = next) {
    next = d->next;
    if (!d->storing)
      delivery_free(d);
  }
  api_smap_clear(&t->counts, free);
}

static void start(void *arg) {
  struct triggers *t = arg;
  t->ctx = t->controller.ctx;
  t->http = http_client_new(t->ctx->loop);
  controller_run_in(&t->controller, EVERY);
}

const struct controller_ops triggers_controller = {
    .size = sizeof(struct triggers),
    .start = start,
    .run = on_timer,
    .stored = on_made,
    .stop = stop,
};
