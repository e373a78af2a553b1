#include "orca-apiserver/deploy/needed_images.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/state/rollback_target.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define NAME_MAX_LEN 700

enum { NEEDED = 1, KNOWN = 2 };

struct search {
  const struct api_cache *cache;
  struct api_smap names;   /* of images, by id, tag and digest → index + 1 */
  uint8_t *marks;          /* of each image */
  struct api_smap volumes; /* PROJECT/NAME that a revision has */
};

/* One spelling for each name: Docker shortens those of its own registry. */
static bool spelling(const char *name, char out[NAME_MAX_LEN]) {
  struct image_ref ref;
  if (image_ref_is_built(name))
    name = strchr(name, '@') + 1;
  if (image_ref_is_id(name))
    return snprintf(out, NAME_MAX_LEN, "%s", name) > 0;
  if (image_ref_parse(name, &ref) < 0)
    return false;
  if (*ref.digest)
    snprintf(out, NAME_MAX_LEN, "%s/%s@%s", ref.registry, ref.path, ref.digest);
  else
    snprintf(out, NAME_MAX_LEN, "%s/%s:%s", ref.registry, ref.path, ref.tag);
  return true;
}

static void add_name(struct api_smap *map, const char *name, size_t index) {
  char text[NAME_MAX_LEN];
  if (!spelling(name, text))
    return; /* no revision can name it */
  void **slot = api_smap_slot(map, text);
  *slot = (void *)(uintptr_t)(index + 1); /* NOLINT(performance-no-int-to-ptr) */
}

static void mark_image(struct search *s, const char *name, uint8_t mark) {
  char text[NAME_MAX_LEN];
  uintptr_t at = name && *name && spelling(name, text) ? (uintptr_t)api_smap_get(&s->names, text) : 0;
  if (!at && name && strchr(name, '@')) /* a copy from another node has no name */
    at = (uintptr_t)api_smap_get(&s->names, strchr(name, '@') + 1);
  if (at)
    s->marks[at - 1] |= mark;
}

/* The tag counts too: before the revision is resolved, and for local images, which have nothing else in common between nodes. */
static void mark_revision(struct search *s, const Model__Revision *revision, const Model__RevisionStatus *status, bool needed) {
  const Model__ServiceSpec *spec = revision->spec;
  if (needed && spec) {
    mark_image(s, spec->image, NEEDED | KNOWN);
    for (size_t i = 0; i < spec->n_containers; i++)
      mark_image(s, spec->containers[i]->image, NEEDED | KNOWN);
  }
  uint8_t mark = needed ? NEEDED | KNOWN : KNOWN;
  if (status)
    mark_image(s, status->image, mark);
  for (size_t i = 0; status && i < status->n_containers; i++)
    mark_image(s, status->containers[i]->value, mark);
  for (size_t i = 0; spec && i < spec->n_volumes; i++) {
    char name[200];
    snprintf(name, sizeof name, "%.64s/%.128s", PB_STR(spec->project), PB_STR(spec->volumes[i]->source));
    api_smap_slot(&s->volumes, name);
  }
}

static void mark_all(struct search *s) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(s->cache, API_REVISIONS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Revision *r = API_MSG(&all[i], Model__Revision);
    const char *project = PB_STR(r->project), *name = PB_STR(r->name);
    const Model__Service *service = api_cache_service(s->cache, project, name, NULL);
    bool needed = api_gc_revision_in_use(s->cache, project, name, r->number) || (service && api_plan_rollback_target(s->cache, service) == r->number);
    mark_revision(s, r, api_cache_revision_status(s->cache, project, name, r->number), needed);
  }
  all = api_cache_all(s->cache, API_REMOVED, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Revision *r = API_MSG(&all[i], Model__Removed)->revision;
    if (r)
      mark_revision(s, r, api_cache_revision_status(s->cache, PB_STR(r->project), PB_STR(r->name), r->number), true);
  }
  struct api_records pushed = api_records(s->cache, API_IMAGES);
  for (const Model__PushedImage *image; (image = api_next(&pushed));)
    mark_image(s, image->id, NEEDED | KNOWN);
}

static void add_marked(uint32_t **list, size_t *count, const uint8_t *marks, size_t size, uint8_t mark) {
  *list = xcalloc(size, sizeof **list);
  for (size_t i = 0; i < size; i++)
    if (marks[i] & mark)
      (*list)[(*count)++] = (uint32_t)i;
}

/* Only a volume that a spec has had, and that has been without one for some days. */
static bool is_collectable(const struct search *s, const Model__VolumeRecord *record, int64_t now_ms) {
  char id[VOLUME_ID_MAX];
  volume_id(id, PB_STR(record->project), PB_STR(record->name), "");
  return !record->operation && record->unused_ms && record->unused_ms < now_ms - VOLUME_UNUSED_MS && !api_smap_has(&s->volumes, id);
}

/* A copy that no record has is needed: nobody has looked at it yet. */
static bool is_copy_needed(const struct search *s, const char *name, int64_t now_ms) {
  struct api_records all = api_records_with_sandboxes(s->cache, API_VOLUMES);
  bool recorded = false;
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies; i++) {
      if (strcmp(PB_STR(record->copies[i]->name), name) != 0)
        continue;
      if (!is_collectable(s, record, now_ms) || record->copies[i]->snapshot)
        return true;
      recorded = true;
    }
  return !recorded || cluster_is_held(s->cache);
}

void needed_images(const struct api_cache *cache, const Node__FindNeeded *what, int64_t now_ms, Node__Needed *ret) {
  uint8_t *needed_volumes = xcalloc(what->n_volumes + 1, 1);
  struct search s = {.cache = cache, .marks = xcalloc(what->n_images + 1, 1)};
  for (size_t i = 0; i < what->n_images; i++) {
    add_name(&s.names, PB_STR(what->images[i]->id), i);
    for (size_t n = 0; n < what->images[i]->n_names; n++)
      add_name(&s.names, what->images[i]->names[n], i);
  }
  mark_all(&s);
  for (size_t i = 0; i < what->n_volumes; i++)
    needed_volumes[i] = i >= what->n_copies || is_copy_needed(&s, what->copies[i], now_ms);
  add_marked(&ret->images, &ret->n_images, s.marks, what->n_images, NEEDED);
  add_marked(&ret->known, &ret->n_known, s.marks, what->n_images, KNOWN);
  add_marked(&ret->volumes, &ret->n_volumes, needed_volumes, what->n_volumes, 1);
  api_smap_clear(&s.names, NULL);
  api_smap_clear(&s.volumes, NULL);
  free(s.marks);
  free(needed_volumes);
}
