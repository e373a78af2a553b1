/* Gives a layer of an archive in gzip, which every Docker loads, whether it is there in gzip, in zstd or uncompressed. Threads: none; blocks. */
#ifndef ORCA_ORCACTL_IMAGES_LAYER_GZIP_H
#define ORCA_ORCACTL_IMAGES_LAYER_GZIP_H

#include "orcactl/images/saved_image.h"

/* Gets the next bytes, never none. -1 ends the layer. */
typedef int layer_gzip_fn(void *arg, const uint8_t *data, size_t len, struct err *err);
int layer_gzip(const struct file_range *layer, layer_gzip_fn *out, void *arg, struct err *err);

#endif
