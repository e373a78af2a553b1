#include "orca-agent/helpers/wasm/wasmtime_api.h"

#include <dlfcn.h>
#include <limits.h>
#include <unistd.h>

#include "common/subprocess.h"

#define X(result, name, parameters) result(*name) parameters;
WASMTIME_FUNCTIONS(X)
#undef X

/* POSIX lets dlsym() return functions, which ISO C can't convert from void *. */
static int find(void *library, const char *name, void *function, struct err *err) {
  void *found = dlsym(library, name);
  if (!found)
    return err_set(err, ERR_UNSUPPORTED, "%s has no %s: orca needs version %s", WASMTIME_LIBRARY, name, WASMTIME_VERSION);
  *(void **)function = found;
  return 0;
}

int wasmtime_load(struct err *err) {
  char path[PATH_MAX];
  if (subprocess_beside(WASMTIME_LIBRARY, path, err) < 0)
    return -1;
  if (access(path, R_OK) < 0)
    return err_set(err, ERR_NOT_FOUND, "%s is missing: install the package orca-wasm (in orca's source tree: make wasm)", path);
  void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
  if (!library)
    return err_set(err, ERR_UNSUPPORTED, "%s", dlerror());
#define X(result, name, parameters)                                                                                                                  \
  if (find(library, #name, &name, err) < 0)                                                                                                          \
    return -1;
  WASMTIME_FUNCTIONS(X)
#undef X
  return 0;
}
