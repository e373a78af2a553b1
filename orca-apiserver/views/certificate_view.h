/* JSON of a name's certificate, for `cert list` and `cert explain`. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CERTIFICATE_VIEW_H
#define ORCA_APISERVER_CERTIFICATE_VIEW_H

#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"

/* Adds the fields of a certificate in the list. domain: as the service writes it. */
void certificate_view_summary(const struct api_cache *cache, int64_t now_ms, const char *domain, struct api_json *json);
/* Adds what `cert explain` shows besides: which certificate serves the name, its issuer, failures, and what to do. name: in ASCII. */
void certificate_view_detail(const struct api_cache *cache, int64_t now_ms, const char *name, struct api_json *json);

#endif
