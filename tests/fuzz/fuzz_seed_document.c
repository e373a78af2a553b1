/* The sync records of a volume, which containers can modify, and sync requests. */
#include <endian.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/spec/seed/seed_document.h"
#include "tests/fuzz/fuzz.h"

static void require(bool condition) {
  if (!condition)
    abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_CLOSE int fd = memfd_create("document", 0);
  uint64_t encoded_size = htole64(size);
  require(file_write_all(fd, SEED_MAGIC, sizeof SEED_MAGIC - 1) == 0);
  require(file_write_all(fd, &encoded_size, sizeof encoded_size) == 0);
  require(file_write_all(fd, data, size) == 0);
  require(lseek(fd, 0, SEEK_SET) == 0);

  struct err err;
  AUTO(seed_document_free) struct seed_document document = {0};
  if (seed_document_read(fd, &document, &err) < 0)
    return 0;

  for (size_t i = 0; i < document.files.count; i++) {
    const char *path = document.files.entries[i].path;
    require(*path != '/' && strncmp(path, "../", 3) != 0 && !strstr(path, "/../"));
    require(seed_manifest_find(&document.files, path) == &document.files.entries[i]);
  }
  return 0;
}
