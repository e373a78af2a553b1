#include "orca-apiserver/state/trigger_rules.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cron/cron.h"
#include "common/spec/rules/spec_wasm.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"

#define CRON "cron:"
#define EVENT "event:"
#define FIRST_RETRY_MS INT64_C(1000)
#define RETRY_MAX_MS INT64_C(300000)

/* What follows the prefix; NULL: the trigger is another one. */
static const char *after(const char *trigger, const char *prefix) {
  size_t len = strlen(prefix);
  return strncmp(trigger, prefix, len) == 0 ? trigger + len : NULL;
}

/* The wanted spec of a service, if it is a WebAssembly one that is not stopped; else NULL. */
static const Model__ServiceSpec *trigger_spec(const struct api_cache *cache, const Model__Service *service) {
  const Model__ServiceSpec *spec = PB_GET(service, stopped, 0) ? NULL : api_service_spec(cache, service);
  return spec && spec_is_wasm(spec) ? spec : NULL;
}

const Model__Service *trigger_consumer(const struct api_cache *cache, const char *project, const char *queue) {
  char prefix[KEY_MAX];
  size_t count;
  if (*queue == '.')
    return api_cache_service(cache, project, queue + 1, NULL);
  key_service(prefix, KEY_SERVICES, project, "");
  const struct api_smap_entry *list = api_smap_prefix(&cache->tables[API_SERVICES], prefix, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Service *service = API_MSG(&list[i], Model__Service);
    const Model__ServiceSpec *spec = trigger_spec(cache, service);
    for (size_t n = 0; spec && n < spec->n_triggers; n++) {
      const char *name = after(spec->triggers[n], QUEUE_TRIGGER);
      if (name && strcmp(name, queue) == 0)
        return service;
    }
  }
  return NULL;
}

/* ---- messages ---- */

int queue_put(const struct api_cache *cache, const Model__QueueMessage *message, int64_t now_ms, uint32_t seq, struct storec_txn *txn,
              struct err *err) {
  char prefix[KEY_MAX], key[KEY_MAX];
  size_t count, all_count, size = message->body.len;
  const struct api_smap_entry *all = api_cache_all(cache, API_QUEUES, &all_count);
  snprintf(prefix, sizeof prefix, KEY_QUEUES "%.64s/%.80s/", message->project, message->queue);
  api_smap_prefix(&cache->tables[API_QUEUES], prefix, &count);
  for (size_t i = 0; i < all_count; i++)
    size += ((const struct api_object *)all[i].value)->size;
  if (count >= QUEUE_MESSAGES_MAX)
    return err_set(err, ERR_TOO_LARGE, "queue %s is full (%u messages)", message->queue, QUEUE_MESSAGES_MAX);
  if (size > QUEUES_SIZE_MAX)
    return err_set(err, ERR_TOO_LARGE, "the queues have reached their total size limit of %zu MiB", QUEUES_SIZE_MAX >> 20);
  Model__QueueMessage one = *message;
  key_event(key, prefix, now_ms, seq);
  one.id = key + strlen(prefix);
  PB_SET(&one, created_ms, now_ms);
  api_put_at(txn, key, 0, &one.base);
  return 0;
}

void queue_failed(Model__QueueMessage *message, int64_t now_ms) {
  uint32_t failures = PB_GET(message, attempts, 0);
  int64_t wait = FIRST_RETRY_MS << (failures < 9 ? failures : 9);
  PB_SET(message, attempts, failures + 1);
  if (message->attempts >= QUEUE_ATTEMPTS)
    PB_SET(message, dead, 1);
  else
    PB_SET(message, next_try_ms, now_ms + (wait < RETRY_MAX_MS ? wait : RETRY_MAX_MS));
}

/* ---- schedules and events ---- */

struct round {
  const struct api_cache *cache;
  const Model__TriggerState *state; /* NULL: nothing has become a message yet */
  int64_t now_ms, next_ms;
  uint64_t events_from;
  uint32_t *seq;
  struct storec_txn *txn;
  size_t made;
};

static void make(struct round *r, const Model__Service *service, const char *trigger, const char *body, size_t len) {
  char queue[QUEUE_NAME_MAX];
  struct err err;
  Model__QueueMessage message = MODEL__QUEUE_MESSAGE__INIT;
  snprintf(queue, sizeof queue, ".%.70s", service->name);
  message.project = service->project;
  message.queue = queue;
  message.trigger = PB_BORROW(trigger);
  message.has_body = 1;
  message.body = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)body, .len = len};
  if (queue_put(r->cache, &message, r->now_ms, ++*r->seq, r->txn, &err) == 0) /* a full queue is one that nobody takes from: its service is down */
    r->made++;
}

/* Of ticks that were missed, one becomes a message. */
static void schedule(struct round *r, const Model__Service *service, const char *trigger, const char *text, int64_t since_ms) {
  struct cron cron;
  struct err err;
  int64_t at, handled = r->state ? PB_GET(r->state, ticked_ms, 0) : 0, from = since_ms > handled ? since_ms : handled;
  if (cron_parse(text, &cron, &err) < 0 || !cron_next(&cron, from / 1000, NULL, NULL, &at))
    return;
  if (at * 1000 <= r->now_ms) {
    make(r, service, trigger, "", 0);
    if (!cron_next(&cron, r->now_ms / 1000, NULL, NULL, &at))
      return;
  }
  if (at * 1000 < r->next_ms)
    r->next_ms = at * 1000;
}

static void event_json(const Model__Event *event, struct buf *to) {
  struct api_json json = {.out = to};
  api_json_object(&json, NULL);
  api_json_time(&json, "time", PB_GET(event, ms, 0));
  api_json_str(&json, "kind", PB_STR(event->kind));
  api_json_str(&json, "project", PB_STR(event->project));
  api_json_str(&json, "service", PB_STR(event->service));
  api_json_u64(&json, "instance", PB_GET(event, instance, 0));
  api_json_str(&json, "node", PB_STR(event->node));
  api_json_str(&json, "severity", PB_STR(event->severity));
  api_json_str(&json, "message", PB_STR(event->message));
  api_json_object_end(&json);
}

/* "rollout" is every kind that begins with "rollout." */
static bool is_kind(const char *kind, const char *wanted) {
  size_t len = strlen(wanted);
  return strncmp(kind, wanted, len) == 0 && (!kind[len] || kind[len] == '.');
}

/* A service gets the events of its own project. */
static void events(struct round *r, const Model__Service *service, const char *trigger, const char *kind, uint64_t since, enum api_kind history) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(r->cache, history, &count);
  uint64_t handled = r->state ? PB_GET(r->state, event_revision, 0) : 0, from = since > handled ? since : handled;
  from = r->events_from > from ? r->events_from : from;

  /* Keys are sorted by the reporting node's time, so a new event need not be the last. */
  for (size_t i = 0; i < count; i++) {
    const struct api_object *object = all[i].value;
    if (object->mod <= from || object->mod > r->cache->revision)
      continue;

    struct err err;
    struct buf body = BUF_INIT(QUEUE_BODY_MAX);
    Model__Event *event = (Model__Event *)pb_unpack(&model__event__descriptor, object->bytes, object->len, &err);
    if (event && strcmp(PB_STR(event->project), service->project) == 0 && is_kind(PB_STR(event->kind), kind)) {
      event_json(event, &body);
      if (!buf_failed(&body))
        make(r, service, trigger, (const char *)body.data, body.len);
    }
    pb_free(event);
    buf_free(&body);
  }
}

size_t trigger_make_messages(const struct api_cache *cache, int64_t now_ms, uint64_t events_from, uint32_t *seq, struct storec_txn *txn,
                             int64_t *next_ms) {
  uint64_t mod;
  const Model__TriggerState *old = api_record_at(cache, API_TRIGGERS, KEY_TRIGGERS, &mod);
  struct round r = {.cache = cache, .state = old, .now_ms = now_ms, .next_ms = INT64_MAX, .events_from = events_from, .seq = seq, .txn = txn};
  struct api_records all = api_records(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = trigger_spec(cache, service);
    char key[KEY_MAX];
    if (!spec || !spec->n_triggers)
      continue;
    key_numbered(key, KEY_REVISIONS, service->project, service->name, service->revision);
    const struct api_object *revision = api_cache_object(cache, API_REVISIONS, key);
    int64_t created_ms = PB_GET((const Model__Revision *)(const void *)revision->msg, created_ms, 0);
    for (size_t n = 0; n < spec->n_triggers; n++) {
      const char *text = after(spec->triggers[n], CRON), *kind = after(spec->triggers[n], EVENT);
      if (text)
        schedule(&r, service, spec->triggers[n], text, created_ms);
      if (kind) {
        events(&r, service, spec->triggers[n], kind, revision->mod, API_HISTORY_APISERVER);
        events(&r, service, spec->triggers[n], kind, revision->mod, API_HISTORY_SCHEDULER);
      }
    }
  }
  *next_ms = r.next_ms;
  if (r.made) {
    Model__TriggerState state = MODEL__TRIGGER_STATE__INIT;
    PB_SET(&state, ticked_ms, now_ms);
    PB_SET(&state, event_revision, cache->revision);
    api_put_at(txn, KEY_TRIGGERS, mod, &state.base); /* another master may believe that it leads */
  }
  return r.made;
}

const Model__InstanceStatus *trigger_instance(const struct api_cache *cache, const Model__Service *service, uint32_t nth, uint64_t *timeout_ms) {
  size_t count, ready = 0;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_INSTANCES, service->project, service->name, &count);
  for (int counted = 0; counted < 2; counted++) {
    size_t at = 0, wanted = ready ? nth % ready : 0;
    for (size_t i = 0; i < count; i++) {
      const Model__Instance *instance = API_MSG(&list[i], Model__Instance);
      const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
      if (instance->job || instance->desired != MODEL__DESIRED__DESIRED_RUN || !status || !status->ready || !*PB_STR(status->address))
        continue;
      if (counted && at++ == wanted) {
        const Model__Revision *revision = api_cache_revision(cache, service->project, service->name, instance->revision);
        const Model__WasmRules *rules = revision && revision->spec ? revision->spec->wasm : NULL;
        *timeout_ms = rules ? PB_GET(rules, timeout_ms, SPEC_WASM_TIMEOUT_MS) : SPEC_WASM_TIMEOUT_MS;
        return status;
      }
      ready += !counted;
    }
  }
  return NULL;
}
