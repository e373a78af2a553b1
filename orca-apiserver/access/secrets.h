/* Secrets. They are encrypted in the cache too, and decrypted only for the agent of a node that runs a service which uses them.
 *
 * The key's id, the project and the name are authenticated with each record, so a copied record can't be decrypted under another name. Threads: the
 * loop's; pure functions of cache and keyring. */
#ifndef ORCA_APISERVER_SECRETS_H
#define ORCA_APISERVER_SECRETS_H

#include "common/bus/bus.h"
#include "common/storec/storec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

#define SECRETS_VALUE_MAX ((size_t)64 << 10)
/* Limits for all secrets together, so that one transaction (KV_MAX_OPS, KV_MAX_TXN) can encrypt them again. */
#define SECRETS_COUNT_MAX 9000u
#define SECRETS_BYTES_MAX ((size_t)3584 << 10)
#define KEY_SECRETS_CURRENT KEY_SECRETS "key" /* its key_id names the current key */

/* The id of the current key; "": no secret has been encrypted yet. */
const char *secrets_current_key(const struct api_cache *cache, uint64_t *mod);
/* The secret of exactly this project ("": global); NULL: none. */
const Model__Secret *secrets_get(const struct api_cache *cache, const char *project, const char *name, uint64_t *mod);
/* The secret that a service of the project uses: the project's own, else the global one if the project gets it (projects.h). */
const Model__Secret *secrets_find(const struct api_cache *cache, const char *project, const char *name);
/* The secret that cluster.toml uses: the cluster's own, else the global one. */
const Model__Secret *secrets_find_for_cluster(const struct api_cache *cache, const char *name);

/* The bytes that a secret needs in that transaction. */
size_t secrets_cost(const char *project, const char *name, size_t value_len);
size_t secrets_record_cost(const Model__Secret *secret); /* including its history link */
struct secrets_room {
  size_t count, bytes;
};
struct secrets_room secrets_room_used(const struct api_cache *cache);
int secrets_room_check(const struct secrets_room *room, struct err *err); /* -1: it is beyond the limits */
Model__Secret *secrets_new(const char *project, const char *name, const char *by);
/* Encrypts a value: sets key_id and sealed, which are freed with the message. */
int secrets_seal(const struct keyring_key *key, Model__Secret *secret, const void *value, size_t len, struct err *err);
int secrets_open(const struct keyring *ring, const Model__Secret *secret, struct buf *value, struct err *err);
bool secrets_has_value(const struct keyring *ring, const Model__Secret *secret, const void *value, size_t len); /* false if it is unreadable */

/* Appends a value of cluster.toml with its ${secrets.X}. The caller wipes `to`. */
int secrets_resolve(const struct api_cache *cache, const struct keyring *ring, const char *value, struct buf *to, struct err *err);

/* A setting of cluster.toml with its ${secrets.NAME} filled in. The caller wipes and frees it. NULL: a secret is missing. */
char *secrets_fill_in(const struct api_cache *cache, const struct keyring *ring, const char *text, struct err *err);
void secrets_text_free(char *text); /* wipes it first; accepts NULL */

/* Secrets that the apiserver itself uses are sealed and re-encrypted like the others, in scopes that no project can have. Services can't use them,
 * and the API doesn't list them. */
#define SECRETS_OF_WEBHOOKS ".webhooks"
#define SECRETS_OF_GIT ".git"
#define SECRETS_OF_REGISTRIES ".registries"
#define SECRETS_OF_USERS ".users"
#define SECRETS_FORMER ".former"
#define SECRETS_OF_CLUSTER ".cluster" /* people set and list these, and only cluster.toml can name them */
/* The name in SECRETS_OF_GIT of a project's key; project "": of the cluster's. */
void secrets_git_key_name(const char *project, char out[KEY_MAX]);
bool secrets_has_git_key(const struct api_cache *cache, const char *project);
bool secrets_is_internal(const Model__Secret *secret);
/* Adds such a secret to txn. Increment ring->sealing until the transaction has ended. */
int secrets_put_internal(const struct api_cache *cache, const struct keyring *ring, const char *scope, const char *name, const struct buf *value,
                         int64_t now_ms, struct storec_txn *txn, struct err *err);
void secrets_delete_internal(const char *scope, const char *name, struct storec_txn *txn);
/* Appends the value; the caller wipes it. -1: it is missing, or can't be decrypted. */
int secrets_open_internal(const struct api_cache *cache, const struct keyring *ring, const char *scope, const char *name, struct buf *value,
                          struct err *err);
/* Requires that the key is still current when the transaction commits; mod is the revision of its record. */
void secrets_require_current_key(struct storec_txn *txn, const struct keyring *ring, const struct keyring_key *key, uint64_t mod);
/* For a transaction with anything else that the current key has encrypted: it conflicts with a rotation that was committed meanwhile. */
void secrets_if_key_stays(const struct api_cache *cache, struct storec_txn *txn);

/* The current versions of the secrets that a spec uses, each once; version 0: missing. The caller frees the list. */
void secrets_versions(const struct api_cache *cache, const Model__ServiceSpec *spec, Model__SecretVersion ***ret, size_t *ret_count);
void secrets_versions_free(Model__SecretVersion **list, size_t count);
bool secrets_any_missing(const struct api_cache *cache, const Model__ServiceSpec *spec); /* accepts NULL */
/* Whether secrets have changed since the container was created. */
bool secrets_are_newer(const struct api_cache *cache, const char *project, const Model__InstanceStatus *status);
bool secrets_is_waiting(const Model__InstanceStatus *status); /* whether the instance waits for a missing secret */
bool secrets_uses(const Model__ServiceSpec *spec, const char *name);
bool secrets_cluster_uses(const Model__ClusterSpec *cluster, const char *name);
/* The highest version that any container was created with: a secret that was deleted and set again needs a higher one. */
uint64_t secrets_highest_seen(const struct api_cache *cache, const char *name);

#endif
