/* Warns of networks that are not what their users will expect: projects use one name that cluster.toml doesn't share, or a service shares none with
 * one that it depends on. Threads: pure function of its arguments. */
#ifndef ORCA_APISERVER_NETWORK_WARNINGS_H
#define ORCA_APISERVER_NETWORK_WARNINGS_H

#include <stdbool.h>

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

typedef void api_warn_fn(void *arg, const char *text);
/* Calls back with a warning for each such case of the set. Ignores projects that `sees` denies. */
void api_network_warnings(const struct api_cache *cache, const struct spec_set *set, bool (*sees)(void *arg, const char *project), void *sees_arg,
                          api_warn_fn *warn, void *warn_arg);

#endif
