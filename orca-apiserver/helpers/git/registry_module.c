#include "orca-apiserver/helpers/git/registry_module.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/spec/rules/spec_wasm.h"
#include "orca-apiserver/helpers/git/module_layer.h"
#include "common/registry_client.h"

#define MANIFEST_MAX ((size_t)4 << 20)
#define MANIFEST_MS 15000L
#define LAYER_MS 40000L
#define MANIFEST_TYPES                                                                                                                               \
  "application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.v2+json, "      \
  "application/vnd.docker.distribution.manifest.list.v2+json"

/* Gets what has this digest: "sha256:…". */
static int get_by_digest(struct registry *r, const char *path, const char *digest, const struct registry_want *want, struct registry_answer *a,
                         struct err *err) {
  uint8_t hash[32];
  char hex[65];
  if (!image_ref_is_id(digest))
    return err_set(err, ERR_UNPROCESSABLE, "has a digest that is not SHA-256");
  if (registry_fetch(r, path, want, a, err) < 0)
    return -1;
  crypto_sha256(buf_str(&a->body), a->body.len, hash);
  crypto_hex(hash, sizeof hash, hex);
  return strcmp(hex, digest + 7) == 0 ? 0 : err_set(err, ERR_CORRUPT, "the registry returned content that does not match %s: try again", digest);
}

/* tag: or a digest. */
static json_t *get_manifest(struct registry *r, const char *name, const char *tag, struct err *err) {
  static const struct registry_want want = {.accept = MANIFEST_TYPES, .max = MANIFEST_MAX, .ms = MANIFEST_MS};
  struct registry_answer a = {0};
  char path[REGISTRY_URL_MAX];
  snprintf(path, sizeof path, "/v2/%.300s/manifests/%.130s", name, tag);
  int rc = image_ref_is_id(tag) ? get_by_digest(r, path, tag, &want, &a, err) : registry_fetch(r, path, &want, &a, err);
  json_t *manifest = rc == 0 ? json_loadb(buf_str(&a.body), a.body.len, 0, NULL) : NULL;
  if (rc == 0 && !manifest)
    err_set(err, ERR_UNPROCESSABLE, "the registry returned no manifest");
  else if (rc < 0 && err->code == ERR_NOT_FOUND)
    err_set(err, ERR_NOT_FOUND, "not found in the registry: check the name and tag, and that it has been pushed");
  buf_free(&a.body);
  return manifest;
}

static int get_layer(struct registry *r, const char *name, const char *digest, struct buf *to, struct err *err) {
  static const struct registry_want want = {.max = SPEC_WASM_MODULE_MAX, .ms = LAYER_MS, .redirects = true};
  struct registry_answer a = {0};
  char path[REGISTRY_URL_MAX];
  snprintf(path, sizeof path, "/v2/%.300s/blobs/%.130s", name, digest);
  int rc = get_by_digest(r, path, digest, &want, &a, err);
  if (rc < 0 && err->code == ERR_TOO_LARGE)
    err_set(err, ERR_TOO_LARGE, "its layer is " SPEC_WASM_TOO_LARGE);
  else if (rc == 0)
    rc = module_layer_unpack(&a.body, to, err);
  buf_free(&a.body);
  return rc;
}

int registry_module_get(const char *image, const json_t *login, struct buf *to, struct err *err) {
  struct image_ref ref;
  struct registry registry;
  bool is_index = false;
  if (image_ref_parse(image, &ref) < 0)
    return err_set(err, ERR_INVALID, "%.300s: must be REGISTRY/NAME:TAG", image);
  registry_init(&registry, ref.registry, json_text(login, "username"), json_text(login, "password"));
  json_t *manifest = get_manifest(&registry, ref.path, *ref.digest ? ref.digest : ref.tag, err);
  const char *digest = manifest ? module_layer_find(manifest, &is_index, err) : NULL;
  if (digest && is_index) {
    json_t *index = manifest;
    manifest = get_manifest(&registry, ref.path, digest, err);
    json_decref(index);
    digest = manifest ? module_layer_find(manifest, &is_index, err) : NULL;
    if (digest && is_index) {
      err_set(err, ERR_UNPROCESSABLE, "is a nested image index, which is not supported");
      digest = NULL;
    }
  }
  int rc = digest ? get_layer(&registry, ref.path, digest, to, err) : -1;
  json_decref(manifest);
  return rc == 0 ? 0 : err_context(err, "%.300s", image);
}

json_t *registry_module_read(const json_t *request) {
  struct err err;
  struct buf module = BUF_INIT(SPEC_WASM_MODULE_MAX);
  int rc = registry_module_get(json_text(request, "image"), request, &module, &err);
  char *text = xmalloc(CRYPTO_BASE64_LEN(module.len) + 1);
  if (rc == 0)
    crypto_base64(module.data, module.len, text);
  json_t *answer = rc == 0 ? json_pack("{s:s}", "module", text) : json_pack("{s:s}", "error", err.msg);
  free(text);
  buf_free(&module);
  return answer;
}
