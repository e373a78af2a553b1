/* The list of an image's parts, which comes from a backup. */
#include <stdint.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "orca-agent/images/image_cache.h"
#include "tests/fuzz/fuzz.h"

#define DIGEST "0000000000000000000000000000000000000000000000000000000000000000"

static void write_file(const char *directory, const char *name, const void *data, size_t size) {
  AUTO_FREE char *path = xasprintf("%s/%s", directory, name);
  struct err err;
  if (file_write_unsynced(path, data, size, 0600, &err) < 0)
    abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  char directory[] = "/tmp/orca-fuzz-XXXXXX";
  if (!mkdtemp(directory))
    abort();
  write_file(directory, DIGEST, "x", 1);
  write_file(directory, DIGEST ".parts", data, size);

  /* An accepted list has only lines with the one part that exists. */
  struct err err;
  struct image_cache_reader *reader = image_cache_reader_new(directory, "sha256:" DIGEST, &err);
  size_t total = 0;
  uint8_t byte;
  for (size_t len = 1; reader && len; total += len)
    if (image_cache_read(reader, &byte, 1, &len, &err) < 0)
      abort();
  if (reader && total * sizeof DIGEST != size)
    abort();

  image_cache_reader_free(reader);
  if (file_remove_tree(directory) < 0)
    abort();
  return 0;
}
