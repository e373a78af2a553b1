/* Sends a saved image to the cluster: asks which layers are missing, sends those in parts, then the configuration. Threads: none; blocks. */
#ifndef ORCA_ORCACTL_IMAGES_IMAGE_PUSH_H
#define ORCA_ORCACTL_IMAGES_IMAGE_PUSH_H

#include "orcactl/core/ctl.h"
#include "orcactl/images/saved_image.h"

/* project: a valid name. Prints a line for each layer. *ret: the API's answer, with "layers_sent" and "bytes_sent"; the caller decrefs it. */
int image_push(struct ctl *ctl, const char *project, const char *name, const struct saved_image *image, json_t **ret, struct err *err);

#endif
