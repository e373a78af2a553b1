#include "orca-agent/helpers/wasm/curl_api.h"

#include <dlfcn.h>
#include <stdbool.h>

#define LIBRARY "libcurl.so.4"

struct curl_api curl;

int curl_load(struct err *err) {
  static bool loaded;
  if (loaded)
    return 0;
  void *library = dlopen(LIBRARY, RTLD_NOW);
  if (!library)
    return err_set(err, ERR_NOT_FOUND, "%.300s: install the package libcurl4", dlerror());
#define X(name)                                                                                                                                      \
  if (!(*(void **)&curl.name = dlsym(library, "curl_" #name)))                                                                                       \
    return err_set(err, ERR_UNSUPPORTED, LIBRARY " is too old: it has no curl_" #name);
  CURL_FUNCTIONS(X)
#undef X
  loaded = curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
  return loaded ? 0 : err_set(err, ERR_UNSUPPORTED, LIBRARY " failed to initialize");
}
