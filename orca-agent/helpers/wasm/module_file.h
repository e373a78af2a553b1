/* Reads a module from disk. Threads: any. */
#ifndef ORCA_WASM_MODULE_FILE_H
#define ORCA_WASM_MODULE_FILE_H

#include "common/buf.h"
#include "common/err.h"

#define MODULE_MAX ((size_t)256 << 20)

/* path: a file; or a folder with the module's parts, in the order of their names, as agents make it. Text (.wat) becomes binary. */
int module_read(const char *path, struct buf *to, struct err *err);

#endif
