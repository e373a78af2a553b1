#include "common/image_ref.h"

#include <stdio.h>
#include <string.h>

static bool digest_valid(const char *s) {
  if (strncmp(s, "sha256:", 7) != 0 || strlen(s) != 71)
    return false;
  for (s += 7; *s; s++)
    if (!((*s >= '0' && *s <= '9') || (*s >= 'a' && *s <= 'f')))
      return false;
  return true;
}

bool image_ref_is_built(const char *text) {
  const char *at = strchr(text, '@');
  return strncmp(text, IMAGE_REF_BUILT, sizeof IMAGE_REF_BUILT - 1) == 0 && at && digest_valid(at + 1);
}

bool image_ref_is_id(const char *text) {
  return digest_valid(text);
}

static int copy(char *to, size_t size, const char *from, size_t len) {
  if (len == 0 || len >= size)
    return -1;
  memcpy(to, from, len);
  to[len] = 0;
  return 0;
}

static bool all_of(const char *s, const char *extra) {
  for (; *s; s++)
    if (!((*s >= 'a' && *s <= 'z') || (*s >= 'A' && *s <= 'Z') || (*s >= '0' && *s <= '9') || strchr(extra, *s)))
      return false;
  return true;
}

int image_ref_parse(const char *text, struct image_ref *ret) {
  struct image_ref ref = {.tag = ""};
  const char *at = strchr(text, '@');
  const char *end = at ? at : text + strlen(text);
  if (at && (!digest_valid(at + 1) || copy(ref.digest, sizeof ref.digest, at + 1, strlen(at + 1)) < 0))
    return -1;
  const char *slash = memchr(text, '/', (size_t)(end - text));
  const char *path = text;
  /* The first part is a registry when it looks like a host: a dot, a port, or localhost. */
  if (slash) {
    size_t len = (size_t)(slash - text);
    if (memchr(text, '.', len) || memchr(text, ':', len) || (len == 9 && memcmp(text, "localhost", 9) == 0)) {
      if (copy(ref.registry, sizeof ref.registry, text, len) < 0)
        return -1;
      path = slash + 1;
    }
  }
  const char *colon = memchr(path, ':', (size_t)(end - path));
  if (copy(ref.path, sizeof ref.path, path, (size_t)((colon ? colon : end) - path)) < 0)
    return -1;
  if (colon && copy(ref.tag, sizeof ref.tag, colon + 1, (size_t)(end - colon - 1)) < 0)
    return -1;
  if (!colon && !at)
    memcpy(ref.tag, "latest", sizeof "latest");
  if (!*ref.registry) {
    memcpy(ref.registry, "docker.io", sizeof "docker.io");
    if (!strchr(ref.path, '/')) {
      size_t len = strlen(ref.path);
      if (len + sizeof "library/" > sizeof ref.path)
        return -1;
      memmove(ref.path + 8, ref.path, len + 1);
      memcpy(ref.path, "library/", 8);
    }
  } else if (strcmp(ref.registry, "index.docker.io") == 0) {
    memcpy(ref.registry, "docker.io", sizeof "docker.io");
  }
  for (const char *c = ref.path; *c; c++)
    if (*c >= 'A' && *c <= 'Z')
      return -1;
  if (strspn(ref.registry, ".-:") || strspn(ref.path, "._-") || strspn(ref.tag, ".-") || strstr(ref.path, "/.") || strstr(ref.path, "/-"))
    return -1;
  if (!all_of(ref.registry, ".-:[]") || !all_of(ref.path, "._-/") || !all_of(ref.tag, "._-") || ref.path[0] == '/' || strstr(ref.path, "//"))
    return -1;
  *ret = ref;
  return 0;
}

bool image_ref_floats(const char *text) {
  struct image_ref ref;
  return image_ref_parse(text, &ref) == 0 && !*ref.digest && strcmp(ref.tag, "latest") == 0;
}

bool image_ref_same_repository(const char *a, const char *b) {
  struct image_ref ra, rb;
  return image_ref_parse(a, &ra) == 0 && image_ref_parse(b, &rb) == 0 && strcmp(ra.registry, rb.registry) == 0 && strcmp(ra.path, rb.path) == 0;
}

bool image_ref_registry_host(const char *text, char out[IMAGE_REF_HOST_MAX]) {
  const char *scheme = strstr(text, "://");
  char host[IMAGE_REF_HOST_MAX], image[IMAGE_REF_HOST_MAX + 8];
  struct image_ref ref;
  text = scheme ? scheme + 3 : text;
  size_t len = strcspn(text, "/");
  if (!len || len >= sizeof host)
    return false;
  snprintf(host, sizeof host, "%.*s", (int)len, text);
  if (strcmp(host, "index.docker.io") == 0 || strcmp(host, "registry-1.docker.io") == 0) /* as logins and Docker's own requests call it */
    snprintf(host, sizeof host, "docker.io");
  snprintf(image, sizeof image, "%s/x/y", host);
  if (image_ref_parse(image, &ref) < 0 || strcmp(ref.registry, host) != 0) /* a name without a dot or port is no host in an image's name */
    return false;
  memcpy(out, host, sizeof host);
  return true;
}

bool image_ref_same(const char *a, const char *b) {
  struct image_ref x, y;
  if (image_ref_parse(a, &x) < 0 || image_ref_parse(b, &y) < 0)
    return false;

  return strcmp(x.registry, y.registry) == 0 && strcmp(x.path, y.path) == 0 && strcmp(x.tag, y.tag) == 0 && strcmp(x.digest, y.digest) == 0;
}

bool image_error_is_rate_limit(const char *error) {
  return strstr(error, "toomanyrequests") || strstr(error, "Too Many Requests");
}
