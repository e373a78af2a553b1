/* Distinguishes explicitly set secret values from deployed ones. Threads: the loop's. */
#ifndef ORCA_APISERVER_SECRET_ORIGIN_H
#define ORCA_APISERVER_SECRET_ORIGIN_H

#include "orca-apiserver/state/cache.h"

/* Whether the current value was set explicitly. A record from an earlier release counts as rotated unless the audit log attributes it to a deploy. */
bool secret_is_rotated(const struct api_cache *cache, const Model__Secret *secret);

#endif
