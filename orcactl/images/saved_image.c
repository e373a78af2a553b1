#include "orcactl/images/saved_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/tar.h"

#define ENTRIES_MAX 100000u
#define NAME_LEN 100

enum { SIZE_AT = 124, SIZE_LEN = 12, TYPE_AT = 156, LINK_AT = 157, MAGIC_AT = 257 };

struct entry {
  char name[NAME_LEN + 1], link[NAME_LEN + 1]; /* link "": a regular file */
  struct file_range content;
};
struct entries {
  struct entry *list;
  size_t count, size;
};

static int refuse(struct err *err, const char *why) {
  return err_set(err, ERR_INVALID, "invalid `docker save` archive: %s", why);
}

static int read_range(const struct file_range *range, struct buf *to, struct err *err) {
  char *text = range->size <= IMAGE_CONFIG_MAX ? xmalloc(range->size + 1) : NULL;
  bool ok = text && pread(range->fd, text, range->size, (off_t)range->offset) == (ssize_t)range->size && buf_add(to, text, range->size) == 0;
  free(text);
  return ok ? 0 : refuse(err, "a metadata file is too large or unreadable");
}

/* ---- the entries ---- */

/* Octal digits, or base 256 for 8 GiB and more. */
static uint64_t size_of(const uint8_t *header) {
  char digits[SIZE_LEN + 1] = "";
  uint64_t size = 0;
  if (header[SIZE_AT] != 0x80)
    return strtoull(memcpy(digits, header + SIZE_AT, SIZE_LEN), NULL, 8);
  for (int i = 1; i < SIZE_LEN; i++)
    size = size << 8 | header[SIZE_AT + i];
  return size;
}

/* An extended header may have the size of the next entry; 0: it has none. */
static int read_extended_size(const struct file_range *range, uint64_t *ret, struct err *err) {
  struct buf text = BUF_INIT(IMAGE_CONFIG_MAX + 1);
  int rc = read_range(range, &text, err);
  const char *record = strstr(buf_str(&text), " size=");
  *ret = record ? strtoull(record + strlen(" size="), NULL, 10) : 0;
  buf_free(&text);
  return rc;
}

static int list_entries(int fd, struct entries *to, struct err *err) {
  struct stat file;
  uint8_t header[TAR_BLOCK];
  uint64_t extended_size = 0;
  if (fstat(fd, &file) < 0 || !S_ISREG(file.st_mode))
    return refuse(err, "not a regular file");
  for (uint64_t at = 0; pread(fd, header, sizeof header, (off_t)at) == sizeof header && *header;) {
    struct file_range content = {fd, at + TAR_BLOCK, extended_size ? extended_size : size_of(header)};
    char type = (char)header[TYPE_AT];
    if (memcmp(header + MAGIC_AT, "ustar", 5) != 0 || to->count == ENTRIES_MAX)
      return refuse(err, "not a tar file; if it is compressed, decompress it first");
    if (content.size > (uint64_t)file.st_size - content.offset)
      return refuse(err, "the file is truncated");
    extended_size = 0;
    if (type == 'x' && read_extended_size(&content, &extended_size, err) < 0)
      return -1;
    if (!type || strchr("012", type)) {
      struct entry *entry = &ARRAY_PUSH(to->list, to->count, to->size);
      *entry = (struct entry){.content = content};
      memcpy(entry->name, header, NAME_LEN);
      memcpy(entry->link, header + LINK_AT, NAME_LEN);
    }
    at = content.offset + content.size + tar_padding(content.size);
  }
  return 0;
}

static const char *without_dots(const char *path) {
  while (strncmp(path, "./", 2) == 0 || strncmp(path, "../", 3) == 0)
    path = strchr(path, '/') + 1;
  return path;
}

static const struct entry *entry_named(const struct entries *all, const char *name) {
  for (size_t n = 0; n < all->count; n++)
    if (strcmp(without_dots(all->list[n].name), without_dots(name)) == 0)
      return &all->list[n];
  return NULL;
}

/* A layer that the image has twice is a link, "../DIGEST/layer.tar". */
static int find_file(const struct entries *all, const char *name, struct file_range *ret, struct err *err) {
  const struct entry *entry = entry_named(all, name);
  if (entry && *entry->link)
    entry = entry_named(all, entry->link);
  if (!entry || *entry->link)
    return err_set(err, ERR_INVALID, "invalid `docker save` archive: %.100s is missing", name);
  *ret = entry->content;
  return 0;
}

/* ---- the image ---- */

static bool is_same_name(const char *a, const char *b) {
  struct image_ref x, y;
  return image_ref_parse(a, &x) == 0 && image_ref_parse(b, &y) == 0 && image_ref_same_repository(a, b) && strcmp(x.tag, y.tag) == 0;
}

static const json_t *choose_image(const json_t *manifest, const char *name) {
  json_each(image, manifest) {
    json_each(tag, json_object_get(image, "RepoTags")) {
      if (is_same_name(json_as_text(tag), name))
        return image;
    }
  }
  return json_array_size(manifest) == 1 ? json_array_get(manifest, 0) : NULL;
}

static int read_image(const struct entries *all, const json_t *image, struct saved_image *ret, struct err *err) {
  const json_t *layers = json_object_get(image, "Layers");
  struct file_range config;
  if (find_file(all, json_text(image, "Config"), &config, err) < 0 || read_range(&config, &ret->text, err) < 0 ||
      image_config_parse(buf_str(&ret->text), ret->text.len, &ret->config, err) < 0)
    return -1;
  if (json_array_size(layers) != ret->config.layer_count)
    return refuse(err, "the manifest and the configuration list different layers");
  for (size_t n = 0; n < ret->config.layer_count; n++)
    if (find_file(all, json_as_text(json_array_get(layers, n)), &ret->layers[n], err) < 0)
      return -1;
  return 0;
}

int saved_image_read(int fd, const char *name, struct saved_image *ret, struct err *err) {
  struct entries all = {0};
  struct file_range range;
  struct buf text = BUF_INIT(IMAGE_CONFIG_MAX + 1);
  int rc = -1;
  ret->text = BUF_INIT(IMAGE_CONFIG_MAX + 1);
  if (list_entries(fd, &all, err) == 0 && find_file(&all, "manifest.json", &range, err) == 0 && read_range(&range, &text, err) == 0) {
    json_t *manifest = json_loadb(buf_str(&text), text.len, 0, NULL);
    const json_t *image = choose_image(manifest, name);
    rc = image ? read_image(&all, image, ret, err) : err_set(err, ERR_INVALID, "the archive has no image %.200s", name);
    json_decref(manifest);
  }
  buf_free(&text);
  free(all.list);
  return rc;
}
