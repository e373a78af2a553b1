/* Checks an archive of an image from another node while it goes to Docker: it may bring one image, and no names. Docker checks the content:
 * an image's id is a digest that covers its configuration, which has those of the layers.
 *
 * Only what `docker save` writes is allowed, in the one way that it writes it: whatever two readers of tar or JSON could take differently is refused.
 * Threads: none; one owner. */
#ifndef ORCA_AGENT_IMAGES_IMAGE_ARCHIVE_H
#define ORCA_AGENT_IMAGES_IMAGE_ARCHIVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "orca-agent/docker/image_ids.h"

enum image_archive_entry { ARCHIVE_OPAQUE, ARCHIVE_MANIFEST, ARCHIVE_INDEX, ARCHIVE_REPOSITORIES, ARCHIVE_PAX, ARCHIVE_CONFIG, ARCHIVE_BLOB };

struct image_archive {
  uint8_t header[512];
  size_t have;                    /* bytes of the header */
  uint64_t left, padded;          /* of the current entry: its content, and with the rest of the last block */
  enum image_archive_entry entry; /* what that is */
  struct buf text;                /* its content, unless it is opaque */
  uint64_t pax_size;              /* of the next entry; 0: its header has it */
  bool after_pax, has_manifest, ended;
  struct image_ids ids;
  char config[IMAGE_ID_SIZE]; /* the digest of DIGEST.json; "": there is none */
  bool is_ambiguous;          /* Docker may take another configuration than that one */
};
void image_archive_init(struct image_archive *archive);
void image_archive_fini(struct image_archive *archive);
/* The next bytes, before they go on. -1: they must not. */
int image_archive_check(struct image_archive *archive, const uint8_t *data, size_t len, struct err *err);
/* After the last bytes, before Docker is told so. -1: the archive is not whole. */
int image_archive_check_end(const struct image_archive *archive, struct err *err);
/* Returns whether the image that Docker has made of the whole archive is the wanted one. Their ids differ between image stores. */
bool image_archive_has(const struct image_archive *archive, const char *wanted, const char *loaded);

#endif
