/* What a commit of the infra repository changes, compared with the one that was deployed before it. Its parts are the services and jobs,
 * cluster.toml, and each secrets.enc.toml; GitState.deployed has their hashes. Threads: pure functions. */
#ifndef ORCA_APISERVER_PUSH_CHANGES_H
#define ORCA_APISERVER_PUSH_CHANGES_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/model.pb-c.h"

/* Placeholders for a hash in GitState.deployed. They never equal a real hash. A space and the hash of the change follow, if known. */
#define PUSH_HASH_UNKNOWN "unknown" /* an unfinished deploy may have changed the part */
#define PUSH_HASH_BLOCKED "blocked" /* its change could undo a rollback */

/* The hash of a Compose service includes its project's secret values. This prefix and the part's name are the key of its hash without them. */
#define PUSH_SPEC_PREFIX "spec "

/* Returns the part's hash without secret values, or "". */
const char *push_spec_hash(const json_t *hashes, const char *name);
/* Returns a placeholder with that hash, which the caller frees. hashes: of the commit, or NULL. A removed part has an empty hash. */
char *push_placeholder(const char *word, const json_t *hashes, const Model__Pair *part);
bool push_is_blocked(const Model__Pair *part);

/* Returns an object with the hash of each part. deploy: the body of POST /deploy; encrypted: PROJECT → text, or NULL. */
json_t *push_hashes(const json_t *deploy, const json_t *encrypted);
/* Takes the parts that `state` (may be NULL) has with the same hash out of deploy and encrypted. Returns the names of those parts. */
json_t *push_leave_out_unchanged(const Model__GitState *state, const json_t *hashes, json_t *deploy, json_t *encrypted);
void push_remember(Model__GitState *state, json_t *hashes);
/* Invalidates the hashes of the parts that an unfinished deploy may have changed, so that a commit that reverts them is deployed.
 * hashes: of that deploy's commit; NULL: unknown. */
void push_forget_changed(Model__GitState *state, const json_t *hashes);
/* Returns {PROJECT: TEXT} of the unchanged secrets.enc.toml files whose projects are in the deploy. The caller decrefs it. */
json_t *push_unchanged_secrets(const json_t *deploy, const json_t *all, const json_t *changed);

#endif
