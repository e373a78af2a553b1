/* Lists the images without a registry, which are replicated and backed up: those in use, and those that a rollback returns to.
 * Threads: pure functions of the cache; results are valid until it changes. */
#ifndef ORCA_APISERVER_STATE_KEPT_IMAGES_H
#define ORCA_APISERVER_STATE_KEPT_IMAGES_H

#include "orca-apiserver/state/image_copies.h"

#define IMAGE_REMEDY_MAX 500

struct kept_image {
  const char *id;
  const Model__Revision *revision;
  size_t container;
  bool in_use;                      /* false: only a rollback needs it */
  const Model__ImageCopies *copies; /* NULL: not observed yet */
};
struct kept_images { /* an image has one entry per service or job */
  struct kept_image *list;
  size_t count, capacity;
};

bool revision_keeps_images(const struct api_cache *cache, const Model__Revision *revision);
struct kept_images kept_images_find(const struct api_cache *cache);
void kept_images_fini(struct kept_images *images);

/* False for a rollback target that no node has any more: nothing can bring it back, so it must not make every later backup incomplete. */
bool kept_image_needs_backup(const struct kept_image *image);
/* Writes the commands that replace a lost image. */
void kept_image_remedy(const struct kept_image *image, char out[IMAGE_REMEDY_MAX]);

#endif
