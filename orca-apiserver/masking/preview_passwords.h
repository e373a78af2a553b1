/* The environment from which an engine's `sanitize` takes the passwords of a preview's database. common/spec/engines/README.md describes it.
 * Threads: pure functions of the cache and keyring. */
#ifndef ORCA_APISERVER_MASKING_PREVIEW_PASSWORDS_H
#define ORCA_APISERVER_MASKING_PREVIEW_PASSWORDS_H

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/records.h"

struct preview_passwords {
  char **env; /* NAME=VALUE */
  size_t count, size;
};

/* Requires the preview's secrets. Call preview_passwords_fini() also after an error. */
int preview_passwords_collect(const struct api_cache *cache, const struct keyring *ring, const Model__Preview *preview, const char *service,
                              struct preview_passwords *passwords, struct err *err);
void preview_passwords_fini(struct preview_passwords *passwords); /* wipes them */

#endif
