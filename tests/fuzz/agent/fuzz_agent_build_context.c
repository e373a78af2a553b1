/* The archive of a build's context, and the transfer of its files. */
#include <stdint.h>
#include <stdlib.h>

#include "orca-agent/builds/context_index.h"
#include "orca-agent/builds/file_sync.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct context_index index;
  struct err err;
  if (context_index_read(&index, data, size, "Dockerfile", &err) < 0)
    return 0;
  struct file_sync sync = {.files = index.files, .count = index.count};
  struct buf packet = BUF_INIT((size_t)1 << 20);
  for (size_t i = 0; i < index.count; i++) {
    if (context_index_find(&index, index.files[i].path) != &index.files[i])
      abort();
    file_sync_receive(&sync, (const uint8_t[]){8, 1, 24, (uint8_t)i}, 4);
  }
  while (file_sync_next(&sync, &packet))
    buf_reset(&packet);
  buf_free(&packet);
  file_sync_fini(&sync);
  context_index_free(&index);
  return 0;
}
