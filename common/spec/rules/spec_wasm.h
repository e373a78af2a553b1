/* Services with runtime = "wasm". For the rest of orca they are containers that serve HTTP on SPEC_WASM_PORT: their routes come from `triggers`, and
 * the module is a mount, in parts of SPEC_FILE_MAX bytes. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SPEC_WASM_H
#define ORCA_COMMON_SPEC_SPEC_WASM_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/spec/spec_table.h"
#include "proto/model.pb-c.h"

#define SPEC_WASM_PORT 8080u
#define SPEC_WASM_TRIGGER_PORT 8081u /* where the apiserver delivers messages */
#define SPEC_WASM_TARGET "/module"   /* where the module's parts are mounted: 0000, 0001, … */
#define SPEC_WASM_CACHE "/.compiled" /* where the node's folder for the service's compiled code is mounted */
#define SPEC_WASM_AUTHORITIES "/etc/ssl/certs/ca-certificates.crt"

#define SPEC_WASM_REMOTE "module.wasm" /* source of that mount, when the module is not in the infra directory */

#define SPEC_WASM_MODULE_MAX ((size_t)80 << 20) /* bytes; they don't count towards SPEC_FILES_MAX */
#define SPEC_WASM_TOO_LARGE "larger than 80 MiB, the limit for a module: build it without debug information, shrink it with wasm-opt, or use an image"

#define SPEC_WASM_MEMORY (UINT64_C(16) << 20)           /* defaults of [service.wasm] */
#define SPEC_WASM_COMPONENT_MEMORY (UINT64_C(64) << 20) /* an interpreter takes 12 MiB before it runs */
#define SPEC_WASM_TIMEOUT_MS 10000u

static inline bool spec_is_wasm(const Model__ServiceSpec *spec) {
  return spec->has_runtime && spec->runtime == MODEL__RUNTIME__RUNTIME_WASM;
}
/* The node's file with the authorities that components trust. */
static inline const char *spec_wasm_authorities(void) {
  const char *named = getenv("SSL_CERT_FILE");
  return named && *named ? named : SPEC_WASM_AUTHORITIES;
}
/* What runs: the image, or the module. */
static inline const char *spec_program(const Model__ServiceSpec *spec) {
  const char *program = spec_is_wasm(spec) ? spec->module : spec->image;
  return program ? program : "";
}

/* "registry/name:tag" of a module "oci://registry/name:tag"; NULL: it is not in a registry. */
static inline const char *spec_wasm_image(const char *module) {
  return strncmp(module, "oci://", 6) == 0 ? module + 6 : NULL;
}

/* The mount with the parts of the service's module. NULL: it has none. */
const Model__Mount *spec_wasm_mount(const Model__ServiceSpec *spec);

struct spec_set;
/* NULL, or why the bytes are no module that orca can run: "is no WebAssembly module: …". */
const char *spec_wasm_check(const uint8_t *binary, size_t len);
/* Adds the module to the files of the set and of the mount, in parts. */
void spec_wasm_add_parts(struct spec_set *set, Model__Mount *mount, const uint8_t *binary, size_t len);
/* Gets the modules that are not in the infra directory, and adds them like its files. get: appends the module of a service of this project. -1: err
 * names the service. */
typedef int spec_get_fn(void *arg, const char *project, const char *module, struct buf *to, struct err *err);
int spec_get_modules(struct spec_set *set, spec_get_fn *get, void *arg, struct err *err);

/* Checks the keys of a service or job that depend on `runtime`, and fills in what follows from them. Called first of what concerns several keys. */
void spec_finish_wasm(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec);

#endif
