/* The history of secret values that deploys have replaced.
 *
 * A deploy links the new value to the record of the former value (former_secrets.h), which keeps its own link. `secrets set` stores no link, so
 * nothing can go back past a value that was set explicitly. Key rotation re-encrypts the whole chain. Threads: the loop's. */
#ifndef ORCA_APISERVER_SECRET_HISTORY_H
#define ORCA_APISERVER_SECRET_HISTORY_H

#include <jansson.h>

#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/record_writer.h"

/* Returns the service's entry in the deploy that set this value, or NULL. */
const Model__SecretUser *secret_history_user(const Model__Secret *secret, const Model__Service *service);
/* Adds a service to a link. `service` is its record after the change, while the cache still has the state before it. */
void secret_history_add_user(Model__SecretLink *link, const struct api_cache *cache, const Model__Service *service);
uint64_t secret_history_next_version(const Model__Secret *secret);

/* The next two return `secret` itself or the record of a former value. NULL: the former value is no longer stored. */

/* The value before the deploys that tried to replace this stable revision and generation. */
const Model__Secret *secret_history_at_stable(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service,
                                              uint64_t revision, uint64_t generation);
/* The value with which the service last ran this revision. */
const Model__Secret *secret_history_at_revision(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service,
                                                uint64_t revision);
/* The value for a new container, never NULL. The scheduler rolls back before secrets are restored, so a stable instance gets the former value. */
const Model__Secret *secret_history_for_instance(const struct api_cache *cache, const Model__Secret *secret, const Model__Instance *instance);

/* All members are borrowed. The transaction conflicts with a key rotation, and with any other change of the same secrets. */
struct secret_edit {
  struct record_writer *writer;
  const struct keyring *ring;
  const char *actor;
  struct storec_txn *txn;
};

/* Call once for a transaction that creates secrets. The cluster's first secret also records the current key. */
int secret_history_begin(const struct secret_edit *edit, struct err *err);
int secret_history_create(const struct secret_edit *edit, const char *project, const char *name, const json_t *value, struct err *err);
/* Replaces the value of `secret`, a record in the cache. link: borrowed; NULL: the former value is never restored. */
int secret_history_replace(const struct secret_edit *edit, const Model__Secret *secret, const json_t *value, const Model__SecretLink *link,
                           struct err *err);
/* Restores a former value with its version. link: borrowed; NULL: the history continues as if the value had never been replaced. */
int secret_history_restore(const struct secret_edit *edit, const Model__Secret *secret, const Model__Secret *former, const Model__SecretLink *link,
                           struct err *err);
/* Keeps the value, and replaces or removes (NULL) its link. */
void secret_history_relink(const struct api_cache *cache, const Model__Secret *secret, Model__SecretLink *link, struct storec_txn *txn);

#endif
