/* An image in an archive as `docker save` writes it, with either image store; Podman, Buildah and kaniko write the same. Threads: none; blocks. */
#ifndef ORCA_ORCACTL_IMAGES_SAVED_IMAGE_H
#define ORCA_ORCACTL_IMAGES_SAVED_IMAGE_H

#include <stdint.h>

#include "common/buf.h"
#include "common/image_config.h"

struct file_range {
  int fd; /* borrowed */
  uint64_t offset, size;
};

struct saved_image {
  struct buf text; /* of the configuration */
  struct image_config config;
  struct file_range layers[IMAGE_LAYERS_MAX]; /* in the order of config.layers; compressed or not */
};

/* name: chooses among several images of the archive. The caller frees ret->text, also after -1. */
int saved_image_read(int fd, const char *name, struct saved_image *ret, struct err *err);

#endif
