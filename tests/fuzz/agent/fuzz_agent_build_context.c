/* The archive of a build's context, its decompression, and the transfer of its files. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "orca-agent/builds/context_decoder.h"
#include "orca-agent/builds/context_index.h"
#include "orca-agent/builds/file_sync.h"
#include "tests/fuzz/fuzz.h"

#define UNPACKED_MAX ((size_t)1 << 20)

static bool decode(const uint8_t *data, size_t size, size_t piece, struct buf *tar) {
  static struct context_output out;
  struct context_decoder *decoder = context_decoder_new();
  struct err err;
  size_t at = 0;
  int rc;

  do {
    size_t len = size - at < piece ? size - at : piece;
    context_decoder_feed(decoder, data + at, len, at + len == size);
    at += len;

    do {
      rc = context_decoder_step(decoder, &out, &err);
      if (buf_add(tar, out.data, out.len) < 0)
        rc = -1;
    } while (rc > 0);
  } while (rc == 0 && at < size);

  context_decoder_free(decoder);
  return rc == 0;
}

static void transfer(const uint8_t *data, size_t size) {
  struct context_index index;
  struct err err;
  if (context_index_read(&index, data, size, "Dockerfile", &err) < 0)
    return;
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
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct buf whole = BUF_INIT(UNPACKED_MAX), split = BUF_INIT(UNPACKED_MAX);
  transfer(data, size);

  /* Only the output is compared: libzstd checks the window size only if a frame arrives in pieces. */
  if (decode(data, size, size, &whole) && decode(data, size, 1 + size % 61, &split)) {
    if (whole.len != split.len || memcmp(buf_str(&whole), buf_str(&split), whole.len) != 0)
      abort();
    transfer((const uint8_t *)buf_str(&whole), whole.len);
  }

  buf_free(&whole);
  buf_free(&split);
  return 0;
}
