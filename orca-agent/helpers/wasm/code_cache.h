/* Compiled modules on disk, so that only a node's first instance of a large module waits for the compiler.
 *
 * The files are machine code that runs unchecked: the folder must belong to one service or user, and no module may see it. Every failure only means
 * that the module is compiled. Threads: one owner. */
#ifndef ORCA_WASM_CODE_CACHE_H
#define ORCA_WASM_CODE_CACHE_H

#include <stddef.h>
#include <stdint.h>

#include "orca-agent/helpers/wasm/module.h"

#define CODE_CACHE_MODULE_MIN ((size_t)256 << 10) /* bytes; smaller ones are compiled in a moment */
#define CODE_CACHE_FILES 3                        /* those that were used last are kept */

struct code_cache {
  int folder; /* -1: there is no cache */
  char name[65];
};

/* Opens options->cache, which may be NULL. Waits while another process has it open: that one may be compiling the same module. */
struct code_cache code_cache_open(const uint8_t *binary, size_t len, const struct wasm_options *options);
/* A descriptor of the compiled module, which the caller closes. -1: it is not there. */
int code_cache_get(const struct code_cache *cache);
/* Copies the compiled module from the descriptor, and deletes the oldest files. */
void code_cache_put(const struct code_cache *cache, int compiled);
void code_cache_close(struct code_cache *cache);

#endif
