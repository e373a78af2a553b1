/* The images that `orcactl image push` has given a project, and the revisions that run them. A revision keeps the id that a name had when it was
 * made. Threads: pure functions of the cache; results are borrowed from it. */
#ifndef ORCA_APISERVER_PUSHED_IMAGES_H
#define ORCA_APISERVER_PUSHED_IMAGES_H

#include "orca-apiserver/state/records.h"

#define PUSHED_IMAGES_MAX 200u /* of a project */
#define PUSHED_TAGS_KEPT 5u    /* of a repository, beside those that revisions name */

/* Spellings of one name have the same key. False: it is no NAME or NAME:TAG. */
bool pushed_image_key(const char *project, const char *name, char out[KEY_MAX]);
/* A service or job whose present spec names the image; with `ever`, also one that a rollback or `undo` would give such a spec. NULL: none. */
const char *pushed_image_user(const struct api_cache *cache, const Model__PushedImage *image, bool ever);
/* Whether a push of `name` replaces the image, or makes it one too many of its repository. */
bool pushed_image_is_displaced(const struct api_cache *cache, const Model__PushedImage *image, const char *name);

/* The containers of a spec by number: its own, then its sidecars. These return the image, and the sidecar's name or "". */
const char *container_image(const Model__ServiceSpec *spec, size_t n);
const char *container_name(const Model__ServiceSpec *spec, size_t n);

/* Sets `pushed` of a new revision, which owns it then. */
void pushed_images_pin(const struct api_cache *cache, Model__Revision *revision);
/* Gives the main container of a new revision the image that its parent has pinned, or no pin. A later push must not give it another one. */
void pushed_images_share(Model__Revision *revision, const Model__Revision *parent);
/* The id of a pushed image that the revision's spec names, and that the revision does not have. NULL: there is none. */
const char *pushed_images_newer(const struct api_cache *cache, const Model__Revision *revision);
/* Stores the revision's pushed images as resolved, under the key of its status. */
void pushed_images_put_status(const Model__Revision *revision, const char *key, struct storec_txn *txn);

#endif
