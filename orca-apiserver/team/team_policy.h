/* Which services require the team login, and what a deploy does about it. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_TEAM_TEAM_POLICY_H
#define ORCA_APISERVER_TEAM_TEAM_POLICY_H

#include "common/spec/spec.h"
#include "common/spec/team_auth.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"

/* Returns whether production requires the login for this service of a preview, whatever its branch specifies. preview may be NULL. */
bool team_protects_preview(const struct api_cache *cache, const Model__Preview *preview, const char *name);
/* spec may be NULL. */
bool team_protects(const struct api_cache *cache, const Model__ServiceSpec *spec);

/* Adds the login settings of `from`, which may be NULL, to a revision that owns its fields. */
void team_inherit_login(Model__Revision *revision, const Model__ServiceSpec *from);
/* Returns a copy of an existing revision as a rollback would run it. It has the login if it was deployed with it, or if the service has it now. */
Model__Revision *team_rollback_target(const struct api_cache *cache, const Model__Service *service, uint64_t number);
/* Stores that copy, and adds its login to the other revisions. `service` is the record before the rollback. */
void team_prepare_rollback(const struct api_cache *cache, const Model__Service *service, uint64_t number, struct storec_txn *txn);
/* The same for a result of team_rollback_target() that the caller has modified. */
void team_put_rollback_target(const struct api_cache *cache, const Model__Revision *target, struct storec_txn *txn);
/* Returns a note if only one of the service and the target was deployed with the login; otherwise NULL. */
const char *team_rollback_note(const struct api_cache *cache, const Model__Service *service, const Model__Revision *target);

/* Adds the login settings of a deployed revision to the earlier ones that lack them, so that no automatic rollback makes the service or its previews
 * public. Returns the size of the changed records. With a NULL txn, it only measures. */
size_t team_protect_earlier_revisions(const struct api_cache *cache, const Model__Revision *deployed, struct storec_txn *txn);

/* Appends to a JSON array what stays reachable without the login. */
void team_deploy_warnings(const struct api_cache *cache, const struct spec_set *set, struct api_json *json);

#endif
