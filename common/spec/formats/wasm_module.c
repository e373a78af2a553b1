/* Modules of WebAssembly services as files of a deploy. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec_set.h"

const char *spec_wasm_check(const uint8_t *binary, size_t len) {
  static const uint8_t module[] = {0, 'a', 's', 'm', 1, 0, 0, 0}, component[] = {0, 'a', 's', 'm', 0x0d, 0, 1, 0};
  bool known = len >= sizeof module && (memcmp(binary, module, sizeof module) == 0 || memcmp(binary, component, sizeof component) == 0);
  return known ? NULL : "is not a WebAssembly module: it must start with \\0asm and a module or component version";
}

const Model__Mount *spec_wasm_mount(const Model__ServiceSpec *spec) {
  for (size_t m = 0; spec && spec_is_wasm(spec) && m < spec->n_mounts; m++)
    if (strcmp(PB_STR(spec->mounts[m]->target), SPEC_WASM_TARGET) == 0 && spec->mounts[m]->n_files)
      return spec->mounts[m];
  return NULL;
}

void spec_wasm_add_parts(struct spec_set *set, Model__Mount *mount, const uint8_t *binary, size_t len) {
  for (size_t at = 0; at < len; at += SPEC_FILE_MAX) {
    size_t part = len - at < SPEC_FILE_MAX ? len - at : SPEC_FILE_MAX;
    char name[24];
    snprintf(name, sizeof name, "%04zu", at / SPEC_FILE_MAX);
    spec_repeated_add(&mount->base, "files", spec_set_store(set, name, xmemdup(binary + at, part), part, 0644));
  }
}

static int add_module(struct spec_set *set, Model__ServiceSpec *spec, const struct buf *binary, struct err *err) {
  uint8_t hash[32];
  char hex[65];
  const char *wrong = spec_wasm_check(binary->data, binary->len);
  crypto_sha256(binary->data, binary->len, hash);
  crypto_hex(hash, sizeof hash, hex);
  if (spec->module_sha256 && strcmp(hex, spec->module_sha256) != 0)
    return err_set(err, ERR_UNPROCESSABLE, "%s has SHA-256 %s, which does not match module_sha256: check the URL and the checksum", spec->module,
                   hex);
  if (wrong)
    return err_set(err, ERR_UNPROCESSABLE, "%s %s", spec->module, wrong);
  Model__Mount *mount = pb_new(&model__mount__descriptor);
  mount->source = xstrdup(SPEC_WASM_REMOTE);
  mount->target = xstrdup(SPEC_WASM_TARGET);
  spec_wasm_add_parts(set, mount, binary->data, binary->len);
  spec_repeated_add(&spec->base, "mounts", mount);
  return 0;
}

int spec_get_modules(struct spec_set *set, spec_get_fn *get, void *arg, struct err *err) {
  for (size_t i = 0; i < set->service_count; i++) {
    Model__ServiceSpec *spec = set->services[i];
    struct buf binary = BUF_INIT(SPEC_WASM_MODULE_MAX);
    if (!spec_is_wasm(spec) || !strstr(PB_STR(spec->module), "://"))
      continue;
    int rc = get(arg, PB_STR(spec->project), spec->module, &binary, err);
    if (rc < 0 && buf_failed(&binary))
      err_set(err, ERR_TOO_LARGE, "%.200s: " SPEC_WASM_TOO_LARGE, spec->module);
    if (rc == 0)
      rc = add_module(set, spec, &binary, err);
    buf_free(&binary);
    if (rc < 0)
      return err_context(err, "%s/%s: module", PB_STR(spec->project), PB_STR(spec->name));
  }
  return 0;
}
