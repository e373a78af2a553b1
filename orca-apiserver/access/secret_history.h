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
void secret_history_add_job(Model__SecretLink *link, const Model__Job *job);
/* Returns the link for a value from a secrets.enc.toml, which is set before its deploy. The caller frees it. NULL: there is nothing to restore. */
Model__SecretLink *secret_history_stage(const struct api_cache *cache, const char *project, const char *name, int64_t now_ms);
/* Whether the value has such a link, and is recent enough to belong to the current deploy. */
bool secret_history_awaits_deploy(const Model__Secret *secret, int64_t now_ms);
/* The same, and no service has started with the value, so it can be reverted. */
bool secret_history_is_staged(const struct api_cache *cache, const Model__Secret *secret, int64_t now_ms);
/* For a secret that does not exist: returns whether a revert has removed it in favor of a global one. */
bool secret_history_was_withdrawn(const struct api_cache *cache, const char *project, const char *name);
uint64_t secret_history_next_version(const Model__Secret *secret);

/* The next three return `secret` itself, the record of a former value, or the global secret that `secret` overrides. NULL: no longer stored. */

/* The value before the deploys that tried to replace this stable revision and generation. */
const Model__Secret *secret_history_at_stable(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service,
                                              uint64_t revision, uint64_t generation);
/* The value with which the service last ran this revision. */
const Model__Secret *secret_history_at_revision(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service,
                                                uint64_t revision);
/* The value before the deploy of the job's current revision. */
const Model__Secret *secret_history_before_job(const struct api_cache *cache, const Model__Secret *secret, const Model__Job *job);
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
int secret_history_create(const struct secret_edit *edit, const char *project, const char *name, const json_t *value, const Model__SecretLink *link,
                          struct err *err);
int secret_history_remove(const struct secret_edit *edit, const Model__Secret *secret, struct err *err);
/* Replaces the value of `secret`, a record in the cache. link: borrowed; NULL: the former value is never restored. */
int secret_history_replace(const struct secret_edit *edit, const Model__Secret *secret, const json_t *value, bool rotated,
                           const Model__SecretLink *link, struct err *err);
/* Restores a former value with its version. link: borrowed; NULL: the history continues as if the value had never been replaced. */
int secret_history_restore(const struct secret_edit *edit, const Model__Secret *secret, const Model__Secret *former, const Model__SecretLink *link,
                           struct err *err);
/* Keeps the value, and replaces or removes (NULL) its link. */
void secret_history_relink(const struct api_cache *cache, const Model__Secret *secret, Model__SecretLink *link, struct storec_txn *txn);
/* Marks a deployed value as set explicitly. */
void secret_history_confirm(const struct api_cache *cache, const Model__Secret *secret, struct storec_txn *txn);
/* Records that a deployed file has this explicitly set value, current or former, so that it does not expire. Returns whether txn has changed.
 * secret may be NULL. */
bool secret_history_mark_deployed(const struct api_cache *cache, const struct keyring *ring, const Model__Secret *secret, const void *value,
                                  size_t len, struct storec_txn *txn);

#endif
