#include "orca-apiserver/helpers/git/module_layer.h"

#include <stdint.h>
#include <string.h>
#include <zlib.h>

#include "common/json.h"

#define UNPACKED_MAX ((size_t)96 << 20) /* the largest module in a tar archive */
#define TAR_BLOCK 512u
#define REMEDY "push one with `oras push REGISTRY/NAME:TAG hello.wasm:application/wasm`"

/* ---- manifests ---- */

/* Of several platforms the one for WebAssembly; "unknown" is what builds say of attestations. */
static const char *find_manifest(const json_t *manifests, struct err *err) {
  const json_t *found = NULL, *only = NULL;
  size_t i, others = 0;
  json_t *one;
  json_array_foreach(manifests, i, one) {
    const char *architecture = json_text(json_object_get(one, "platform"), "architecture");
    if (strncmp(architecture, "wasm", 4) == 0) {
      found = found ? found : one;
    } else if (strcmp(architecture, "unknown") != 0) {
      only = one;
      others++;
    }
  }
  if (!found && others == 1)
    found = only;
  if (found)
    return json_text(found, "digest");
  err_set(err, ERR_UNPROCESSABLE, "is an image for %zu platforms, none of which is wasm: " REMEDY, others);
  return NULL;
}

static bool is_module_type(const char *type) {
  return strcmp(type, "application/wasm") == 0 || strcmp(type, "application/vnd.wasm.content.layer.v1+wasm") == 0;
}

const char *module_layer_find(const json_t *manifest, bool *is_index, struct err *err) {
  const json_t *layers = json_object_get(manifest, "layers"), *manifests = json_object_get(manifest, "manifests"), *found = NULL;
  size_t i, modules = 0, count = json_array_size(layers);
  json_t *one;
  *is_index = json_is_array(manifests);
  if (*is_index)
    return find_manifest(manifests, err);
  json_array_foreach(layers, i, one) if (is_module_type(json_text(one, "mediaType"))) {
    found = one;
    modules++;
  }
  if (!modules && count == 1)
    found = json_array_get(layers, 0);
  if (found && modules <= 1)
    return json_text(found, "digest");
  if (modules)
    err_set(err, ERR_UNPROCESSABLE, "contains %zu WebAssembly modules instead of one: push each under its own name", modules);
  else
    err_set(err, ERR_UNPROCESSABLE, "has %zu layers, but none of type application/wasm: " REMEDY, count);
  return NULL;
}

/* ---- layers ---- */

static bool is_module(const uint8_t *data, size_t len) {
  return len >= 8 && memcmp(data, "\0asm", 4) == 0;
}

/* Several compressed parts may follow each other. */
static int gunzip(const struct buf *from, struct buf *to, struct err *err) {
  z_stream z = {.next_in = from->data, .avail_in = (uInt)from->len};
  uint8_t piece[16384];
  int rc = inflateInit2(&z, 16 + MAX_WBITS);
  if (rc != Z_OK)
    return err_set(err, ERR_MEMORY, "not enough memory for a module");
  while (rc == Z_OK && !buf_failed(to)) {
    z.next_out = piece;
    z.avail_out = sizeof piece;
    rc = inflate(&z, Z_NO_FLUSH);
    if (rc == Z_OK || rc == Z_STREAM_END)
      buf_add(to, piece, sizeof piece - z.avail_out);
    if (rc == Z_STREAM_END && z.avail_in && *z.next_in == 0x1f) /* else it is padding */
      rc = inflateReset(&z);
  }
  inflateEnd(&z);
  if (buf_failed(to))
    return err_set(err, ERR_TOO_LARGE, "has a layer larger than %zu MiB", to->cap >> 20);
  return rc == Z_STREAM_END ? 0 : err_set(err, ERR_UNPROCESSABLE, "has a corrupt layer: decompression failed");
}

/* An octal number, as headers of tar have them. Larger ones have another form and are refused. */
static bool tar_size(const uint8_t *field, size_t *ret) {
  size_t size = 0, i = 0;
  for (; i < 12 && field[i] >= '0' && field[i] <= '7'; i++)
    size = size * 8 + (size_t)(field[i] - '0');
  *ret = size;
  return i && (i == 12 || field[i] == 0 || field[i] == ' ');
}

static int find_in_tar(const struct buf *tar, struct buf *to, struct err *err) {
  const uint8_t *module = NULL;
  size_t module_len = 0, count = 0, size;
  for (size_t at = 0; at + TAR_BLOCK <= tar->len && tar->data[at]; at += (size + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK) {
    const uint8_t *header = tar->data + at;
    at += TAR_BLOCK;
    if (memcmp(header + 257, "ustar", 5) != 0 || !tar_size(header + 124, &size) || size > tar->len - at)
      return err_set(err, ERR_UNPROCESSABLE, "has a corrupt layer: incomplete tar archive");
    if ((header[156] == '0' || header[156] == 0) && is_module(tar->data + at, size)) {
      module = tar->data + at;
      module_len = size;
      count++;
    }
  }
  if (count != 1)
    return err_set(err, ERR_UNPROCESSABLE, "has %zu WebAssembly modules in its layer instead of one: " REMEDY, count);
  return buf_add(to, module, module_len) == 0 ? 0 : err_set(err, ERR_TOO_LARGE, "has a module of more than %zu MiB", to->cap >> 20);
}

int module_layer_unpack(const struct buf *layer, struct buf *to, struct err *err) {
  struct buf unpacked = BUF_INIT(UNPACKED_MAX);
  bool packed = layer->len > 2 && layer->data[0] == 0x1f && layer->data[1] == 0x8b;
  int rc = packed ? gunzip(layer, &unpacked, err) : 0;
  const struct buf *content = packed ? &unpacked : layer;
  if (rc == 0 && is_module(content->data, content->len))
    rc = buf_add(to, content->data, content->len) == 0 ? 0 : err_set(err, ERR_TOO_LARGE, "is a module of more than %zu MiB", to->cap >> 20);
  else if (rc == 0 && content->len >= TAR_BLOCK && memcmp(content->data + 257, "ustar", 5) == 0)
    rc = find_in_tar(content, to, err);
  else if (rc == 0)
    rc = err_set(err, ERR_UNPROCESSABLE, "has a layer that is neither a WebAssembly module nor a tar archive containing one: " REMEDY);
  buf_free(&unpacked);
  return rc;
}
