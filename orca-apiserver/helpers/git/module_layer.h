/* Finds the WebAssembly module in an artifact or image of a registry. Threads: pure functions. */
#ifndef ORCA_GIT_MODULE_LAYER_H
#define ORCA_GIT_MODULE_LAYER_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

/* The digest of the layer that has the module, "sha256:…". Of an index it is that of the manifest to read next, and *is_index is set. Borrowed from
 * the manifest; NULL: there is none, or it can't be told which. */
const char *module_layer_find(const json_t *manifest, bool *is_index, struct err *err);
/* Appends the module that a layer is, or that is in it: the layer may be a tar archive, and each may be compressed by gzip. */
int module_layer_unpack(const struct buf *layer, struct buf *to, struct err *err);

#endif
