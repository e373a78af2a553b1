/* Reads where built and pushed images were observed. Threads: pure functions of the cache; results are borrowed from it. */
#ifndef ORCA_APISERVER_STATE_IMAGE_COPIES_H
#define ORCA_APISERVER_STATE_IMAGE_COPIES_H

#include "orca-apiserver/state/records.h"

#define IMAGE_COPIES_WANTED 2u
#define IMAGE_BACKUP_DIGITS 16 /* of an ID in Backup.images */

const char *image_id_digits(const char *id);   /* without "sha256:" */
const char *built_image_id(const char *image); /* NULL: the cluster did not build this image */
/* Returns the image that a container was resolved to, or NULL. status may be NULL. */
const char *revision_resolved_image(const Model__RevisionStatus *status, const char *container);
/* Returns the ID of a container's image if it was built, pushed or created manually, and else NULL. Containers are numbered as in pushed_images.h. */
const char *revision_image_id(const struct api_cache *cache, const Model__Revision *revision, size_t container);
/* Likewise, but only for an image from `docker build` or `docker load` on a node. */
const char *revision_manual_image_id(const struct api_cache *cache, const Model__Revision *revision, size_t container);

const Model__ImageCopies *image_copies_get(const struct api_cache *cache, const char *id); /* NULL: not observed yet */
/* Returns a reachable node other than `except` that can supply the image, or NULL. Accepts NULL for copies. */
const char *image_source(const struct api_cache *cache, const Model__ImageCopies *copies, const char *except);
/* Returns whether no reachable node has the image. One that was not observed is assumed to be on `origin`. */
bool image_is_unavailable(const struct api_cache *cache, const char *id, const char *origin);
/* Returns whether an image of the revision is not known to be on a reachable node other than this one. */
bool revision_images_depend_on(const struct api_cache *cache, const Model__Revision *revision, const char *node);
/* Returns a reachable node that can run the image but not supply it, or NULL. */
const char *image_converted_holder(const struct api_cache *cache, const Model__ImageCopies *copies);
bool image_is_in_docker_of(const Model__ImageCopies *copies, const char *node);
bool image_is_in_backup(const Model__Backup *backup, const char *id); /* false for NULL */

#endif
