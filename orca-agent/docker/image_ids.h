/* Finds out from the content of an archive whether two ids name the same image. Docker's classic store takes the digest of an image's configuration
 * as its id, the containerd image store that of its manifest or index: so an image changes its id on the way from one to the other.
 * Threads: none; one owner. */
#ifndef ORCA_AGENT_DOCKER_IMAGE_IDS_H
#define ORCA_AGENT_DOCKER_IMAGE_IDS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#define IMAGE_ID_SIZE 72 /* "sha256:…" */

struct image_ids { /* all zeroes at first */
  struct image_link *links;
  size_t count, size;
};
void image_ids_fini(struct image_ids *ids);

/* Returns whether it is an object without other members than these: Go takes keys in any case. keys: ends with NULL. */
bool image_json_has_only(const json_t *object, const char *const *keys);
void image_id_of(const void *content, size_t len, char out[IMAGE_ID_SIZE]);
/* Records what a blob refers to, if it is a manifest or an index. */
void image_ids_add_blob(struct image_ids *ids, const char *content, size_t len);
/* Returns whether the ID is that of a manifest or index, or of something that one refers to. */
bool image_ids_contain(const struct image_ids *ids, const char *id);
/* Returns whether the image that Docker has loaded is the wanted one, as far as the blobs prove it. */
bool image_ids_match(const struct image_ids *ids, const char *wanted, const char *loaded);

#endif
