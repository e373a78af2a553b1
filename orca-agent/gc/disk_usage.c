#include "orca-agent/gc/disk_usage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "orca-agent/docker/docker_parse.h"
#include "orca-agent/volumes/prune_guard.h"
#include "orca-agent/volumes/volume_docker.h"

static uint64_t bytes_of(const json_t *object, const char *key) {
  json_int_t n = json_int(object, key);
  return n > 0 ? (uint64_t)n : 0;
}

static size_t listed(const json_t *answer, const char *key) {
  size_t count = json_array_size(json_object_get(answer, key));
  return count < DISK_USAGE_MAX ? count : DISK_USAGE_MAX;
}

static bool is_ours(const struct agent_core *core, const json_t *labels) {
  return strcmp(json_text(labels, AGENT_LABEL_CLUSTER), core->cluster_id) == 0 && strcmp(json_text(labels, AGENT_LABEL_NODE), core->node) == 0;
}

/* When it was last in use. What has no record counts as used until now. */
static int64_t last_use(struct gc_record *record, const char *key, bool in_use, int64_t now_ms) {
  if (in_use || !gc_record_find(record, key))
    gc_record_use(record, key, "", now_ms);
  struct gc_used *used = gc_record_find(record, key);
  if (!used)
    return now_ms;
  used->exists = true;
  return used->used_ms;
}

/* ---- images ---- */

static bool is_name(const char *text) {
  return *text && strncmp(text, "<none>", 6) != 0;
}

static const char *name_in(const json_t *image, size_t n) {
  static const char *const lists[] = {"RepoTags", "RepoDigests"};
  for (size_t l = 0; l < 2; l++) {
    const json_t *names = json_object_get(image, lists[l]);
    for (size_t i = 0; i < json_array_size(names); i++) {
      const char *name = json_string_value(json_array_get(names, i));
      if (name && is_name(name) && !n--)
        return name;
    }
  }
  return NULL;
}

static void repository_of(const char *name, char out[256]) {
  const char *slash = strrchr(name, '/'), *end = strchr(name, '@');
  if (!end)
    end = strchr(slash ? slash : name, ':');
  snprintf(out, 256, "%.*s", end ? (int)(end - name) : (int)strlen(name), name);
}

/* Returns whether the image has names in several repositories: then somebody else has named it, too. */
static bool set_repository(struct gc_item *item, const json_t *image) {
  char other[256];
  const char *name = name_in(image, 0);
  if (name)
    repository_of(name, item->repository);
  for (size_t n = 1; (name = name_in(image, n)); n++) {
    repository_of(name, other);
    if (strcmp(other, item->repository) != 0)
      return true;
  }
  return false;
}

/* Whether only orca's builds have named it. Builds of several services may give the same image. */
static bool is_built(const json_t *image) {
  size_t n = 0;
  for (const char *name; (name = name_in(image, n)); n++)
    if (strncmp(name, IMAGE_REF_BUILT, strlen(IMAGE_REF_BUILT)) != 0)
      return false;
  return n > 0;
}

static void read_image(struct gc_item *item, const json_t *image, const struct agent_core *core, struct gc_record *record, int64_t now_ms) {
  uint64_t size = bytes_of(image, "Size"), shared = bytes_of(image, "SharedSize");
  *item =
      (struct gc_item){.kind = GC_IMAGE, .id = json_text(image, "Id"), .created_ms = (int64_t)bytes_of(image, "Created") * 1000, .used_ms = now_ms};
  item->bytes = size > shared ? size - shared : 0;
  item->in_use = (set_repository(item, image) && !is_built(image)) || json_int(image, "Containers") != 0;
  const char *tag = name_in(image, 0);
  item->needed = tag && strcmp(tag, core->wasm_image) == 0;
  if (is_built(image) && !gc_record_find(record, item->id)) /* it may never run on the node that has built it */
    gc_record_use(record, item->id, item->repository, now_ms);
  const struct gc_used *used = gc_record_find(record, item->id);
  if (!used)
    return;
  item->ours = true;
  item->used_ms = last_use(record, item->id, item->in_use, now_ms);
  if (!*item->repository)
    snprintf(item->repository, sizeof item->repository, "%s", used->repository);
}

/* Docker keeps an image while others are built on it. */
static void mark_parents(struct disk_usage *u) {
  for (size_t i = 0; i < u->images; i++) {
    const char *parent = json_text(json_array_get(json_object_get(u->answer, "Images"), i), "ParentId");
    for (size_t k = 0; *parent && k < u->images; k++)
      if (strcmp(u->items[k].id, parent) == 0)
        u->items[k].in_use = true;
  }
}

const char *disk_usage_image_name(const struct disk_usage *u, const char *id, size_t n) {
  json_each(image, json_object_get(u->answer, "Images")) if (strcmp(json_text(image, "Id"), id) == 0) return name_in(image, n);
  return NULL;
}

/* ---- volumes and containers ---- */

/* Returns a new object: name of a volume → number of prune guards that mount it. */
static json_t *count_guards(const json_t *containers) {
  json_t *counts = allocated(json_object());
  json_each(container, containers) {
    if (!prune_guard_is_container(container))
      continue;

    json_each(mount, json_object_get(container, "Mounts")) {
      const char *name = json_text(mount, "Name");
      json_object_set_new(counts, name, json_integer(json_int(counts, name) + 1));
    }
  }
  return counts;
}

static void read_volume(struct gc_item *item, const json_t *volume, const json_t *guards, const struct agent_core *core, struct gc_record *record,
                        int64_t now_ms) {
  char key[400];
  const json_t *usage = json_object_get(volume, "UsageData"), *labels = json_object_get(volume, "Labels");
  *item = (struct gc_item){.kind = GC_VOLUME, .id = json_text(volume, "Name"), .bytes = bytes_of(usage, "Size"), .used_ms = now_ms};
  item->in_use = !usage || json_int(usage, "RefCount") != json_int(guards, item->id);
  item->ours = is_ours(core, labels) && *json_text(labels, AGENT_LABEL_VOLUME) && *json_text(labels, AGENT_LABEL_PROJECT);
  snprintf(key, sizeof key, "volume:%.300s", item->id);
  if (item->ours)
    item->used_ms = last_use(record, key, item->in_use, now_ms);
}

/* Containers of instances are removed by the core. What else is left is of a backup, a restore or a hook that was interrupted. */
static void read_container(struct gc_item *item, const json_t *container, const struct agent_core *core, struct gc_record *record, int64_t now_ms) {
  char key[400], prefix[AGENT_NAME_MAX];
  const json_t *labels = json_object_get(container, "Labels");
  const char *state = json_text(container, "State"), *name = json_string_value(json_array_get(json_object_get(container, "Names"), 0));
  snprintf(prefix, sizeof prefix, "/orca-%s-%s-", core->cluster8, core->node);
  *item = (struct gc_item){.kind = GC_CONTAINER, .id = json_text(container, "Id"), .bytes = bytes_of(container, "SizeRw"), .used_ms = now_ms};
  item->in_use = strcmp(state, "exited") != 0 && strcmp(state, "created") != 0 && strcmp(state, "dead") != 0;
  item->ours = strcmp(json_text(labels, AGENT_LABEL_CLUSTER), core->cluster_id) == 0 && !*json_text(labels, AGENT_LABEL_INSTANCE) && name &&
               strncmp(name, prefix, strlen(prefix)) == 0;
  snprintf(key, sizeof key, "container:%.300s", item->id);
  if (item->ours)
    item->used_ms = last_use(record, key, item->in_use, now_ms);
}

/* ---- the question for a master ---- */

static Node__StoredImage *stored_image(const json_t *image) {
  Node__StoredImage *one = pb_new(&node__stored_image__descriptor);
  size_t capacity = 0;
  one->id = xstrdup(json_text(image, "Id"));
  for (const char *name; (name = name_in(image, one->n_names));)
    ARRAY_PUSH(one->names, one->n_names, capacity) = xstrdup(name);
  return one;
}

Node__FindNeeded *disk_usage_question(const struct disk_usage *u, const struct agent_core *core) {
  Node__FindNeeded *what = pb_new(&node__find_needed__descriptor);
  what->images = xcalloc(u->images + 1, sizeof *what->images);
  what->volumes = xcalloc(u->volumes + 1, sizeof *what->volumes);
  what->copies = xcalloc(u->volumes + 1, sizeof *what->copies);
  for (size_t i = 0; i < u->images; i++)
    what->images[what->n_images++] = stored_image(json_array_get(json_object_get(u->answer, "Images"), i));
  for (size_t i = 0; i < u->volumes; i++) {
    const json_t *labels = json_object_get(json_array_get(json_object_get(u->answer, "Volumes"), i), "Labels");
    what->volumes[what->n_volumes++] = xasprintf("%s/%s", json_text(labels, AGENT_LABEL_PROJECT), json_text(labels, AGENT_LABEL_VOLUME));
    const char *copy = volume_docker_copy(core, u->items[u->images + i].id);
    what->copies[what->n_copies++] = xstrdup(copy ? copy : "");
  }
  return what;
}

uint64_t disk_usage_cache(const struct disk_usage *u, int64_t unused_since_ms) {
  uint64_t bytes = 0;
  json_each(one, json_object_get(u->answer, "BuildCache")) {
    const char *used = json_text(one, "LastUsedAt");
    int64_t used_ms = docker_parse_time(*used ? used : json_text(one, "CreatedAt")) / 1000000;
    if (!json_flag(one, "InUse") && !json_flag(one, "Shared") && used_ms <= unused_since_ms)
      bytes += bytes_of(one, "Size");
  }
  return bytes;
}

/* ---- all of it ---- */

int disk_usage_read(struct disk_usage *ret, json_t *answer, const struct agent_core *core, struct gc_record *record, int64_t now_ms,
                    struct err *err) {
  *ret = (struct disk_usage){.images = listed(answer, "Images"), .volumes = listed(answer, "Volumes"), .containers = listed(answer, "Containers")};
  if (!json_is_array(json_object_get(answer, "Images")))
    return err_set(err, ERR_CONFLICT, "Docker's disk usage response has no image list");
  ret->items = xcalloc(ret->images + ret->volumes + ret->containers + 1, sizeof *ret->items);
  ret->answer = json_incref(answer);
  for (size_t i = 0; i < record->count; i++)
    record->list[i].exists = false;
  AUTO_JSON json_t *guards = count_guards(json_object_get(answer, "Containers"));
  struct gc_item *to = ret->items;
  for (size_t i = 0; i < ret->images; i++)
    read_image(to++, json_array_get(json_object_get(answer, "Images"), i), core, record, now_ms);
  for (size_t i = 0; i < ret->volumes; i++)
    read_volume(to++, json_array_get(json_object_get(answer, "Volumes"), i), guards, core, record, now_ms);
  for (size_t i = 0; i < ret->containers; i++)
    read_container(to++, json_array_get(json_object_get(answer, "Containers"), i), core, record, now_ms);
  mark_parents(ret);
  return 0;
}

void disk_usage_free(struct disk_usage *u) {
  free(u->items);
  json_decref(u->answer);
  *u = (struct disk_usage){0};
}
