/* Tells a folder of settings, whose files may go into the cluster's store, from a folder of data, whose files must not. In doubt it is data.
 *
 * Each function returns NULL, or why the folder is data. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SEED_KIND_H
#define ORCA_COMMON_SPEC_SEED_KIND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/spec/formats/folder_listing.h"

/* By the names and sizes of its files. The caller frees the result. */
char *seed_listing_is_data(const struct folder_listing *listing);
/* By the content of one of its files. The caller frees the result. */
char *seed_file_is_data(const char *path, const uint8_t *content, size_t len);

#endif
