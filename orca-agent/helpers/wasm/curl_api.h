/* libcurl, which is loaded only for components that make requests: with its libraries it takes more memory than a small module.
 * Threads: curl_load() before there are others. */
#ifndef ORCA_WASM_CURL_API_H
#define ORCA_WASM_CURL_API_H

#include <curl/curl.h>

#include "common/err.h"

/* clang-format off */
#define CURL_FUNCTIONS(X) \
  X(global_init) X(easy_init) X(easy_setopt) X(easy_getinfo) X(easy_pause) X(easy_strerror) X(easy_cleanup) \
  X(slist_append) X(slist_free_all) X(multi_init) X(multi_setopt) X(multi_add_handle) \
  X(multi_remove_handle) X(multi_perform) X(multi_poll) X(multi_info_read) X(multi_cleanup)
/* clang-format on */

struct curl_api {
#define X(name) typeof(curl_##name) *name;
  CURL_FUNCTIONS(X)
#undef X
};
extern struct curl_api curl;

/* May be called again. ERR_NOT_FOUND: the library is not installed. */
int curl_load(struct err *err);

#endif
