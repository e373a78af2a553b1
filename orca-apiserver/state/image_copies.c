#include "orca-apiserver/state/image_copies.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "orca-apiserver/state/pushed_images.h"

const char *image_id_digits(const char *id) {
  const char *colon = strchr(id, ':');
  return colon ? colon + 1 : id;
}

const char *built_image_id(const char *image) {
  return image_ref_is_built(image) ? strchr(image, '@') + 1 : NULL;
}

const char *revision_resolved_image(const Model__RevisionStatus *status, const char *container) {
  if (status && !*container)
    return *PB_STR(status->image) ? status->image : NULL;
  for (size_t n = 0; status && n < status->n_containers; n++)
    if (strcmp(PB_STR(status->containers[n]->key), container) == 0)
      return PB_STR(status->containers[n]->value);
  return NULL;
}

static const char *built_or_pushed_id(const Model__Revision *revision, size_t container) {
  for (size_t i = 0; i < revision->n_pushed; i++)
    if (strcmp(PB_STR(revision->pushed[i]->key), container_name(revision->spec, container)) == 0)
      return revision->pushed[i]->value;
  return built_image_id(container_image(revision->spec, container));
}

/* In the classic image store, only an image from a registry has a digest. Each node creates the image of a WebAssembly module itself. */
const char *revision_manual_image_id(const struct api_cache *cache, const Model__Revision *revision, size_t container) {
  if (built_or_pushed_id(revision, container) || (!container && revision->spec->module))
    return NULL;

  const Model__RevisionStatus *status = api_cache_revision_status(cache, revision->project, revision->name, revision->number);
  const char *resolved = revision_resolved_image(status, container_name(revision->spec, container));
  if (!resolved || image_ref_is_id(resolved))
    return resolved;

  const char *at = strchr(resolved, '@');
  return at && image_ref_is_id(at + 1) && names_contain(status->unpublished, status->n_unpublished, resolved) ? at + 1 : NULL;
}

const char *revision_image_id(const struct api_cache *cache, const Model__Revision *revision, size_t container) {
  const char *id = built_or_pushed_id(revision, container);
  return id ? id : revision_manual_image_id(cache, revision, container);
}

const Model__ImageCopies *image_copies_get(const struct api_cache *cache, const char *id) {
  return api_record(cache, API_IMAGE_COPIES, id, NULL);
}

static const char *first_ready(const struct api_cache *cache, char *const *nodes, size_t count, const char *except) {
  for (size_t i = 0; i < count; i++)
    if (strcmp(nodes[i], except) != 0 && api_node_is_ready(cache, nodes[i]))
      return nodes[i];
  return NULL;
}

const char *image_source(const struct api_cache *cache, const Model__ImageCopies *copies, const char *except) {
  if (!copies)
    return NULL;

  const char *node = first_ready(cache, copies->nodes, copies->n_nodes, except);
  return node ? node : first_ready(cache, copies->cached_on, copies->n_cached_on, except);
}

bool image_is_unavailable(const struct api_cache *cache, const char *id, const char *origin) {
  const Model__ImageCopies *copies = image_copies_get(cache, id);
  return copies ? !image_source(cache, copies, "") : !api_node_is_ready(cache, origin);
}

bool revision_images_depend_on(const struct api_cache *cache, const Model__Revision *revision, const char *node) {
  for (size_t i = 0; revision && revision->spec && i <= revision->spec->n_containers; i++) {
    const char *id = revision_image_id(cache, revision, i);
    const Model__ImageCopies *copies = id ? image_copies_get(cache, id) : NULL;
    if (!copies && !built_or_pushed_id(revision, i)) /* a manual image may have been loaded on every node */
      continue;
    if (!image_source(cache, copies, node))
      return true;
  }
  return false;
}

const char *image_converted_holder(const struct api_cache *cache, const Model__ImageCopies *copies) {
  return first_ready(cache, copies->converted_on, copies->n_converted_on, "");
}

bool image_is_in_docker_of(const Model__ImageCopies *copies, const char *node) {
  return names_contain(copies->nodes, copies->n_nodes, node) || names_contain(copies->converted_on, copies->n_converted_on, node);
}

bool image_is_in_backup(const Model__Backup *backup, const char *id) {
  for (size_t i = 0; backup && i < backup->n_images; i++)
    if (strncmp(backup->images[i], image_id_digits(id), IMAGE_BACKUP_DIGITS) == 0)
      return true;
  return false;
}
