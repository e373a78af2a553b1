/* Archives of `docker save`, and the configurations in them. */
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/file.h"
#include "orcactl/images/saved_image.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct saved_image image;
  struct err err;
  int fd = memfd_create("archive", MFD_CLOEXEC);
  if (fd < 0 || file_write_all(fd, data, size) < 0)
    abort();
  bool is_image = saved_image_read(fd, "app:1", &image, &err) == 0;
  for (size_t n = 0; is_image && n < image.config.layer_count; n++)
    if (image.layers[n].offset + image.layers[n].size > size)
      abort();
  buf_free(&image.text);
  close(fd);
  return 0;
}
