#include "orca-agent/builds/context_index.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/context/ignore.h"

#define BLOCK 512u
#define PATHS_MAX ((size_t)128 << 20) /* bytes of memory for the list */
#define LINKS_MAX 16                  /* that are followed in a row */
#define IGNORE_MAX ((size_t)1 << 20)

struct header {
  char name[100], mode[8], uid[8], gid[8], size[12], modified[12], checksum[8], type, link[100], magic[6], version[2], user[32], group[32], major[8],
      minor[8], prefix[155], unused[12];
};

struct entry {
  struct context_file file;
  size_t position; /* in the archive, from 1; 0: a folder that only the paths of others name */
  bool hard_link, visible;
};

struct reader {
  struct entry *list;
  size_t count, capacity, bytes;
  char path[PATH_MAX], link[PATH_MAX]; /* of the next file, from a header before its own */
};

/* ---- paths ---- */

/* Like strcmp(), but a slash sorts before every other character. */
static int compare_paths(const char *a, const char *b) {
  while (*a && *a == *b) {
    a++;
    b++;
  }
  int x = *a == '/' ? 1 : *a ? (uint8_t)*a + 1 : 0, y = *b == '/' ? 1 : *b ? (uint8_t)*b + 1 : 0;
  return x - y;
}

static int by_path_and_position(const void *a, const void *b) {
  const struct entry *x = a, *y = b;
  int order = compare_paths(x->file.path, y->file.path);
  return order ? order : (x->position > y->position) - (x->position < y->position);
}

/* For entries too, which begin with their file. */
static int path_to_file(const void *path, const void *file) {
  return compare_paths(path, ((const struct context_file *)file)->path);
}

static struct entry *find(const struct reader *r, const char *path) {
  return r->count ? bsearch(path, r->list, r->count, sizeof *r->list, path_to_file) : NULL;
}

/* ---- the archive ---- */

static int damaged(struct err *err) {
  return err_set(err, ERR_INVALID, "the build context is not a complete tar or tar.gz archive");
}

static bool read_octal(const char *field, size_t len, uint64_t *ret) {
  size_t i = 0;
  *ret = 0;
  while (i < len && field[i] == ' ')
    i++;
  for (; i < len && field[i] >= '0' && field[i] <= '7'; i++)
    *ret = *ret * 8 + (uint64_t)(field[i] - '0');
  return i == len || !field[i] || field[i] == ' ';
}

/* Returns 1 for a header, 0 for the block of zeros that ends an archive, -1 for anything else. */
static int check_header(const uint8_t *block) {
  const struct header *h = (const void *)block;
  uint64_t sum = 0, stated;
  for (size_t i = 0; i < BLOCK; i++)
    sum += block[i];
  if (!sum)
    return 0;
  for (size_t i = 0; i < sizeof h->checksum; i++)
    sum = sum - (uint8_t)h->checksum[i] + ' ';
  return read_octal(h->checksum, sizeof h->checksum, &stated) && stated == sum ? 1 : -1;
}

bool context_index_is_header(const uint8_t *block) {
  return check_header(block) == 1;
}

static bool copy_path(char to[PATH_MAX], const void *from, size_t len) {
  len = strnlen(from, len);
  if (len >= PATH_MAX)
    return false;
  memcpy(to, from, len);
  to[len] = 0;
  return true;
}

/* Records are "LENGTH KEY=VALUE\n", where LENGTH counts all of it. */
static bool read_pax(struct reader *r, const char *text, size_t size) {
  for (size_t len; size; text += len, size -= len) {
    size_t at = 0;
    for (len = 0; at < size && at < 9 && text[at] >= '0' && text[at] <= '9'; at++)
      len = len * 10 + (size_t)(text[at] - '0');
    if (len > size || len < at + 2)
      return false;
    const char *record = text + at + 1;
    size_t n = len - at - 2;
    if (n >= 5 && memcmp(record, "path=", 5) == 0 && !copy_path(r->path, record + 5, n - 5))
      return false;
    if (n >= 9 && memcmp(record, "linkpath=", 9) == 0 && !copy_path(r->link, record + 9, n - 9))
      return false;
    if (n >= 11 && memcmp(record, "GNU.sparse.", 11) == 0)
      return false;
  }
  return true;
}

static void push(struct reader *r, struct entry entry) {
  r->bytes += sizeof entry + strlen(entry.file.path) + (entry.file.link ? strlen(entry.file.link) : 0);
  ARRAY_PUSH(r->list, r->count, r->capacity) = entry;
}

/* An archive need not list folders. Those above the previous file are known already. */
static void add_folders(struct reader *r, const char *path, int64_t modified_s) {
  const char *previous = r->count ? r->list[r->count - 1].file.path : "";
  for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
    size_t len = (size_t)(slash - path);
    if (strncmp(previous, path, len) != 0 || (previous[len] && previous[len] != '/'))
      push(r, (struct entry){.file = {.path = xstrndup(path, len), .mode = S_IFDIR | 0755, .modified_s = modified_s}});
  }
}

static void add_file(struct reader *r, const struct header *h, const uint8_t *data, size_t size) {
  uint64_t mode, modified;
  bool link = h->type == '1' || h->type == '2', posix = memcmp(h->magic, "ustar", sizeof h->magic) == 0;
  if (!*r->path)
    snprintf(r->path, sizeof r->path, "%.*s/%.100s", posix ? (int)sizeof h->prefix : 0, h->prefix, h->name);
  if (!*r->link)
    snprintf(r->link, sizeof r->link, "%.100s", h->link);
  context_path_clean(r->path);
  if (h->type == '1')
    context_path_clean(r->link);
  read_octal(h->mode, sizeof h->mode, &mode);
  if (!read_octal(h->modified, sizeof h->modified, &modified) || modified > INT64_MAX / 1000000000)
    modified = 0;
  if (!*r->path)
    return;
  mode_t type = h->type == '5' ? S_IFDIR : h->type == '2' ? S_IFLNK : S_IFREG;
  add_folders(r, r->path, (int64_t)modified);
  push(r, (struct entry){.file = {.path = xstrdup(r->path),
                                  .link = link ? xstrdup(r->link) : NULL,
                                  .data = data,
                                  .size = type == S_IFREG ? size : 0,
                                  .mode = type | (mode_t)(mode & 07777),
                                  .modified_s = (int64_t)modified},
                         .position = r->count + 1,
                         .hard_link = h->type == '1'});
}

static bool read_item(struct reader *r, const struct header *h, const uint8_t *data, size_t size) {
  switch (h->type) {
  case 'L':
    return copy_path(r->path, data, size);
  case 'K':
    return copy_path(r->link, data, size);
  case 'x':
    return read_pax(r, (const char *)data, size);
  case 'S': /* a sparse file */
    return false;
  default:
    if (strchr("01257", h->type)) /* also the NUL of old archives; devices and FIFOs are left out */
      add_file(r, h, data, size);
    *r->path = *r->link = 0;
    return true;
  }
}

static int read_archive(struct reader *r, const uint8_t *archive, size_t size, struct err *err) {
  for (size_t at = 0; at + BLOCK <= size;) {
    const struct header *h = (const void *)(archive + at);
    int kind = check_header(archive + at);
    uint64_t len;
    at += BLOCK;
    if (kind == 0)
      return 0;
    if (kind < 0 || !read_octal(h->size, sizeof h->size, &len) || len > size - at || !read_item(r, h, archive + at, (size_t)len))
      return damaged(err);
    if (r->bytes > PATHS_MAX)
      return err_set(err, ERR_TOO_LARGE, "the build context has too many files: exclude some with .dockerignore");
    at += ((size_t)len + BLOCK - 1) / BLOCK * BLOCK;
  }
  return damaged(err);
}

/* ---- the list ---- */

static void file_free(struct context_file *file) {
  free(file->path);
  free(file->link);
}

/* Of entries with one path, the last in the archive counts. */
static void sort(struct reader *r) {
  size_t kept = 0;
  if (r->count)
    qsort(r->list, r->count, sizeof *r->list, by_path_and_position);
  for (size_t i = 0; i < r->count; i++)
    if (i + 1 < r->count && strcmp(r->list[i].file.path, r->list[i + 1].file.path) == 0)
      file_free(&r->list[i].file);
    else
      r->list[kept++] = r->list[i];
  r->count = kept;
}

static int resolve_hard_links(struct reader *r, struct err *err) {
  for (struct entry *e = r->list; e && e < r->list + r->count; e++) {
    if (!e->hard_link)
      continue;
    const struct entry *to = find(r, e->file.link);
    if (!to || to->hard_link || S_ISDIR(to->file.mode))
      return damaged(err);
    char *path = e->file.path;
    free(e->file.link);
    e->file = to->file;
    e->file.path = path;
    e->file.link = xstrdup(to->file.link);
    e->hard_link = false;
  }
  return 0;
}

/* Returns the first symbolic link in the path, or else the file itself. *ret_len: how much of the path that is. */
static const struct entry *walk(const struct reader *r, char *path, size_t *ret_len) {
  for (size_t len = strcspn(path, "/");; len += 1 + strcspn(path + len + 1, "/")) {
    char next = path[len];
    path[len] = 0;
    const struct entry *e = find(r, path);
    path[len] = next;
    *ret_len = len;
    if (!e || !next || e->file.link)
      return e;
  }
}

/* The regular file NAME + SUFFIX; links are followed within the archive. NULL: there is none. */
static const struct context_file *open_file(const struct reader *r, const char *name, const char *suffix) {
  char *path = xasprintf("%s%s", name, suffix);
  const struct entry *e = NULL;
  for (int links = 0; links < LINKS_MAX; links++) {
    size_t len;
    context_path_clean(path);
    e = walk(r, path, &len);
    if (!e || !e->file.link)
      break;
    char *next = xasprintf("%.*s/../%s%s", *e->file.link == '/' ? 0 : (int)len, path, e->file.link, path + len);
    free(path);
    path = next;
  }
  free(path);
  return e && S_ISREG(e->file.mode) ? &e->file : NULL;
}

/* A folder that is ignored stays when something in it does. */
static void mark_visible(struct reader *r, const struct context_file *rules) {
  struct ignore ignore = {0};
  const char *next = ""; /* the first visible path after this one */
  if (rules)
    ignore_read(&ignore, (const char *)rules->data, rules->size);
  for (size_t i = r->count; i-- > 0;) {
    struct entry *e = &r->list[i];
    size_t len = strlen(e->file.path);
    e->visible = (strncmp(next, e->file.path, len) == 0 && next[len] == '/') || !ignore_matches(&ignore, e->file.path);
    if (e->visible)
      next = e->file.path;
  }
  ignore_free(&ignore);
}

static int make_index(struct context_index *ret, struct reader *r, const char *name, struct err *err) {
  static const struct context_file none;
  const char *dockerfile = name ? name : "Dockerfile", *slash = strrchr(dockerfile, '/');
  const struct context_file *file = name ? open_file(r, dockerfile, "") : &none, *rules = open_file(r, dockerfile, IGNORE_FILE);
  if (!file && strcmp(dockerfile, "Dockerfile") == 0)
    file = open_file(r, "dockerfile", "");
  if (!file)
    return err_set(err, ERR_NOT_FOUND, "%.200s not found in the build context: check [service.build] dockerfile", dockerfile);
  if (!rules)
    rules = open_file(r, "", IGNORE_FILE);
  if (rules && rules->size > IGNORE_MAX)
    return err_set(err, ERR_TOO_LARGE, "the build's " IGNORE_FILE " is larger than %zu KiB", IGNORE_MAX >> 10);
  mark_visible(r, rules);
  *ret = (struct context_index){.files = xcalloc(r->count, sizeof *ret->files), .dockerfile = *file};
  ret->dockerfile.path = xstrdup(slash ? slash + 1 : dockerfile);
  for (size_t i = 0; i < r->count; i++)
    if (r->list[i].visible) {
      ret->files[ret->count++] = r->list[i].file;
      r->list[i].file = (struct context_file){0};
    }
  return 0;
}

int context_index_read(struct context_index *ret, const uint8_t *archive, size_t size, const char *dockerfile, struct err *err) {
  struct reader r = {0};
  int rc = read_archive(&r, archive, size, err);
  if (rc == 0) {
    sort(&r);
    rc = resolve_hard_links(&r, err);
  }
  if (rc == 0)
    rc = make_index(ret, &r, dockerfile, err);
  for (size_t i = 0; i < r.count; i++)
    file_free(&r.list[i].file);
  free(r.list);
  return rc;
}

void context_index_free(struct context_index *index) {
  for (size_t i = 0; i < index->count; i++)
    file_free(&index->files[i]);
  free(index->files);
  file_free(&index->dockerfile);
  *index = (struct context_index){0};
}

const struct context_file *context_index_find(const struct context_index *index, const char *path) {
  return index->count ? bsearch(path, index->files, index->count, sizeof *index->files, path_to_file) : NULL;
}
