#include "orca-agent/images/image_archive.h"

#include <stdlib.h>
#include <string.h>

#include "common/json.h"

#define BLOCK 512u
#define TEXT_MAX ((size_t)4 << 20)
#define BLOB_MAX ((size_t)1 << 20) /* a larger one is a layer */
#define DIGITS "0123456789"
#define COUNT(list) (sizeof(list) / sizeof *(list))

/* Fields of a ustar header. */
enum { NAME_LEN = 100, SIZE_AT = 124, SIZE_LEN = 12, TYPE_AT = 156, LINK_AT = 157, MAGIC_AT = 257, PREFIX_AT = 345 };

/* `#` stands for a digest: 64 digits of hex. */
static const struct {
  const char *name;
  char type;
  enum image_archive_entry entry;
} entries[] = {
    {"manifest.json", '0', ARCHIVE_MANIFEST},
    {"repositories", '0', ARCHIVE_REPOSITORIES},
    {"#.json", '0', ARCHIVE_CONFIG},
    {"#/", '5', ARCHIVE_OPAQUE},
    {"#/VERSION", '0', ARCHIVE_OPAQUE},
    {"#/json", '0', ARCHIVE_OPAQUE},
    {"#/layer.tar", '0', ARCHIVE_OPAQUE},
    {"#/layer.tar", '2', ARCHIVE_OPAQUE}, /* a layer that the image has twice */
    /* from Docker 25 on */
    {"index.json", '0', ARCHIVE_INDEX},
    {"oci-layout", '0', ARCHIVE_OPAQUE},
    {"blobs/", '5', ARCHIVE_OPAQUE},
    {"blobs/sha256/", '5', ARCHIVE_OPAQUE},
    {"blobs/sha256/#", '0', ARCHIVE_BLOB},
    /* before an entry of 8 GiB or more */
    {"#/PaxHeaders.0/layer.tar", 'x', ARCHIVE_PAX},
    {"blobs/sha256/PaxHeaders.0/#", 'x', ARCHIVE_PAX},
};

void image_archive_init(struct image_archive *archive) {
  *archive = (struct image_archive){.text = BUF_INIT(TEXT_MAX)};
}

void image_archive_fini(struct image_archive *archive) {
  buf_free(&archive->text);
  image_ids_fini(&archive->ids);
}

static int refuse(struct err *err, const char *what) {
  return err_set(err, ERR_DENIED, "the archive from another node is not a single untagged image: %s", what);
}

static bool matches(const char *text, const char *pattern) {
  for (; *pattern; pattern++) {
    if (*pattern == '#' ? strspn(text, DIGITS "abcdef") != 64 : *text != *pattern)
      return false;
    text += *pattern == '#' ? 64 : 1;
  }
  return !*text;
}

/* ---- entries that could name images ---- */

static bool is_manifest(const json_t *json) {
  const json_t *image = json_array_get(json, 0), *tags = json_object_get(image, "RepoTags");
  const char *config = json_text(image, "Config");
  json_each(layer, json_object_get(image, "Layers")) {
    const char *path = json_string_value(layer);
    if (!path || !(matches(path, "#/layer.tar") || matches(path, "blobs/sha256/#")))
      return false;
  }
  return json_array_size(json) == 1 && image_json_has_only(image, (const char *const[]){"Config", "RepoTags", "Layers", "LayerSources", NULL}) &&
         (matches(config, "#.json") || matches(config, "blobs/sha256/#")) && !json_array_size(tags);
}

static bool has_name(const json_t *json) {
  const json_t *annotations = json_object_get(json, "annotations");
  return json_object_get(annotations, "io.containerd.image.name") || json_object_get(annotations, "org.opencontainers.image.ref.name");
}

static bool is_index(const json_t *json) {
  const json_t *list = json_object_get(json, "manifests"), *image = json_array_get(list, 0);
  return image_json_has_only(json, (const char *const[]){"schemaVersion", "mediaType", "manifests", "annotations", NULL}) &&
         json_array_size(list) == 1 &&
         image_json_has_only(image, (const char *const[]){"mediaType", "digest", "size", "platform", "annotations", NULL}) && !has_name(json) &&
         !has_name(image);
}

/* Records "LENGTH KEY=VALUE\n", of sizes and times: others can give the next entry another name or layout. */
static bool read_pax(struct image_archive *a) {
  const char *at = buf_str(&a->text), *end = at + a->text.len;
  while (at < end) {
    char *key;
    unsigned long len = *at >= '1' && *at <= '9' ? strtoul(at, &key, 10) : 0;
    if (!len || *key++ != ' ')
      return false;
    bool is_size = strncmp(key, "size=", 5) == 0;
    if (!is_size && strncmp(key, "mtime=", 6) != 0 && strncmp(key, "atime=", 6) != 0 && strncmp(key, "ctime=", 6) != 0)
      return false;
    const char *value = strchr(key, '=') + 1;
    size_t digits = strspn(value, is_size ? DIGITS : DIGITS ".");
    if (value[digits] != '\n' || len != (size_t)(value + digits + 1 - at) || (is_size && (*value < '1' || digits > 15)))
      return false;
    if (is_size)
      a->pax_size = strtoull(value, NULL, 10);
    at += len;
  }
  return true;
}

/* Up to version 24 Docker writes the configuration as DIGEST.json, and no manifest with a digest. */
static void note_config(struct image_archive *a) {
  char id[IMAGE_ID_SIZE];
  image_id_of(buf_str(&a->text), a->text.len, id);
  a->is_ambiguous |= *a->config != 0;
  if (memcmp(a->header, strchr(id, ':') + 1, 64) == 0)
    memcpy(a->config, id, sizeof id);
  else
    a->is_ambiguous = true;
}

static bool read_json(struct image_archive *a) {
  json_t *json = json_loadb(buf_str(&a->text), a->text.len, JSON_REJECT_DUPLICATES, NULL);
  bool ok;
  if (a->entry == ARCHIVE_MANIFEST) {
    a->is_ambiguous |= !matches(json_text(json_array_get(json, 0), "Config"), "#.json");
    a->has_manifest = ok = is_manifest(json);
  } else if (a->entry == ARCHIVE_INDEX) {
    a->is_ambiguous = true;
    ok = is_index(json);
  } else {
    ok = json_is_object(json) && !json_object_size(json);
  }
  json_decref(json);
  return ok;
}

static int end_entry(struct image_archive *a, struct err *err) {
  bool ok = !buf_failed(&a->text);
  if (ok && a->entry == ARCHIVE_BLOB)
    image_ids_add_blob(&a->ids, buf_str(&a->text), a->text.len);
  else if (ok && a->entry == ARCHIVE_CONFIG)
    note_config(a);
  else if (ok)
    ok = a->entry == ARCHIVE_PAX ? read_pax(a) : read_json(a);
  buf_free(&a->text);
  a->text = BUF_INIT(TEXT_MAX);
  a->entry = ARCHIVE_OPAQUE;
  return ok ? 0 : refuse(err, "it has tags, additional images or unknown fields");
}

/* ---- headers ---- */

/* Eleven octal digits. */
static bool read_size(const uint8_t *field, uint64_t *ret) {
  *ret = 0;
  for (int i = 0; i < SIZE_LEN - 1; i++) {
    if (field[i] < '0' || field[i] > '7')
      return false;
    *ret = *ret << 3 | (uint64_t)(field[i] - '0');
  }
  return !field[SIZE_LEN - 1];
}

static int begin_entry(struct image_archive *a, struct err *err) {
  static const uint8_t zeros[BLOCK];
  char name[NAME_LEN + 1] = "", link[NAME_LEN + 1] = "", type = (char)a->header[TYPE_AT];
  a->have = 0;
  if (memcmp(a->header, zeros, BLOCK) == 0) { /* without a manifest Docker reads the oldest format, which has names elsewhere */
    a->ended = true;
    return a->has_manifest ? 0 : refuse(err, "it has no manifest");
  }
  if (a->ended || memcmp(a->header + MAGIC_AT, "ustar", 6) != 0 || memcmp(a->header + MAGIC_AT + 6, "00", 2) != 0 || a->header[PREFIX_AT] ||
      !read_size(a->header + SIZE_AT, &a->left))
    return refuse(err, "a header is not plain ustar");
  memcpy(name, a->header, NAME_LEN);
  memcpy(link, a->header + LINK_AT, NAME_LEN);
  size_t i = 0;
  while (i < COUNT(entries) && (entries[i].type != type || !matches(name, entries[i].name)))
    i++;
  if (a->pax_size)
    a->left = a->pax_size;
  bool has_content = type == '0' || type == 'x';
  if (i == COUNT(entries) || (a->left && !has_content) || !matches(link, type == '2' ? "../#/layer.tar" : "") || (a->after_pax && type != '0'))
    return refuse(err, "it has an unknown entry");
  a->entry = entries[i].entry == ARCHIVE_BLOB && a->left > BLOB_MAX ? ARCHIVE_OPAQUE : entries[i].entry;
  a->after_pax = type == 'x';
  a->pax_size = 0;
  a->padded = (a->left + BLOCK - 1) / BLOCK * BLOCK;
  return a->entry != ARCHIVE_OPAQUE && !a->left ? end_entry(a, err) : 0;
}

int image_archive_check(struct image_archive *a, const uint8_t *data, size_t len, struct err *err) {
  while (len) {
    size_t n;
    if (a->padded) {
      n = len < a->padded ? len : (size_t)a->padded;
      size_t content = n < a->left ? n : (size_t)a->left;
      if (a->entry != ARCHIVE_OPAQUE)
        buf_add(&a->text, data, content);
      a->left -= content;
      a->padded -= n;
      if (a->entry != ARCHIVE_OPAQUE && !a->left && end_entry(a, err) < 0)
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

int image_archive_check_end(const struct image_archive *a, struct err *err) {
  return a->ended ? 0 : refuse(err, "it is truncated");
}

bool image_archive_has(const struct image_archive *a, const char *wanted, const char *loaded) {
  /* For an archive without an index containerd writes the manifest itself, of the only configuration. */
  return image_ids_match(&a->ids, wanted, loaded) || (!a->is_ambiguous && strcmp(a->config, wanted) == 0);
}
