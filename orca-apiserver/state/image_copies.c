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

const char *revision_image_id(const Model__Revision *revision, size_t container) {
  for (size_t i = 0; i < revision->n_pushed; i++)
    if (strcmp(PB_STR(revision->pushed[i]->key), container_name(revision->spec, container)) == 0)
      return revision->pushed[i]->value;
  return built_image_id(container_image(revision->spec, container));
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
    const char *id = revision_image_id(revision, i);
    if (id && !image_source(cache, image_copies_get(cache, id), node))
      return true;
  }
  return false;
}

bool image_is_in_backup(const Model__Backup *backup, const char *id) {
  for (size_t i = 0; backup && i < backup->n_images; i++)
    if (strncmp(backup->images[i], image_id_digits(id), IMAGE_BACKUP_DIGITS) == 0)
      return true;
  return false;
}
