/* Rules for creating and deleting tokens, without I/O.
 *
 * A root token (admin, for all projects, without expiry) can be deleted only while another one exists. A token can't grant more than its creator has,
 * in projects or lifetime. Tokens that cluster.toml declares are created and deleted with it, and other tokens can't use their names. A token's key
 * in the store is its name, which makes names unique; the key of the first token is "first", its name "admin". Threads: pure functions of the cache.
 */
#ifndef ORCA_APISERVER_TOKENS_H
#define ORCA_APISERVER_TOKENS_H

#include <stdbool.h>

#include "common/storec/storec.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/state/cache.h"

#define FIRST_TOKEN_ID "first"
#define RESTORED_TOKEN_ID "restored"
#define API_TOKEN_SCOPE_MAX 200
#define API_TOKENS_MAX 1000
#define API_TOKEN_PROJECTS_MAX 64
#define API_TOKEN_TEXT_MAX 64
#define API_TOKEN_KEPT_MS (INT64_C(7) * 24 * 3600 * 1000) /* expired tokens are listed for this time, and deleted when a new one is created */

/* Writes a new token: "orca_" and 52 letters and digits of 5 random bits each. The caller wipes it. */
int api_token_make_text(char out[API_TOKEN_TEXT_MAX], struct err *err);

/* Whether a token can see another: one that has access to no more projects than itself. NULL: sees none. */
bool api_token_sees(const Model__Token *who, const Model__Token *other);
const Model__Token *api_token_by_name(const struct api_cache *cache, const char *name, uint64_t *mod);
/* Whether it expired long enough ago to be deleted for a new one. */
bool api_token_is_over(const Model__Token *token, int64_t now_ms);
/* Whether `by` may create this token: unique name, not more rights than `by`, not too many tokens. */
int api_token_check_new(const struct api_cache *cache, const Model__Token *by, const Model__Token *new, int64_t now_ms, struct err *err);
/* Deletes a token and the personal tokens that it owns. The transaction commits only if a root token remains. */
int api_token_delete(const struct api_cache *cache, const Model__Token *token, struct storec_txn *txn, struct err *err);
/* Stores a changed copy of a cached record, unless another transaction changes that record first. */
void api_token_replace(const struct api_cache *cache, const Model__Token *token, struct storec_txn *txn);
/* Whoever created an invitation knows its link, and could use it to regain revoked permissions. */
void api_token_cancel_invitations(const struct api_cache *cache, const char *creator, struct storec_txn *txn);
void api_tokens_drop_expired(const struct api_cache *cache, int64_t now_ms, struct storec_txn *txn);

bool api_token_id_is_builtin(const char *id);                  /* created from a file on a master */
const char *api_token_only_project(const Model__Token *token); /* for events and the audit log; "" unless it has exactly one */
void api_token_scope_text(const Model__Token *token, char out[API_TOKEN_SCOPE_MAX]);

/* A personal token has a copy of its owner's role, projects and expiration. */
bool api_token_is_owned_by(const Model__Token *token, const Model__Token *owner);
void api_token_set_owner(Model__Token *token, const Model__Token *owner); /* borrows the owner's fields */
/* These fail if no root token would remain. `except` may be NULL. */
int api_tokens_delete_owned(const struct api_cache *cache, const Model__Token *owner, const Model__Token *except, struct storec_txn *txn,
                            struct err *err);
int api_tokens_follow_owner(const struct api_cache *cache, const Model__Token *owner, struct storec_txn *txn, struct err *err);

/* The settings as stored, without tokens, which are records of their own that only the apiserver reads. Borrows from `cluster`. */
Model__ClusterSpec api_cluster_without_tokens(const Model__ClusterSpec *cluster);
/* Whether the stored tokens match the declared ones. */
bool api_tokens_are_declared(const struct api_cache *cache, const Model__ClusterSpec *cluster);
/* Adds changes to txn that create, change and delete tokens as declared. txn NULL: only checks. */
int api_tokens_declare(const struct api_cache *cache, const Model__ClusterSpec *cluster, const char *actor, int64_t now_ms, struct storec_txn *txn,
                       struct err *err);

#endif
