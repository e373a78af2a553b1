/* Reads the configuration of an image (OCI Image Format, config.md). Threads: pure functions. */
#ifndef ORCA_COMMON_IMAGE_CONFIG_H
#define ORCA_COMMON_IMAGE_CONFIG_H

#include <stddef.h>

#include "common/err.h"

#define IMAGE_CONFIG_MAX ((size_t)1 << 20)
#define IMAGE_LAYERS_MAX 128u /* more than Docker runs */

struct image_config {
  char architecture[32];
  char layers[IMAGE_LAYERS_MAX][72]; /* "sha256:…" of their uncompressed content, the lowest first; one may come twice */
  size_t layer_count;
};

/* The text is untrusted. One in which Docker could find other layers than these is refused: Docker takes a layer that it has already by its digest
 * alone, whoever has brought it. */
int image_config_parse(const char *text, size_t len, struct image_config *ret, struct err *err);

#endif
