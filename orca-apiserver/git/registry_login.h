/* Logins of registries for tasks of orca-git, with their passwords. Threads: the loop's. */
#ifndef ORCA_APISERVER_REGISTRY_LOGIN_H
#define ORCA_APISERVER_REGISTRY_LOGIN_H

#include <jansson.h>

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/records.h"

/* {"username", "password"}: how services of the project log in at the registry; both are "" without a login. NULL: err. */
json_t *registry_login_for(const struct api_cache *cache, const struct keyring *ring, const char *project, const char *host, struct err *err);
/* [{"host", "project", "username", "password"}]; project "": for all. One that can't be decrypted is logged and left out. */
json_t *registry_login_all(const struct api_cache *cache, const struct keyring *ring);

#endif
