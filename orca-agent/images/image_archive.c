#include "orca-agent/images/image_archive.h"

#include <jansson.h>
#include <string.h>

#define BLOCK 512u
#define TEXT_MAX ((size_t)4 << 20)
#define EXTENDED "extended" /* headers that can give the next entry another name */

static const char *const naming[] = {"manifest.json", "index.json", "repositories"};

void image_archive_init(struct image_archive *archive) {
  *archive = (struct image_archive){.text = BUF_INIT(TEXT_MAX)};
}

void image_archive_fini(struct image_archive *archive) {
  buf_free(&archive->text);
}

static int refuse(struct err *err) {
  return err_set(err, ERR_DENIED, "the archive from another node has other images than the one that was asked for, or names");
}

/* Octal digits, or a number of eight bytes behind 0x80. */
static uint64_t size_of(const uint8_t *field) {
  uint64_t size = 0;
  if (field[0] & 0x80) {
    for (int i = 4; i < 12; i++)
      size = size << 8 | field[i];
    return size;
  }
  for (int i = 0; i < 12 && field[i]; i++)
    if (field[i] >= '0' && field[i] <= '7')
      size = size << 3 | (uint64_t)(field[i] - '0');
  return size;
}

static bool has_names(const json_t *json) {
  static const char *const keys[] = {"io.containerd.image.name", "org.opencontainers.image.ref.name"};
  const json_t *annotations = json_object_get(json, "annotations"), *list = json_object_get(json, "manifests");
  size_t i;
  json_t *one;
  for (i = 0; i < sizeof keys / sizeof *keys; i++)
    if (json_object_get(annotations, keys[i]))
      return true;
  json_array_foreach(list, i, one) if (has_names(one)) return true;
  return false;
}

static bool is_allowed(const struct image_archive *a, const json_t *json) {
  if (strcmp(a->name, "repositories") == 0)
    return json_is_object(json) && json_object_size(json) == 0;
  if (strcmp(a->name, "index.json") == 0)
    return json_is_object(json) && json_array_size(json_object_get(json, "manifests")) == 1 && !has_names(json);
  return json_array_size(json) == 1 && json_array_size(json_object_get(json_array_get(json, 0), "RepoTags")) == 0;
}

static int end_entry(struct image_archive *a, struct err *err) {
  bool ok = !buf_failed(&a->text);
  if (strcmp(a->name, EXTENDED) == 0) {
    for (size_t i = 0; i < sizeof naming / sizeof *naming; i++)
      ok = ok && !memmem(buf_str(&a->text), a->text.len, naming[i], strlen(naming[i]));
  } else {
    json_t *json = json_loadb(buf_str(&a->text), a->text.len, JSON_REJECT_DUPLICATES, NULL);
    ok = ok && is_allowed(a, json);
    json_decref(json);
  }
  buf_free(&a->text);
  a->text = BUF_INIT(TEXT_MAX);
  a->name[0] = 0;
  return ok ? 0 : refuse(err);
}

static int begin_entry(struct image_archive *a, struct err *err) {
  char name[101] = "";
  const char *plain = name;
  memcpy(name, a->header, 100);
  while (strncmp(plain, "./", 2) == 0 || *plain == '/')
    plain += *plain == '/' ? 1 : 2;
  a->have = 0;
  a->left = size_of(a->header + 124);
  if (a->left > UINT64_MAX / 2)
    return refuse(err);
  a->padded = (a->left + BLOCK - 1) / BLOCK * BLOCK;
  if (strchr("xgLK", a->header[156]) && a->header[156])
    memcpy(a->name, EXTENDED, sizeof EXTENDED);
  for (size_t i = 0; i < sizeof naming / sizeof *naming; i++)
    if (strcmp(plain, naming[i]) == 0)
      memcpy(a->name, naming[i], strlen(naming[i]) + 1);
  return a->name[0] && !a->left ? end_entry(a, err) : 0;
}

int image_archive_check(struct image_archive *a, const uint8_t *data, size_t len, struct err *err) {
  while (len) {
    size_t n;
    if (a->padded) {
      n = len < a->padded ? len : (size_t)a->padded;
      size_t content = n < a->left ? n : (size_t)a->left;
      if (a->name[0])
        buf_add(&a->text, data, content);
      a->left -= content;
      a->padded -= n;
      if (a->name[0] && !a->left && end_entry(a, err) < 0)
        return -1;
    } else {
      n = BLOCK - a->have < len ? BLOCK - a->have : len;
      memcpy(a->header + a->have, data, n);
      a->have += n;
      if (a->have == BLOCK && begin_entry(a, err) < 0)
        return -1;
    }
    data += n;
    len -= n;
  }
  return 0;
}
