/* The secrets that come with a repository's settings. As in a deploy, a deployer may set them. Threads: the loop's. */
#ifndef ORCA_APISERVER_HANDLERS_REPOSITORIES_LINK_SECRETS_H
#define ORCA_APISERVER_HANDLERS_REPOSITORIES_LINK_SECRETS_H

#include "orca-apiserver/rest/api.h"

/* Checks the body's `secrets`. Faults never quote a value. */
void link_secrets_check(json_t *secrets, struct spec_faults *faults);

/* For `only_new`. ERR_CONFLICT: the project has a repository, or a secret that one of its services uses would change. `secrets` may be NULL. */
int link_secrets_check_only_new(const struct api *api, const char *project, json_t *secrets, struct err *err);

/* Adds the secrets that are new or have another value to the transaction. `secrets` may be NULL. */
int link_secrets_put(struct api_write *w, const char *project, json_t *secrets, struct storec_txn *txn, struct err *err);

#endif
