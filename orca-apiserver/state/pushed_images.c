#include "orca-apiserver/state/pushed_images.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"

bool pushed_image_key(const char *project, const char *name, char out[KEY_MAX]) {
  struct image_ref ref;
  char full[sizeof ref], hex[65];
  uint8_t hash[32];
  if (image_ref_is_id(name) || image_ref_parse(name, &ref) < 0 || *ref.digest)
    return false;
  snprintf(full, sizeof full, "%s/%s:%s", ref.registry, ref.path, ref.tag);
  crypto_sha256(full, strlen(full), hash);
  crypto_hex(hash, sizeof hash, hex);
  key_service(out, KEY_IMAGES, project, hex);
  return true;
}

const char *container_image(const Model__ServiceSpec *spec, size_t n) {
  return PB_STR(n ? spec->containers[n - 1]->image : spec->image);
}

const char *container_name(const Model__ServiceSpec *spec, size_t n) {
  return n ? PB_STR(spec->containers[n - 1]->name) : "";
}

static const Model__PushedImage *get(const struct api_cache *cache, const char *project, const char *name) {
  char key[KEY_MAX];
  return pushed_image_key(project, name, key) ? api_record_at(cache, API_IMAGES, key, NULL) : NULL;
}

/* A preview has the images of its project too. */
static const Model__PushedImage *image_of(const struct api_cache *cache, const Model__ServiceSpec *spec, size_t n) {
  if (!cache->tables[API_IMAGES].count || (spec->has_pull && spec->pull == MODEL__PULL_POLICY__PULL_ALWAYS))
    return NULL;
  const Model__PushedImage *own = get(cache, PB_STR(spec->project), container_image(spec, n));
  const Model__Preview *preview = own ? NULL : api_record(cache, API_PREVIEWS, PB_STR(spec->project), NULL);
  return preview ? get(cache, PB_STR(preview->from), container_image(spec, n)) : own;
}

/* ---- who needs one ---- */

static bool names_image(const struct api_cache *cache, const Model__Revision *revision, const Model__PushedImage *image) {
  for (size_t n = 0; revision && revision->spec && n <= revision->spec->n_containers; n++)
    if (image_of(cache, revision->spec, n) == image)
      return true;
  return false;
}

static bool is_present(const struct api_cache *cache, const Model__Revision *revision) {
  const Model__Service *service = api_cache_service(cache, revision->project, revision->name, NULL);
  const Model__Job *job = api_cache_job(cache, revision->project, revision->name, NULL);
  return (service && service->revision == revision->number) || (job && !job->task && job->revision == revision->number);
}

const char *pushed_image_user(const struct api_cache *cache, const Model__PushedImage *image, bool ever) {
  struct api_records revisions = api_records_of_project(cache, API_REVISIONS, image->project),
                     removed = api_records_of_project(cache, API_REMOVED, image->project);
  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    if ((ever || is_present(cache, revision)) && names_image(cache, revision, image))
      return revision->name;
  for (const Model__Removed *one; ever && (one = api_next(&removed));)
    if (names_image(cache, one->revision, image))
      return one->revision->name;
  return NULL;
}

bool pushed_image_is_displaced(const struct api_cache *cache, const Model__PushedImage *image, const char *name) {
  const Model__PushedImage *replaced = get(cache, image->project, name);
  struct api_records all = api_records_of_project(cache, API_IMAGES, image->project);
  unsigned newer = 1;
  if (image == replaced || !image_ref_same_repository(PB_STR(image->name), name))
    return image == replaced;
  for (const Model__PushedImage *other; (other = api_next(&all));)
    newer += other != replaced && other->pushed_ms > image->pushed_ms && image_ref_same_repository(PB_STR(other->name), name);
  return newer >= PUSHED_TAGS_KEPT && !pushed_image_user(cache, image, true);
}

/* ---- revisions ---- */

/* Resolves "orca.internal/PROJECT/NAME:NUMBER", which is not a tag on any node. */
static const char *id_of_build(const struct api_cache *cache, const char *name) {
  if (strncmp(name, IMAGE_REF_BUILT, strlen(IMAGE_REF_BUILT)) != 0)
    return NULL;

  size_t len = strlen(name);
  struct api_records builds = api_records(cache, API_BUILDS);
  for (const Model__Build *build; (build = api_next(&builds));)
    if (build->image && strncmp(build->image, name, len) == 0 && build->image[len] == '@')
      return build->image + len + 1;
  return NULL;
}

void pushed_images_pin(const struct api_cache *cache, Model__Revision *revision) {
  size_t size = 0;
  for (size_t n = 0; n <= revision->spec->n_containers; n++) {
    const Model__PushedImage *image = image_of(cache, revision->spec, n);
    const char *id = image ? PB_STR(image->id) : id_of_build(cache, container_image(revision->spec, n));
    if (!id)
      continue;
    Model__Pair *pin = pb_new(&model__pair__descriptor);
    pin->key = xstrdup(container_name(revision->spec, n));
    pin->value = xstrdup(id);
    ARRAY_PUSH(revision->pushed, revision->n_pushed, size) = pin;
  }
}

static const char *pinned_id(const Model__Revision *revision, const char *container) {
  for (size_t n = 0; n < revision->n_pushed; n++)
    if (strcmp(PB_STR(revision->pushed[n]->key), container) == 0)
      return PB_STR(revision->pushed[n]->value);
  return "";
}

/* The pin of the main container comes first. */
void pushed_images_share(Model__Revision *revision, const Model__Revision *parent) {
  if (*pinned_id(revision, "")) {
    pb_free(revision->pushed[0]);
    memmove(revision->pushed, revision->pushed + 1, --revision->n_pushed * sizeof(Model__Pair *));
  }
  if (!*pinned_id(parent, ""))
    return;

  revision->pushed = xreallocarray(revision->pushed, revision->n_pushed + 1, sizeof(Model__Pair *));
  memmove(revision->pushed + 1, revision->pushed, revision->n_pushed++ * sizeof(Model__Pair *));
  revision->pushed[0] = (void *)pb_clone(&parent->pushed[0]->base);
}

const char *pushed_images_newer(const struct api_cache *cache, const Model__Revision *revision) {
  for (size_t n = 0; revision->spec && n <= revision->spec->n_containers; n++) {
    const Model__PushedImage *image = image_of(cache, revision->spec, n);
    if (image && strcmp(PB_STR(image->id), pinned_id(revision, container_name(revision->spec, n))) != 0)
      return image->id;
  }
  return NULL;
}

void pushed_images_put_status(const Model__Revision *revision, const char *key, struct storec_txn *txn) {
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  bool has_own = revision->n_pushed && !*PB_STR(revision->pushed[0]->key);
  status.image = has_own ? revision->pushed[0]->value : NULL;
  status.containers = revision->pushed + has_own;
  status.n_containers = revision->n_pushed - has_own;
  PB_SET(&status, resolved_ms, revision->created_ms);
  storec_put_message(txn, key, &status.base, 0);
}
