#include "orca-agent/gc/cleaner.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cron/cron.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-agent/gc/disk_usage.h"
#include "orca-agent/pushes/layer_files.h"
#include "orca-agent/replies.h"
#include "orca-agent/volumes/prune_guard.h"

#define SCHEDULE "0 0 */4 * * *"
#define USAGE_TIMEOUT (600 * NS_PER_SEC) /* Docker reads every file of every volume */
#define REMOVE_TIMEOUT (120 * NS_PER_SEC)
#define URGENT_EVERY_MS INT64_C(900000) /* on a full disk */
#define ITEMS_MAX 1000u                 /* in an answer */

struct cleaner {
  struct agent_context *agent;
  struct volume_context *volumes;
  cleaner_ask_fn *ask;
  void *ask_arg;
  struct gc_record record;
  int64_t last_ms;      /* when a scheduled run has begun, or the agent */
  struct cleaning *run; /* NULL: none is under way */
};

struct cleaning {
  struct cleaner *cleaner;
  struct bus_call *call; /* NULL: nobody waits */
  bool dry_run;
  struct gc_rules rules;
  struct disk_usage usage;
  size_t count, at; /* the items, and the one that is being removed */
  size_t name;      /* the next name of that image */
  Node__Cleaned cleaned;
};

/* ---- the end ---- */

static void free_run(struct cleaning *run) {
  Node__Cleaned *c = &run->cleaned;
  for (size_t i = 0; i < c->n_items; i++)
    pb_free(c->items[i]);
  free(c->items);
  disk_usage_free(&run->usage);
  run->cleaner->run = NULL;
  free(run);
}

static void record_event(struct agent_context *agent, const struct cleaning *run) {
  struct agent_action act = {.kind = AGENT_ACT_EVENT, .severity = "info"};
  snprintf(act.name, sizeof act.name, "node.cleaned");
  snprintf(act.text, sizeof act.text, "removed %zu unused images, containers, volumes or caches: %" PRIu64 " MB freed",
           run->cleaned.n_items + run->cleaned.more, run->cleaned.freed / 1000000);
  log_info(act.name, "detail", act.text);
  report_event(&agent->report, &act, agent->core->node, loop_wall(agent->loop) / NS_PER_MS);
}

/* why: NULL when all is done. */
static void finish(struct cleaning *run, const struct err *why) {
  struct cleaner *c = run->cleaner;
  struct err err;
  if (!c->agent->closing && gc_record_save(&c->record, &err) < 0)
    log_warn("failed to save image usage records", "error", err.msg);
  if (why && !run->call)
    log_warn("failed to remove unused images", "error", why->msg);
  if (run->call && why)
    bus_fail(run->call, why);
  else if (run->call)
    bus_reply(run->call, NODE_REPLY(CLEANED, .cleaned = &run->cleaned));
  if (!why && !run->dry_run && run->cleaned.freed)
    record_event(c->agent, run);
  free_run(run);
}

static void fail(struct cleaning *run, enum err_code code, const char *why) {
  struct err err;
  err_set(&err, code, "%s", why);
  finish(run, &err);
}

static void add_item(struct cleaning *run, const char *kind, const char *name, uint64_t bytes, const char *error) {
  Node__Cleaned *c = &run->cleaned;
  Node__CleanedItem *item = c->n_items < ITEMS_MAX ? pb_new(&node__cleaned_item__descriptor) : NULL;
  if (!error)
    PB_SET(c, freed, c->freed + bytes);
  if (!item) {
    PB_SET(c, more, c->more + 1);
    return;
  }
  item->kind = xstrdup(kind);
  item->name = xstrdup(name);
  item->error = xstrdup(error);
  if (item->error)
    pb_make_utf8(item->error);
  PB_SET(item, bytes, bytes);
  c->items[c->n_items++] = item;
  log_info(run->dry_run ? "would remove an unused resource"
           : error      ? "failed to remove an unused resource"
                        : "removed",
           "kind", kind, "name", name, "error", error);
}

/* ---- removing, one after the other ---- */

static void remove_next(struct cleaning *run);

static const char *item_name(const struct cleaning *run, const struct gc_item *item) {
  const char *name = item->kind == GC_IMAGE ? disk_usage_image_name(&run->usage, item->id, 0) : NULL;
  return name ? name : item->id;
}

static void record_item(struct cleaning *run, const char *error) {
  static const char *const kinds[] = {"image", "container", "volume"};
  const struct gc_item *item = &run->usage.items[run->at++];
  add_item(run, kinds[item->kind], item_name(run, item), item->bytes, error);
  run->name = 0;
}

static void end_item(struct cleaning *run, const char *error) {
  record_item(run, error);
  remove_next(run);
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  struct cleaning *run = arg;
  if (run->cleaner->agent->closing)
    fail(run, ERR_CANCELLED, "the agent is shutting down");
  else
    end_item(run, reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND ? NULL : reply->message);
}

static void remove_item(struct cleaning *run, const char *what, const char *name) {
  docker_ask(run->cleaner->agent->docker, on_removed, run, REMOVE_TIMEOUT, NULL, "DELETE", "/%s/%s", what, name);
}

static void remove_name(struct cleaning *run);

static void on_name_removed(void *arg, const struct docker_reply *reply) {
  struct cleaning *run = arg;
  if (run->cleaner->agent->closing)
    fail(run, ERR_CANCELLED, "the agent is shutting down");
  else if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    end_item(run, reply->message);
  else
    remove_name(run);
}

/* The name may have passed to a newer image meanwhile. */
static void on_name_inspected(void *arg, const struct docker_reply *reply) {
  struct cleaning *run = arg;
  const struct gc_item *item = &run->usage.items[run->at];
  const char *id = json_text_or_null(reply->json, "Id"), *name = disk_usage_image_name(&run->usage, item->id, run->name++);
  if (run->cleaner->agent->closing)
    fail(run, ERR_CANCELLED, "the agent is shutting down");
  else if (!id || strcmp(id, item->id) != 0)
    remove_name(run);
  else
    docker_ask(run->cleaner->agent->docker, on_name_removed, run, REMOVE_TIMEOUT, NULL, "DELETE", "/images/%s", name ? name : "");
}

/* Docker removes an image by its id only when it has one tag. */
static void remove_name(struct cleaning *run) {
  struct image_ref ref;
  const struct gc_item *item = &run->usage.items[run->at];
  const char *name = disk_usage_image_name(&run->usage, item->id, run->name);
  if (!name || strchr(name, '@') || !disk_usage_image_name(&run->usage, item->id, 1)) {
    remove_item(run, "images", item->id);
    return;
  }
  if (strlen(name) >= AGENT_IMAGE_MAX || image_ref_parse(name, &ref) < 0) {
    end_item(run, "invalid image name");
    return;
  }
  docker_ask(run->cleaner->agent->docker, on_name_inspected, run, REMOVE_TIMEOUT, NULL, "GET", "/images/%s/json", name);
}

static void on_cache_pruned(void *arg, const struct docker_reply *reply) {
  struct cleaning *run = arg;
  json_int_t freed = json_int(reply->json, "SpaceReclaimed");
  if (reply->code != ERR_NONE)
    add_item(run, "cache", "build cache", 0, reply->message);
  else if (freed > 0)
    add_item(run, "cache", "build cache", (uint64_t)freed, NULL);
  finish(run, NULL);
}

static void prune_cache(struct cleaning *run) {
  char filters[80], escaped[240];
  int64_t now_ms = loop_wall(run->cleaner->agent->loop) / NS_PER_MS;
  uint64_t bytes = disk_usage_cache(&run->usage, now_ms - run->rules.grace_ms);
  /* The cache still holds the layers of images that were just removed. */
  if (run->dry_run || (!bytes && !run->cleaned.n_items)) {
    if (bytes)
      add_item(run, "cache", "build cache", bytes, NULL);
    finish(run, NULL);
    return;
  }
  snprintf(filters, sizeof filters, "{\"until\":[\"%" PRId64 "s\"]}", run->rules.grace_ms / 1000);
  http_escape(filters, escaped, sizeof escaped); /* three times its size always fits */
  docker_ask(run->cleaner->agent->docker, on_cache_pruned, run, REMOVE_TIMEOUT, NULL, "POST", "/build/prune?filters=%s", escaped);
}

static void expire_layers(struct cleaning *run) {
  const struct agent_context *agent = run->cleaner->agent;
  uint64_t bytes = layer_files_expire(files_dir(agent->files), PB_GET(&agent->node, disk_percent, 0) >= GC_DISK_FILLING, run->dry_run);
  if (bytes)
    add_item(run, "cache", "layers of pushed images", bytes, NULL);
}

static void remove_next(struct cleaning *run) {
  while (run->at < run->count && (run->dry_run || !run->usage.items[run->at].remove)) {
    if (run->usage.items[run->at].remove)
      record_item(run, NULL);
    else
      run->at++;
  }
  if (run->at == run->count) {
    expire_layers(run);
    prune_cache(run);
    return;
  }
  const struct gc_item *item = &run->usage.items[run->at];
  if (item->kind == GC_IMAGE)
    remove_name(run);
  else if (item->kind == GC_VOLUME)
    prune_guard_delete(run->cleaner->volumes, item->id, REMOVE_TIMEOUT, NULL, on_removed, run);
  else
    remove_item(run, "containers", item->id);
}

/* ---- choosing ---- */

static void mark(struct cleaning *run, const Node__Needed *needed, int64_t now_ms) {
  struct disk_usage *u = &run->usage;
  for (size_t i = 0; i < needed->n_images; i++)
    if (needed->images[i] < u->images)
      u->items[needed->images[i]].needed = true;
  for (size_t i = 0; i < needed->n_volumes; i++)
    if (needed->volumes[i] < u->volumes)
      u->items[u->images + needed->volumes[i]].needed = true;
  for (size_t i = 0; i < needed->n_known; i++) {
    struct gc_item *item = needed->known[i] < u->images ? &u->items[needed->known[i]] : NULL;
    if (!item || item->ours)
      continue;
    item->ours = true; /* used before there was a record of it */
    gc_record_use(&run->cleaner->record, item->id, item->repository, now_ms);
  }
}

static void on_needed(void *arg, const Node__Needed *needed, const struct err *err) {
  struct cleaning *run = arg;
  int64_t now_ms = loop_wall(run->cleaner->agent->loop) / NS_PER_MS;
  if (!needed || run->cleaner->agent->closing) {
    fail(run, ERR_UNAVAILABLE, err ? err->msg : "the agent is shutting down");
    return;
  }
  mark(run, needed, now_ms);
  gc_choose(run->usage.items, run->count, &run->rules, now_ms);
  remove_next(run);
}

static void on_usage(void *arg, const struct docker_reply *reply) {
  struct cleaning *run = arg;
  struct cleaner *c = run->cleaner;
  struct err err;
  if (reply->code != ERR_NONE) {
    fail(run, reply->code, reply->message);
    return;
  }
  if (disk_usage_read(&run->usage, (json_t *)(uintptr_t)reply->json, c->agent->core, &c->record, loop_wall(c->agent->loop) / NS_PER_MS, &err) < 0) {
    finish(run, &err);
    return;
  }
  run->count = run->usage.images + run->usage.volumes + run->usage.containers;
  if (run->usage.images < DISK_USAGE_MAX && run->usage.volumes < DISK_USAGE_MAX)
    gc_record_forget_missing(&c->record);
  Node__FindNeeded *what = disk_usage_question(&run->usage, run->cleaner->agent->core);
  c->ask(c->ask_arg, what, on_needed, run);
  pb_free(what);
}

/* ---- starting ---- */

static const Model__GcPolicy *policy_of(const struct agent_context *agent) {
  return agent->core->cluster ? agent->core->cluster->gc : NULL;
}

static int start(struct cleaner *c, bool dry_run, struct err *err) {
  if (c->run)
    return err_set(err, ERR_BUSY, "a cleanup is already in progress on this node: try again later");
  if (c->agent->core->docker != AGENT_DOCKER_UP)
    return err_set(err, ERR_UNAVAILABLE, "Docker is not responding");
  struct cleaning *run = xcalloc(1, sizeof *run);
  *run = (struct cleaning){.cleaner = c, .dry_run = dry_run, .rules = gc_rules_for(policy_of(c->agent), PB_GET(&c->agent->node, disk_percent, 0))};
  node__cleaned__init(&run->cleaned);
  run->cleaned.items = xcalloc(ITEMS_MAX, sizeof(Node__CleanedItem *));
  c->run = run;
  docker_ask(c->agent->docker, on_usage, run, USAGE_TIMEOUT, NULL, "GET", "/system/df");
  return 0;
}

void cleaner_run(struct cleaner *c, const Node__CleanUp *what, struct bus_call *call) {
  struct err err;
  if (start(c, PB_GET(what, dry_run, false), &err) < 0)
    bus_fail(call, &err);
  else
    reply_later(&c->run->call, call);
}

static bool is_due(const struct cleaner *c, int64_t now_ms) {
  const Model__GcPolicy *policy = policy_of(c->agent);
  struct cron cron;
  int64_t next;
  if (PB_GET(&c->agent->node, disk_percent, 0) >= GC_DISK_FULL && now_ms - c->last_ms > URGENT_EVERY_MS)
    return true;
  return cron_parse(policy && *PB_STR(policy->schedule) ? policy->schedule : SCHEDULE, &cron, NULL) == 0 &&
         cron_next(&cron, c->last_ms / 1000, NULL, NULL, &next) && next * 1000 <= now_ms;
}

static void note_image(struct cleaner *c, const char *image, const json_t *labels, int64_t now_ms) {
  const char *project = json_text_or_null(labels, AGENT_LABEL_PROJECT), *service = json_text_or_null(labels, AGENT_LABEL_SERVICE),
             *number = json_text_or_null(labels, AGENT_LABEL_INSTANCE), *sidecar = json_text_or_null(labels, AGENT_LABEL_CONTAINER);
  char id[INSTANCE_ID_MAX], repository[256] = "";
  if (!image || !project || !service || !number || strlen(image) > 100)
    return;
  agent_instance_id(id, project, service, strtoull(number, NULL, 10), sidecar ? sidecar : "");
  const struct agent_instance *i = agent_core_find(c->agent->core, id);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  const char *name = spec ? PB_STR(spec->image) : "", *slash = strrchr(name, '/'), *end = strpbrk(slash ? slash : name, ":@");
  if (strlen(name) < sizeof repository)
    snprintf(repository, sizeof repository, "%.*s", end ? (int)(end - name) : (int)strlen(name), name);
  gc_record_use(&c->record, image, repository, now_ms);
}

void cleaner_note(struct cleaner *c, const json_t *containers) {
  int64_t now_ms = loop_wall(c->agent->loop) / NS_PER_MS;
  struct err err;
  json_each(container, containers) note_image(c, json_text_or_null(container, "ImageID"), json_object_get(container, "Labels"), now_ms);
  if (!c->run && gc_record_save(&c->record, &err) < 0)
    log_warn("failed to save image usage records", "error", err.msg);
  if (c->run || !c->agent->core->have_desired || !is_due(c, now_ms))
    return;
  c->last_ms = now_ms;
  const Model__GcPolicy *policy = policy_of(c->agent);
  if (start(c, policy && PB_GET(policy, dry_run, false), &err) < 0)
    log_warn("failed to remove unused images", "error", err.msg);
}

void cleaner_note_inspected(struct cleaner *c, const json_t *container) {
  const json_t *labels = json_object_get(json_object_get(container, "Config"), "Labels");
  note_image(c, json_text_or_null(container, "Image"), labels, loop_wall(c->agent->loop) / NS_PER_MS);
}

void cleaner_adopt_image(struct cleaner *c, const char *id) {
  gc_record_use(&c->record, id, "", loop_wall(c->agent->loop) / NS_PER_MS);
}

struct cleaner *cleaner_open(struct agent_context *agent, struct volume_context *volumes, cleaner_ask_fn *ask, void *arg) {
  struct cleaner *c = xcalloc(1, sizeof *c);
  c->agent = agent;
  c->volumes = volumes;
  c->ask = ask;
  c->ask_arg = arg;
  c->last_ms = loop_wall(agent->loop) / NS_PER_MS;
  gc_record_open(&c->record, files_dir(agent->files));
  return c;
}

void cleaner_close(struct cleaner *c) {
  if (!c)
    return;
  if (c->run)
    free_run(c->run);
  gc_record_free(&c->record);
  free(c);
}
