#include "orca-agent/host_path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in the kernel */

static int fail(int number) {
  errno = number;
  return -1;
}

/* realpath(), but a hidden part is copied. Sets errno. */
static int resolve(const char *path, char out[PATH_MAX]) {
  char rest[PATH_MAX], target[PATH_MAX];
  size_t len = 0, links = 0;
  bool hidden = false;
  if (realpath(path, out))
    return 0;
  if (errno != EACCES || *path != '/' || snprintf(rest, sizeof rest, "%s", path) >= PATH_MAX)
    return -1;
  *out = 0;
  for (const char *at = rest; *(at += strspn(at, "/"));) {
    int part = (int)strcspn(at, "/");
    const char *name = at;
    at += part;
    if (part == 1 && *name == '.')
      continue;
    if (part == 2 && strncmp(name, "..", 2) == 0) {
      if (hidden) /* where it leads depends on links that can't be seen */
        return fail(EACCES);
      len = len ? (size_t)(strrchr(out, '/') - out) : 0;
      out[len] = 0;
      continue;
    }
    if (snprintf(out + len, PATH_MAX - len, "/%.*s", part, name) >= (int)(PATH_MAX - len))
      return fail(ENAMETOOLONG);
    ssize_t got = readlink(out, target, sizeof target);
    if (got < 0 && errno != EINVAL && errno != EACCES)
      return -1;
    if (got < 0) {
      hidden |= errno == EACCES;
      len += (size_t)part + 1;
      continue;
    }
    if (++links > LINKS_MAX || (size_t)got + strlen(at) >= sizeof target)
      return fail(ELOOP);
    memcpy(target + got, at, strlen(at) + 1);
    at = memcpy(rest, target, strlen(target) + 1);
    len = *target == '/' ? 0 : len;
    out[len] = 0;
  }
  return len ? 0 : fail(EACCES);
}

static bool below(const char *path, const char *allowed) {
  size_t len = strlen(allowed);
  return strncmp(path, allowed, len) == 0 && (len == 1 || path[len] == 0 || path[len] == '/');
}

int host_path_resolve(const char *path, const Model__ClusterSpec *cluster, char out[PATH_MAX], struct err *err) {
  char allowed[PATH_MAX];
  if (resolve(path, out) < 0)
    return err_errno(err, errno, "%s", path);
  /* The target of a symbolic link must be allowed too: otherwise a link below an allowed path could reach any file. */
  const Model__Policy *policy = cluster ? cluster->policy : NULL;
  for (size_t n = 0; policy && n < policy->n_allow_host_paths; n++)
    if (resolve(policy->allow_host_paths[n], allowed) == 0 && below(out, allowed))
      return 0;
  return err_set(err, ERR_DENIED, "[policy] allow_host_paths does not allow %s", out);
}

/* resolve() for a path whose end is missing. *ret_existing: the length of the part of `out` that is there. */
static int resolve_missing(const char *path, char out[PATH_MAX], size_t *ret_existing) {
  char start[PATH_MAX];
  size_t len = strlen(path);
  if (*path != '/' || len >= sizeof start)
    return fail(EINVAL);
  memcpy(start, path, len + 1);
  while (resolve(len ? start : "/", out) < 0) {
    if (errno != ENOENT || !len)
      return -1;
    len = (size_t)(strrchr(start, '/') - start);
    start[len] = 0;
  }
  size_t at = *ret_existing = strcmp(out, "/") == 0 ? 0 : strlen(out);
  for (const char *rest = path + len; *(rest += strspn(rest, "/"));) {
    int part = (int)strcspn(rest, "/");
    if (part == 2 && strncmp(rest, "..", 2) == 0)
      return fail(EINVAL);
    if (part != 1 || *rest != '.')
      at += (size_t)snprintf(out + at, PATH_MAX - at, "/%.*s", part, rest);
    if (at >= PATH_MAX)
      return fail(ENAMETOOLONG);
    rest += part;
  }
  return 0;
}

bool host_path_may_be_missing(const char *path, const Model__ClusterSpec *cluster, char out[PATH_MAX], size_t *ret_seen) {
  const Model__Policy *policy = cluster ? cluster->policy : NULL;
  char allowed[PATH_MAX];
  size_t ignored;
  struct err err;
  bool is_allowed = false;
  if (resolve_missing(path, out, ret_seen) < 0)
    return false;
  for (size_t n = 0; policy && n < policy->n_allow_host_paths; n++)
    is_allowed |= resolve_missing(policy->allow_host_paths[n], allowed, &ignored) == 0 && below(out, allowed);
  int hidden = host_path_find_link(out, &err);
  if (hidden > 0)
    *ret_seen = (size_t)hidden;
  return is_allowed && hidden >= 0 && out[*ret_seen] && strcmp(out, "/") != 0;
}

int host_path_contains(const char *directory, const char *path, struct err *err) {
  char prefix[PATH_MAX], resolved[PATH_MAX] = "/";
  size_t existing;

  for (size_t len = 0; path[len];) {
    len += strspn(path + len, "/");
    len += strcspn(path + len, "/");
    snprintf(prefix, sizeof prefix, "%.*s", (int)len, path);

    if (resolve_missing(prefix, resolved, &existing) < 0)
      return errno == ENOTDIR ? 0 : err_errno(err, errno, "%s", prefix);
    if (below(resolved, directory))
      return 1;
  }
  return host_path_find_link(resolved, err) == 0 ? 0 : -1;
}

/* Replaces *folder by its entry. Returns 0 or an errno; ELOOP: the entry is a link. */
static int enter(int *folder, const char *name, size_t len) {
  char copy[NAME_MAX + 1];
  struct stat st;
  if (len >= sizeof copy)
    return ENAMETOOLONG;
  memcpy(copy, name, len);
  copy[len] = 0;
  int fd = openat(*folder, copy, O_PATH | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0)
    return errno;
  close(*folder);
  *folder = fd;
  if (fstat(fd, &st) < 0)
    return errno;
  return S_ISLNK(st.st_mode) ? ELOOP : 0;
}

/* Part by part, since systemd's RestrictSUIDSGID turns openat2(2) off. */
int host_path_find_link(const char *path, struct err *err) {
  if (*path != '/')
    return err_set(err, ERR_DENIED, "%s is not an absolute path", path);
  int folder = open("/", O_PATH | O_CLOEXEC), error = folder < 0 ? errno : 0, seen = 0;
  for (const char *at = path; !error && *(at += strspn(at, "/"));) {
    size_t len = strcspn(at, "/");
    error = enter(&folder, at, len);
    at += len;
    seen = error ? seen : (int)(at - path);
  }
  if (folder >= 0)
    close(folder);
  if (!error || error == ENOENT)
    return 0;
  if (error == ELOOP)
    return err_set(err, ERR_DENIED,
                   "%s or a parent directory was replaced by a symbolic link: deploy or restart the service to validate the path again", path);
  if (error != EACCES || !seen)
    return err_errno(err, error, "cannot check %s for symbolic links", path);
  err_set(err, ERR_DENIED, "cannot check %s for symbolic links: grant the agent access with `setfacl -m u:orca-agent:x %.*s`", path, seen, path);
  return seen;
}
