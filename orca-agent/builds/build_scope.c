#include "orca-agent/builds/build_scope.h"

#include <assert.h>
#include <strings.h>

#include "common/cleanup.h"
#include "common/context/dockerfile.h"
#include "common/image_ref.h"

bool build_scope_excludes(const char *built, const char *image) {
  size_t host = strlen(IMAGE_REF_BUILT);
  assert(strncmp(built, IMAGE_REF_BUILT, host) == 0);

  return strncasecmp(image, IMAGE_REF_BUILT, host) == 0 && strncmp(image, built, host + strcspn(built + host, "/") + 1) != 0;
}

static const char *find_tag(json_t *names, const char *image) {
  const char *name;
  json_t *tag;
  json_object_foreach(names, name, tag) {
    if (image_ref_same(name, image))
      return json_string_value(tag);
  }
  return NULL;
}

int build_scope_apply(const char *built, const struct context_file *dockerfile, const json_t *args, json_t *names, struct buf *out, struct err *err) {
  if (dockerfile->size > DOCKERFILE_MAX)
    return err_set(err, ERR_TOO_LARGE, "%s is larger than 1 MiB: move its inline content to files", dockerfile->path);

  AUTO(dockerfile_images_free) struct dockerfile_images images = dockerfile_images_find((const char *)dockerfile->data, dockerfile->size, args);
  if (images.count > DOCKERFILE_IMAGES_MAX)
    return err_set(err, ERR_TOO_LARGE, "%s has more than %d image references: use stage names", dockerfile->path, DOCKERFILE_IMAGES_MAX);

  size_t copied = 0;
  for (size_t i = 0; i < images.count; i++) {
    const struct dockerfile_image *image = &images.list[i];
    if (build_scope_excludes(built, image->name))
      return err_set(err, ERR_DENIED, "%s:%u: " BUILD_SCOPE_REFUSAL, dockerfile->path, image->line, image->name);

    const char *tag = find_tag(names, image->name);
    if (!tag)
      continue;

    assert(image->start >= copied);
    buf_add(out, dockerfile->data + copied, image->start - copied);
    buf_add_str(out, tag);
    copied = image->end;
  }

  buf_add(out, dockerfile->data + copied, dockerfile->size - copied);
  return buf_failed(out) ? err_set(err, ERR_MEMORY, "out of memory for the Dockerfile") : 0;
}
