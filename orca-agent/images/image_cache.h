/* A master's image cache: the archives of built and pushed images that the cluster's backups contain. It is a directory, so the master's Docker
 * never loads images of projects that may not run there.
 *
 * An archive is split around its large entries, and each part is stored under its SHA-256, so images share their common layers. ID.parts lists the
 * parts of an image, one per line; their concatenation is the archive. Threads: one owner; at most one writer per directory. */
#ifndef ORCA_AGENT_IMAGES_IMAGE_CACHE_H
#define ORCA_AGENT_IMAGES_IMAGE_CACHE_H

#include "common/buf.h"
#include "common/err.h"

/* Returns whether the image's list and all its parts exist. id: "sha256:…". */
bool image_cache_has(const char *directory, const char *id);
/* Lists the paths of up to `limit` files that none of the images needs. The caller frees them with free_strings(). */
int image_cache_unused(const char *directory, char *const *ids, size_t id_count, size_t limit, char ***ret_paths, size_t *ret_count, struct err *err);

struct image_cache_writer;
struct image_cache_writer *image_cache_writer_new(const char *directory, const char *id);
void image_cache_writer_free(struct image_cache_writer *writer); /* accepts NULL */
/* Fails if the data is not an image archive, or before the disk fills up. */
int image_cache_write(struct image_cache_writer *writer, const uint8_t *data, size_t len, struct err *err);
int image_cache_write_end(struct image_cache_writer *writer, struct err *err);
/* Makes the image visible. Call it after image_cache_write_end(), once the file system has been synced. */
int image_cache_commit(const struct image_cache_writer *writer, struct err *err);

struct image_cache_reader;
struct image_cache_reader *image_cache_reader_new(const char *directory, const char *id, struct err *err); /* NULL: err */
void image_cache_reader_free(struct image_cache_reader *reader);
/* Reads the next bytes of the archive. *ret_len is 0 at its end. */
int image_cache_read(struct image_cache_reader *reader, uint8_t *data, size_t size, size_t *ret_len, struct err *err);

#endif
