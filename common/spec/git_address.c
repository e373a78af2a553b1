#include "common/spec/git_address.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* The host's first character, and the path after it; NULL: there is none. */
static const char *parts(const char *address, const char **path) {
  const char *scheme = strstr(address, "://"), *host = scheme ? scheme + 3 : address;
  const char *end = scheme ? strchr(host, '/') : strchr(host, ':'); /* git@HOST:PATH */
  *path = end ? end + 1 : scheme ? NULL : address;
  if (!scheme && !end)
    return NULL;
  size_t len = end ? (size_t)(end - host) : strlen(host);
  const char *at = memchr(host, '@', len);
  return at ? at + 1 : host;
}

bool git_address_name(const char *address, char out[GIT_NAME_MAX]) {
  const char *path;
  parts(address, &path);
  path = path ? path + strspn(path, "/") : "";
  size_t len = strlen(path);
  while (len && path[len - 1] == '/')
    len--;
  if (len > 4 && strncmp(path + len - 4, ".git", 4) == 0)
    len -= 4;
  out[0] = 0;
  if (!len || len >= GIT_NAME_MAX)
    return false;
  memcpy(out, path, len);
  out[len] = 0;
  return true;
}

bool git_address_web(const char *address, char out[GIT_NAME_MAX]) {
  const char *path, *host = parts(address, &path);
  bool plain = strncmp(address, "http://", 7) == 0, web = plain || strncmp(address, "https://", 8) == 0;
  size_t len = host ? strcspn(host, web ? "/" : "/:") : 0;
  if (!len || len > GIT_NAME_MAX - 10)
    return false;
  snprintf(out, GIT_NAME_MAX, "%s://%.*s", plain ? "http" : "https", (int)len, host);
  return true;
}

bool git_address_same(const char *a, const char *b) {
  char name_a[GIT_NAME_MAX], name_b[GIT_NAME_MAX];
  const char *path, *host_a = parts(a, &path), *host_b = parts(b, &path);
  if (!host_a || !host_b || !git_address_name(a, name_a) || !git_address_name(b, name_b))
    return false;
  size_t len = strcspn(host_a, "/:");
  return len == strcspn(host_b, "/:") && strncasecmp(host_a, host_b, len) == 0 && strcasecmp(name_a, name_b) == 0;
}
