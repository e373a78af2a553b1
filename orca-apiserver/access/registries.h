/* Logins of image registries, for the services of one project or of all. Threads: pure functions of cache and keyring. */
#ifndef ORCA_APISERVER_REGISTRIES_H
#define ORCA_APISERVER_REGISTRIES_H

#include "common/image_ref.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

#define REGISTRIES_MAX 256u /* one for each project network */
#define REGISTRY_HOST_MAX IMAGE_REF_HOST_MAX
#define REGISTRY_USER_MAX 256
#define REGISTRY_PASSWORD_MAX 8192

/* The name of its password among the internal secrets, and of its record after KEY_REGISTRIES. project "": all projects. */
void registry_id(const char *project, const char *host, char out[KEY_MAX]);

/* The login of exactly this project; NULL: none. */
const Model__Registry *registry_get(const struct api_cache *cache, const char *project, const char *host, uint64_t *mod);
/* The login that services of the project use: the project's own, else that of all projects. */
const Model__Registry *registry_for(const struct api_cache *cache, const char *project, const char *host);
/* Returns how long such credentials last at most, for registries that issue only temporary ones. 0: not known. */
int64_t registry_lifetime_ms(const char *host, const char *username);
/* Appends the password; the caller wipes it. */
int registry_password(const struct api_cache *cache, const struct keyring *ring, const Model__Registry *registry, struct buf *to, struct err *err);

#endif
