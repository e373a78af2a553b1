/* A rollback can restore a masking command that does not cover the data of a later revision. Rollbacks do not change a service's field origins,
 * so the newest entries identify the rules that were deployed last. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_ORIGINS_REVERTED_MASKING_H
#define ORCA_APISERVER_DEPLOY_ORIGINS_REVERTED_MASKING_H

#include "orca-apiserver/state/records.h"

/* Fails if a rollback of any kind may have weakened the service's masking. */
int reverted_masking_check(const struct api_cache *cache, const Model__Service *service, struct err *err);
/* Returns whether a rollback has replaced masking rules that the newest revision still has. *ret then borrows them, with the other current rules. */
bool reverted_masking_rules(const struct api_cache *cache, const Model__Service *service, Model__PreviewRules *ret);

/* These take a deep copy of the stored service, and its new revision. */

/* Marks a new revision that keeps the image from a rollback, so that reverted_masking_check() still refuses previews with data. */
void reverted_masking_carry(const struct api_cache *cache, Model__Service *service, const Model__Revision *revision);
/* Records that a user has accepted the revision's image and rules. */
void reverted_masking_accept(Model__Service *service, const Model__Revision *revision);

#endif
