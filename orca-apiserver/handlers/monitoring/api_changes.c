/* GET /changes: what has changed in the cluster, from revisions and events, oldest first. The same error many times is one entry. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

#define DAY_MS INT64_C(86400000)
#define CHANGES_MAX 1000u
#define DIFF_MAX ((size_t)64 << 10)

struct change {
  int64_t ms, last_ms;
  const char *what; /* static */
  uint32_t count;
  char service[130], text[400], by[80];
  char *diff; /* owned; NULL: none */
};

struct search {
  struct api_request *request;
  const struct api_cache *cache;
  const char *project; /* NULL: all */
  int64_t from_ms;
  struct change *list;
  size_t count;
  bool cut;
};

/* Kinds of events by their beginning, the first that fits. Others tell only of the way to a change. */
static const struct {
  const char *kind, *what;               /* NULL: left out */
} kinds[] = {{"service.deployed", NULL}, /* its revision is listed */
             {"service.", "spec"},
             {"job.removed", "spec"},
             {"job.suspended", "spec"},
             {"job.resumed", "spec"},
             {"cluster.", "settings"},
             {"secret.", "settings"},
             {"token.", "settings"},
             {"registry.", "settings"},
             {"webhook.", "settings"},
             {"certificate.", "certificate"},
             {"build.failed", "error"},
             {"command.failed", "error"},
             {"rollout.completed", "rollout"},
             {"rollout.rolled_back", "rollout"},
             {"instance.started", "placement"},
             {"instance.moving", "placement"},
             {"instance.replaced", "placement"},
             {"volume.moved", "placement"},
             {"master.", "node"},
             {"node.", "node"}};

static const char *category(const Model__Event *e) {
  const char *severity = PB_STR(e->severity);
  if (strcmp(severity, "error") == 0 || strcmp(severity, "warn") == 0)
    return "error";
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
    if (strncmp(PB_STR(e->kind), kinds[i].kind, strlen(kinds[i].kind)) == 0)
      return kinds[i].what;
  return NULL;
}

/* Returns a new entry; NULL: there are too many. */
static struct change *add(struct search *s, int64_t ms, const char *what, const char *project, const char *service, const char *by) {
  if (s->count == CHANGES_MAX) {
    s->cut = true;
    return NULL;
  }
  struct change *c = &s->list[s->count++];
  *c = (struct change){.ms = ms, .last_ms = ms, .what = what, .count = 1};
  snprintf(c->service, sizeof c->service, "%.64s%s%.64s", project, *project && *service ? "/" : "", service);
  api_text_copy(c->by, sizeof c->by, by);
  return c;
}

static bool is_visible(const struct search *s, const char *project) {
  if (s->project && strcmp(s->project, project) != 0)
    return false;
  return *project ? api_auth_sees(s->cache, &s->request->who, project) : !api_auth_is_limited(s->cache, &s->request->who);
}

/* ---- events ---- */

static void fold_last(struct search *s) {
  struct change *new = &s->list[s->count - 1];
  for (size_t i = s->count - 1; i-- > 0;) {
    struct change *old = &s->list[i];
    if (old->what != new->what || strcmp(old->service, new->service) != 0 || strcmp(old->text, new->text) != 0)
      continue;
    old->last_ms = new->ms > old->last_ms ? new->ms : old->last_ms;
    old->count++;
    s->count--;
    return;
  }
}

static void add_event(struct search *s, const Model__Event *e) {
  const char *what = e->ms >= s->from_ms && is_visible(s, PB_STR(e->project)) ? category(e) : NULL;
  struct change *c = what ? add(s, e->ms, what, PB_STR(e->project), PB_STR(e->service), PB_STR(e->actor)) : NULL;
  if (!c)
    return;
  char text[400];
  if (strcmp(PB_STR(e->kind), "instance.started") == 0)
    snprintf(text, sizeof text, "instance %" PRIu64 " started on %.64s", e->instance, PB_STR(e->node));
  else
    text_format_elided(text, sizeof text, "%.64s%s%s", *c->service ? "" : PB_STR(e->node), *c->service || !*PB_STR(e->node) ? "" : ": ",
                       *PB_STR(e->message) ? e->message : PB_STR(e->kind));
  api_message_copy(c->text, sizeof c->text, text);
  if (strcmp(what, "error") == 0)
    fold_last(s);
}

static void add_events(struct search *s, enum api_kind kind) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(s->cache, kind, &count);
  for (size_t i = 0; i < count; i++) {
    const struct api_object *object = all[i].value;
    Model__Event *e = (Model__Event *)(void *)pb_unpack(&model__event__descriptor, object->bytes, object->len, NULL);
    if (!e)
      continue;
    add_event(s, e);
    pb_free(e);
  }
}

/* ---- revisions ---- */

static char *diff_of(const Model__Revision *before, const Model__Revision *now) {
  struct buf diff = BUF_INIT(DIFF_MAX);
  if (before && before->spec && now->spec && spec_diff(before->spec, now->spec, &diff) == 0 && diff.len)
    return (char *)buf_take(&diff, &(size_t){0});
  buf_free(&diff);
  return NULL;
}

static void add_revisions(struct search *s) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(s->cache, API_REVISIONS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Revision *now = API_MSG(&all[i], Model__Revision), *before = i ? API_MSG(&all[i - 1], Model__Revision) : NULL;
    const char *project = PB_STR(now->project), *name = PB_STR(now->name);
    if (before && (strcmp(PB_STR(before->project), project) != 0 || strcmp(PB_STR(before->name), name) != 0))
      before = NULL;
    if (!is_visible(s, project))
      continue;
    struct change *c = now->created_ms >= s->from_ms ? add(s, now->created_ms, "spec", project, name, PB_STR(now->created_by)) : NULL;
    if (c) {
      snprintf(c->text, sizeof c->text, "%s %" PRIu64 "%s", before ? "revision" : "first revision,", now->number,
               now->image_rebuilt ? ": its image was rebuilt"
               : now->force_pull  ? ": its image was pulled again"
                                  : "");
      c->diff = diff_of(before, now);
    }
    const Model__RevisionStatus *status = api_cache_revision_status(s->cache, project, name, now->number),
                                *old = before ? api_cache_revision_status(s->cache, project, name, before->number) : NULL;
    if (!status || status->resolved_ms < s->from_ms || (old && strcmp(PB_STR(old->image), PB_STR(status->image)) == 0))
      continue;
    if ((c = add(s, status->resolved_ms, "image", project, name, PB_STR(status->node))))
      snprintf(c->text, sizeof c->text, "revision %" PRIu64 " runs %.300s", now->number, PB_STR(status->image));
  }
}

/* ---- the answer ---- */

static int by_time(const void *a, const void *b) {
  const struct change *x = a, *y = b;
  return x->ms == y->ms ? 0 : x->ms < y->ms ? -1 : 1;
}

static void change_json(const struct change *c, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_time(json, "time", c->ms);
  api_json_str(json, "what", c->what);
  api_json_str(json, "service", c->service);
  api_json_str(json, "text", c->text);
  api_json_str(json, "by", c->by);
  api_json_u64(json, "count", c->count);
  api_json_time(json, "last_time", c->last_ms);
  api_json_str(json, "diff", c->diff ? c->diff : "");
  api_json_object_end(json);
}

void api_get_changes(struct api_request *r) {
  uint64_t after;
  struct err err;
  struct search s = {.request = r, .cache = &r->api->cache, .project = api_request_query(r, "project")};
  if (api_parse_since(r, &after, &s.from_ms, &err) < 0 ||
      (after && err_set(&err, ERR_INVALID, "since: must be a duration such as 2h, or a timestamp") < 0)) {
    api_fail(r, &err);
    return;
  }
  if (!s.from_ms)
    s.from_ms = api_now_ms(r->api) - DAY_MS;
  s.list = xcalloc(CHANGES_MAX, sizeof *s.list);
  add_revisions(&s);
  add_events(&s, API_HISTORY_APISERVER);
  add_events(&s, API_HISTORY_SCHEDULER);
  qsort(s.list, s.count, sizeof *s.list, by_time);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "changes");
  for (size_t i = 0; i < s.count; i++) {
    change_json(&s.list[i], &json);
    free(s.list[i].diff);
  }
  api_json_array_end(&json);
  api_json_bool(&json, "cut", s.cut);
  api_reply_end(r);
  free(s.list);
}
