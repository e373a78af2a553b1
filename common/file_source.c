#include "common/file_source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/spec/formats/read_file.h"
#include "common/to_utf8.h"

/* ---- paths ---- */

static bool is_parent(const char *part, size_t len) {
  return len == 2 && part[0] == '.' && part[1] == '.';
}

char *path_join(const char *folder, const char *path) {
  char *whole = *path == '/' ? xstrdup(path) : xasprintf("%s/%s", *folder ? folder : ".", path), *out = xmalloc(strlen(whole) + 2);
  size_t root = *whole == '/', len = root, kept = root; /* kept: the / or the leading .., which a further .. does not remove */
  *out = '/';
  for (const char *part = whole; *(part += strspn(part, "/"));) {
    size_t n = strcspn(part, "/");
    if (is_parent(part, n) && len > kept) {
      while (len > kept && out[--len] != '/')
        continue;
    } else if (!(n == 1 && *part == '.') && !(is_parent(part, n) && root)) {
      if (len > root)
        out[len++] = '/';
      memcpy(out + len, part, n);
      len += n;
      kept = is_parent(part, n) ? len : kept;
    }
    part += n;
  }
  if (!len)
    out[len++] = '.';
  out[len] = 0;
  free(whole);
  return out;
}

const char *path_below(const char *folder, const char *path) {
  size_t len = strlen(folder);
  const char *rest;
  if (strcmp(folder, path) == 0)
    return "";
  if (strcmp(folder, ".") == 0)
    rest = *path == '/' ? NULL : path;
  else if (strcmp(folder, "/") == 0)
    rest = *path == '/' ? path + 1 : NULL;
  else
    rest = strncmp(folder, path, len) == 0 && path[len] == '/' ? path + len + 1 : NULL;
  return rest && !is_parent(rest, strcspn(rest, "/")) ? rest : NULL;
}

/* ---- a folder ---- */

static const struct folder_source *folder_of(const struct file_source *source) {
  return (const struct folder_source *)source;
}

static struct {
  char *folder; /* NULL: this process has none */
  char *links;
  size_t links_len;
} checkout;

int folder_source_declare_checkout(const char *folder, const char *links, size_t len, struct err *err) {
  char *real = realpath(folder, NULL);
  if (!real)
    return err_errno(err, errno, "%s", folder);
  free(checkout.folder);
  free(checkout.links);
  checkout.folder = real;
  checkout.links = xmemdup(links, len);
  checkout.links_len = len;
  return 0;
}

static bool is_link_of_checkout(const struct folder_source *folder, const char *path) {
  char *whole = checkout.links_len ? path_join(folder->path, path) : NULL;
  const char *below = whole ? path_below(checkout.folder, whole) : NULL;
  bool found = false;
  for (size_t at = 0; below && !found && at < checkout.links_len; at += strlen(checkout.links + at) + 1)
    found = strcmp(checkout.links + at, below) == 0;
  free(whole);
  return found;
}

/* O_NOFOLLOW at every step: a link in a folder that others push to must not lead to this machine's files. -1: errno, which is ELOOP for a link and
 * EXDEV for a path outside. */
static int open_confined(int dir_fd, const char *path, int flags) {
  char *clean = path_join(".", path);
  int fd = path_below(".", clean) ? fcntl(dir_fd, F_DUPFD_CLOEXEC, 0) : (errno = EXDEV, -1);
  for (char *part = clean, *slash; fd >= 0 && part; part = slash) {
    struct stat st;
    if ((slash = strchr(part, '/')))
      *slash++ = 0;
    int next = openat(fd, part, (slash ? O_PATH : flags) | O_NOFOLLOW | O_CLOEXEC), cause = errno;
    if (next >= 0 && slash && (fstat(next, &st) < 0 || S_ISLNK(st.st_mode))) {
      close(next);
      next = -1;
      cause = ELOOP;
    }
    close(fd);
    errno = cause;
    fd = next;
  }
  int cause = errno;
  free(clean);
  errno = cause;
  return fd;
}

static int open_in(const struct folder_source *folder, const char *path, int flags, struct err *err) {
  int fd = folder->confined ? open_confined(folder->fd, path, flags) : openat(folder->fd, path, flags | O_CLOEXEC);
  if (fd >= 0)
    return fd;
  if (folder->confined && errno == ELOOP)
    return err_set(err, ERR_DENIED, "the path %s contains a symbolic link: links are not uploaded", path);
  if (folder->confined && errno == EXDEV)
    return err_set(err, ERR_DENIED, "%s is outside the project directory: move it into the project", path);
  return err_errno(err, errno, "%s", path);
}

static int describe(const struct file_source *source, const char *path, struct file_facts *ret, struct err *err) {
  const struct folder_source *folder = folder_of(source);
  struct err cause;
  struct stat st;
  int fd = open_in(folder, path, O_PATH, &cause);
  *ret = (struct file_facts){0};
  if (fd < 0 && cause.sys_errno != ENOENT && cause.sys_errno != ENOTDIR)
    return err_set(err, cause.code, "%s", cause.msg);
  if (fd < 0) {
    ret->kind = !folder->confined && fstatat(folder->fd, path, &st, AT_SYMLINK_NOFOLLOW) == 0 ? FILE_KIND_LINK : FILE_KIND_ABSENT;
    return 0;
  }
  int rc = fstat(fd, &st) < 0 ? err_errno(err, errno, "%s", path) : 0;
  close(fd);
  if (rc < 0)
    return -1;
  *ret = (struct file_facts){.mode = st.st_mode & 07777, .uid = st.st_uid, .gid = st.st_gid, .size = (uint64_t)st.st_size};
  ret->kind = S_ISREG(st.st_mode)   ? FILE_KIND_REGULAR
              : S_ISDIR(st.st_mode) ? FILE_KIND_FOLDER
              : S_ISLNK(st.st_mode) ? FILE_KIND_LINK
                                    : FILE_KIND_OTHER;
  if (ret->kind == FILE_KIND_REGULAR && is_link_of_checkout(folder, path))
    ret->kind = FILE_KIND_LINK;
  return 0;
}

static int read_file(const struct file_source *source, const char *path, struct buf *to, struct err *err) {
  int fd = open_in(folder_of(source), path, O_RDONLY | O_NONBLOCK | O_NOCTTY, err); /* a FIFO must not block */
  if (fd < 0)
    return -1;
  int rc = spec_read_fd(fd, path, to, err);
  close(fd);
  return rc;
}

static int by_name(const void *a, const void *b) {
  return strcmp(*(char *const *)a, *(char *const *)b);
}

void file_names_sort(char **names, size_t count) {
  if (count)
    qsort(names, count, sizeof *names, by_name);
}

static int list(const struct file_source *source, const char *path, char ***ret, size_t *ret_count, struct err *err) {
  int fd = open_in(folder_of(source), path, O_RDONLY | O_DIRECTORY, err);
  DIR *dir = fd < 0 ? NULL : fdopendir(fd);
  char **names = NULL;
  size_t count = 0, size = 0;
  if (!dir && fd >= 0) {
    err_errno(err, errno, "%s", path);
    close(fd);
  }
  if (!dir)
    return -1;
  for (const struct dirent *e; (errno = 0, e = readdir(dir));)
    if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
      ARRAY_PUSH(names, count, size) = xstrdup(e->d_name);
  int cause = errno;
  closedir(dir);
  if (cause) {
    free_strings(names, count);
    return err_errno(err, cause, "%s", path);
  }
  file_names_sort(names, count);
  *ret = names;
  *ret_count = count;
  return 0;
}

static char *locate(const struct file_source *source, const char *path) {
  const char *folder = folder_of(source)->path;
  return checkout.folder && path_below(checkout.folder, folder) ? NULL : path_join(folder, path);
}

int folder_source_open(struct folder_source *ret, const char *folder, bool confined, struct err *err) {
  *ret = (struct folder_source){.source = {describe, read_file, list, locate}, .fd = -1, .confined = confined};
  if (!(ret->path = realpath(folder, NULL)) || (ret->fd = open(ret->path, O_PATH | O_DIRECTORY | O_CLOEXEC)) < 0) {
    err_errno(err, errno, "%s", folder);
    folder_source_close(ret);
    return -1;
  }
  return 0;
}

void folder_source_close(struct folder_source *folder) {
  if (folder->fd >= 0)
    close(folder->fd);
  free(folder->path);
  folder->fd = -1;
  folder->path = NULL;
}

/* ---- any source ---- */

int file_source_read_link(const struct file_source *source, const char *path, char **ret, struct err *err) {
  char target[PATH_MAX], *real = source->locate ? source->locate(source, path) : NULL;
  if (real) {
    ssize_t len = readlink(real, target, sizeof target);
    free(real);
    if (len >= 0) /* what else is wrong with the path, `describe` says */
      *ret = xstrndup(target, (size_t)len);
    return len >= 0;
  }
  if (file_source_kind(source, path) != FILE_KIND_LINK)
    return 0;
  struct buf text = BUF_INIT(PATH_MAX);
  int rc = source->read(source, path, &text, err) < 0 ? -1 : 1;
  if (rc == 1)
    *ret = xstrdup(buf_str(&text));
  buf_free(&text);
  return rc;
}

int file_source_read_text(const struct file_source *source, const char *path, struct buf *to, struct err *err) {
  if (source->read(source, path, to, err) < 0)
    return -1;
  if (!text_needs_decoding(buf_str(to), to->len))
    return 0;
  struct buf utf8 = BUF_INIT(to->cap);
  int rc = text_to_utf8(buf_str(to), to->len, &utf8, err) < 0 ? err_context(err, "%s", path) : 0;
  buf_free(to);
  *to = utf8;
  return rc;
}

enum file_kind file_source_kind(const struct file_source *source, const char *path) {
  struct file_facts facts;
  return source->describe(source, path, &facts, NULL) < 0 ? FILE_KIND_ABSENT : facts.kind;
}
