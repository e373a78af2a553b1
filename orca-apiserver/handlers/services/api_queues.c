/* GET /queues; push a message, list those of a queue, delete them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/triggers/triggers.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/trigger_rules.h"

#define REMOVED_AT_ONCE 500u

/* ---- which queue ---- */

/* The project of the queue {name}: ?project=, or the only one that the token sees with a service that takes from it. */
static int find_project(const struct api_request *r, char project[64], struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  const char *asked = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_SERVICES);
  project[0] = 0;
  if (!spec_name_valid(r->param))
    return err_set(err, ERR_INVALID, "a queue name must contain only lowercase letters, digits and hyphens");
  for (const Model__Service *service; (service = api_next(&all));) {
    const char *one = PB_STR(service->project);
    if ((asked && strcmp(asked, one) != 0) || strcmp(project, one) == 0 || !api_auth_sees(cache, &r->who, one) ||
        !trigger_consumer(cache, one, r->param))
      continue;
    if (*project)
      return err_set(err, ERR_CONFLICT, "%s and %s both have a queue named %s: use PROJECT/%s (API: ?project=)", project, one, r->param, r->param);
    snprintf(project, 64, "%s", one);
  }
  return *project ? 0 : err_set(err, ERR_NOT_FOUND, "queue not found: no service has the trigger \"queue:%s\"", r->param);
}

static void queue_prefix(char out[KEY_MAX], const char *project, const char *queue) {
  snprintf(out, KEY_MAX, KEY_QUEUES "%.64s/%.80s/", project, queue);
}

/* ---- reading ---- */

static void message_json(const Model__QueueMessage *m, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_str(json, "id", PB_STR(m->id));
  api_json_str(json, "project", PB_STR(m->project));
  api_json_str(json, "queue", PB_STR(m->queue));
  api_json_str(json, "trigger", PB_STR(m->trigger));
  api_json_u64(json, "size", m->body.len);
  api_json_time(json, "created", PB_GET(m, created_ms, 0));
  api_json_u64(json, "attempts", PB_GET(m, attempts, 0));
  api_json_time(json, "next_try", PB_GET(m, dead, 0) ? 0 : PB_GET(m, next_try_ms, 0));
  api_json_str(json, "error", PB_STR(m->error));
  api_json_bool(json, "dead", PB_GET(m, dead, 0));
  api_json_object_end(json);
}

/* All queues that the token sees, also those of schedules and events, which are named ".SERVICE". */
void api_get_queues(struct api_request *r) {
  const char *project = api_request_query(r, "project"), *queue = api_request_query(r, "queue");
  struct api_records all = api_records(&r->api->cache, API_QUEUES);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "messages");
  for (const Model__QueueMessage *m; (m = api_next(&all));)
    if ((!project || strcmp(project, PB_STR(m->project)) == 0) && (!queue || strcmp(queue, PB_STR(m->queue)) == 0) &&
        api_auth_sees(&r->api->cache, &r->who, PB_STR(m->project)))
      message_json(m, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- pushing ---- */

struct push {
  char project[64], id[64];
  char body[];
};

static int build_push(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct push *p = w->ctx;
  char trigger[QUEUE_NAME_MAX + sizeof QUEUE_TRIGGER], prefix[KEY_MAX], key[KEY_MAX];
  int64_t now = api_now_ms(w->api);
  uint32_t seq = ++w->api->writer.event_seq;
  if (find_project(w->request, p->project, err) < 0)
    return -1;
  Model__QueueMessage m = MODEL__QUEUE_MESSAGE__INIT;
  snprintf(trigger, sizeof trigger, QUEUE_TRIGGER "%.79s", w->request->param);
  m.project = p->project;
  m.queue = w->request->param;
  m.trigger = trigger;
  m.has_body = 1;
  m.body = (ProtobufCBinaryData){.data = (uint8_t *)p->body, .len = strlen(p->body)};
  if (queue_put(&w->api->cache, &m, now, seq, txn, err) < 0)
    return -1;
  queue_prefix(prefix, p->project, m.queue);
  key_event(key, prefix, now, seq);
  snprintf(p->id, sizeof p->id, "%.63s", key + strlen(prefix));
  api_audit_target(w->request, p->project, "queue %s/%s", p->project, m.queue);
  return 0;
}

static void answer_push(struct api_write *w) {
  const struct push *p = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_str(&json, "project", p->project);
  api_json_str(&json, "queue", w->request->param);
  api_json_str(&json, "id", p->id);
  api_reply_end(w->request);
  triggers_wake(&w->api->controllers);
}

void api_post_queue(struct api_request *r) {
  const char *body = json_string_value(json_object_get(r->json, "body"));
  if (!body || json_object_size(r->json) != 1) {
    api_fail_with(r, ERR_INVALID, "body: must be a string containing the message; no other keys are allowed");
    return;
  }
  if (strlen(body) > QUEUE_BODY_MAX) {
    api_fail_with(r, ERR_TOO_LARGE, "the message exceeds the limit of %zu KiB", QUEUE_BODY_MAX >> 10);
    return;
  }
  struct push *p = xcalloc(1, sizeof *p + strlen(body) + 1);
  memcpy(p->body, body, strlen(body) + 1);
  api_write_start(r, build_push, answer_push, p, free);
}

/* ---- deleting ---- */

struct removal {
  unsigned count;
};

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct removal *removal = w->ctx;
  const char *id = api_request_query(w->request, "id");
  char project[64], prefix[KEY_MAX];
  size_t count, removed = 0;
  if (find_project(w->request, project, err) < 0)
    return -1;
  api_audit_target(w->request, project, "queue %s/%s", project, w->request->param);
  queue_prefix(prefix, project, w->request->param);
  const struct api_smap_entry *list = api_smap_prefix(&w->api->cache.tables[API_QUEUES], prefix, &count);
  for (size_t i = 0; i < count && removed < REMOVED_AT_ONCE; i++) {
    if (id && strcmp(id, PB_STR(API_MSG(&list[i], Model__QueueMessage)->id)) != 0)
      continue;
    storec_delete(txn, list[i].key);
    removed++;
  }
  if (id && !removed)
    return err_set(err, ERR_NOT_FOUND, "message not found: %.80s", id);
  removal->count += (unsigned)removed;
  return !removed ? 1 : removed == REMOVED_AT_ONCE ? 2 : 0;
}

static void answer_removal(struct api_write *w) {
  const struct removal *removal = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_u64(&json, "removed", removal->count);
  api_reply_end(w->request);
}

void api_delete_queue(struct api_request *r) {
  api_write_start(r, build_removal, answer_removal, xcalloc(1, sizeof(struct removal)), free);
}
