#include "orca-apiserver/controllers/notices/notice_events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/deploy_records.h"

/* Events that are so much older than the last reading are not news: a restore has stored them again, or nobody was to be told. The masters' clocks
 * may differ by less. */
#define OLD_MS INT64_C(600000)

enum told { EACH, REPEATS, BY_CHOICE };

static const struct {
  const char *kind, *id;
  enum told told;
  const char *before, *after; /* the subject */
  const char *of_deploy;      /* the event that a deploy's record has in its place; NULL: none */
} kinds[] = {
    {"job.failed", "job-failed", REPEATS, "job", " failed", NULL},
    {"job.timed_out", "job-failed", REPEATS, "job", " failed", NULL},
    {"build.failed", "build-failed", EACH, "a build of", " failed", NULL},
    {"rehearsal.failed", "rehearsal-failed", EACH, "the new image of", " was not deployed", NULL},
    {"rollout.rolling_back", "rollback", EACH, "", " failed to deploy", "deploy.rolled_back"},
    {"rollout.failed", "rollout-failed", EACH, "the rollout of", " failed", "deploy.failed"},
    {"rollout.completed", "deployed", BY_CHOICE, "", " was deployed", "deploy.succeeded"},
    {"git.failed", "git-failed", EACH, "the deploy from git failed", "", NULL},
    {"git.held", "git-held", EACH, "the deploy from git needs confirmation", "", NULL},
    {"git.fetch_failed", "git-unreachable", REPEATS, "the infra repository can't be fetched", "", NULL},
    {"webhook.failed", "push-failed", EACH, "the deploy", " after a push failed", NULL},
    {"preview.failed", "preview-failed", EACH, "the preview", " failed", NULL},
    {"command.failed", "command-failed", EACH, "a command", " failed", NULL},
};

bool notice_of_event(const struct api_cache *cache, const Model__Event *event, bool successful_deploys, struct notice_news *ret) {
  const char *project = PB_STR(event->project), *name = PB_STR(event->service);
  size_t k = 0;
  char subject[130];
  while (k < sizeof kinds / sizeof *kinds && strcmp(kinds[k].kind, PB_STR(event->kind)) != 0 &&
         !(kinds[k].of_deploy && strcmp(kinds[k].of_deploy, PB_STR(event->kind)) == 0))
    k++;
  if (k == sizeof kinds / sizeof *kinds || (kinds[k].told == BY_CHOICE && !successful_deploys))
    return false;
  *ret = (struct notice_news){.project = project, .kind = kinds[k].kind, .ms = event->ms, .repeats = kinds[k].told == REPEATS};
  const Model__Job *job = *name ? api_cache_job(cache, project, name, NULL) : NULL;
  if (job && job->task) /* each has another name, so they are counted by project */
    snprintf(ret->id, sizeof ret->id, "task-failed.%.63s", project);
  else
    snprintf(ret->id, sizeof ret->id, "%.30s%s%.63s%s%.63s", kinds[k].id, *project ? "." : "", project, *name ? "." : "", name);
  snprintf(subject, sizeof subject, "%.63s%s%.63s", project, *name ? "/" : "", name);
  text_format_elided(ret->text, sizeof ret->text, "%s%s%s%s: %s", kinds[k].before, *subject && *kinds[k].before ? " " : "", subject, kinds[k].after,
                     PB_STR(event->message));
  return true;
}

/* ---- the history ---- */

struct unread {
  const struct api_smap_entry **list;
  size_t count;
};

static const struct api_object *object_of(const struct api_smap_entry *entry) {
  return entry->value;
}

/* Keys have the time of their master's clock, so a new event need not be the last. */
static void find_unread(const struct api_cache *cache, enum api_kind history, uint64_t after, struct unread *u) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, history, &count);
  u->list = xreallocarray(u->list, u->count + count + 1, sizeof *u->list);
  for (size_t i = 0; i < count; i++)
    if (object_of(&all[i])->mod > after && object_of(&all[i])->mod <= cache->revision)
      u->list[u->count++] = &all[i];
}

static int by_revision(const void *a, const void *b) {
  const struct api_smap_entry *x = *(const struct api_smap_entry *const *)a, *y = *(const struct api_smap_entry *const *)b;
  return object_of(x)->mod != object_of(y)->mod ? (object_of(x)->mod < object_of(y)->mod ? -1 : 1) : strcmp(x->key, y->key);
}

/* The result of a deploy is told from its record. A rollout is told of only outside of one, as when a canary is withdrawn later. */
static bool is_of_deploy(const struct api_cache *cache, const Model__Event *event, uint64_t stored_at) {
  return strncmp(PB_STR(event->kind), "rollout.", 8) == 0 && deploy_follows(cache, PB_STR(event->project), PB_STR(event->service), stored_at);
}

bool notice_read_events(const struct api_cache *cache, Model__NoticeQueue *q, uint64_t known_quiet, int64_t now_ms) {
  uint64_t settings_mod;
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, &settings_mod);
  bool successes = cluster && cluster->alerts && cluster->alerts->successful_deploys;
  bool is_new = !q->has_event_revision, restored = q->event_revision > cache->revision;
  bool changed = is_new || restored || successes != !!q->successful_deploys;
  uint64_t after = is_new ? settings_mod - !!settings_mod : restored ? 0 : q->event_revision > known_quiet ? q->event_revision : known_quiet;
  int64_t oldest_ms = is_new ? now_ms - OLD_MS : restored ? q->read_ms + 1 : q->read_ms - OLD_MS;
  struct unread unread = {0};
  find_unread(cache, API_HISTORY_APISERVER, after, &unread);
  find_unread(cache, API_HISTORY_SCHEDULER, after, &unread);
  qsort(unread.list, unread.count, sizeof *unread.list, by_revision);
  for (size_t i = 0; i < unread.count; i++) {
    const struct api_object *object = object_of(unread.list[i]);
    struct notice_news news;
    Model__Event *event = (Model__Event *)(void *)pb_unpack(&model__event__descriptor, object->bytes, object->len, NULL);
    if (event && event->ms >= oldest_ms && !is_of_deploy(cache, event, object->mod) &&
        notice_of_event(cache, event, object->mod < settings_mod ? q->successful_deploys : successes, &news)) {
      notice_add(q, &news, now_ms);
      changed = true;
    }
    pb_free(event);
  }
  free(unread.list);
  PB_SET(q, event_revision, cache->revision);
  PB_SET(q, read_ms, now_ms);
  PB_SET(q, successful_deploys, successes);
  return changed;
}
