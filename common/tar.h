/* Headers of tar archives (POSIX ustar). Threads: pure functions. */
#ifndef ORCA_COMMON_TAR_H
#define ORCA_COMMON_TAR_H

#include <stddef.h>
#include <stdint.h>

#define TAR_BLOCK ((size_t)512)

/* The header of a regular file of root, without a time: the same files make the same archive. name: at most 99 bytes. size: below 8 GiB. */
void tar_write_header(const char *name, unsigned mode, uint64_t size, char out[TAR_BLOCK]);

/* How many zero bytes fill the last block of a file of this size. */
static inline size_t tar_padding(uint64_t size) {
  return (size_t)(-size % TAR_BLOCK);
}

#endif
