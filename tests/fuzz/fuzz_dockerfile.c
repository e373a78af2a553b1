/* Image references in any text lie inside it, in order and without overlap. */
#include <stdlib.h>

#include "common/context/dockerfile.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct dockerfile_images images = dockerfile_images_find((const char *)data, size, NULL);

  size_t end = 0;
  for (size_t i = 0; i < images.count; i++) {
    const struct dockerfile_image *image = &images.list[i];
    if (image->start < end || image->end <= image->start || image->end > size)
      abort();
    end = image->end;
  }

  dockerfile_images_free(&images);
  return 0;
}
