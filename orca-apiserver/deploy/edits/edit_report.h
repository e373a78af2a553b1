/* Describes what a deploy or a rollback does with other people's changes. Messages contain field names, never values. Threads: pure functions. */
#ifndef ORCA_APISERVER_EDIT_REPORT_H
#define ORCA_APISERVER_EDIT_REPORT_H

#include "common/buf.h"
#include "orca-apiserver/deploy/origins/field_origins.h"
#include "orca-apiserver/state/cache.h"

/* Returns an array of messages, which the caller decrefs. current: the revision that the deploy replaces. */
json_t *edit_report_deploy(const Model__FieldOrigins *origins, const Model__Revision *current, const struct author *author,
                           const struct field_change *change);

/* Appends the edits that a rollback reverts. `service` is the changed record, while the cache still has the old one. */
void edit_report_rollback(const struct api_cache *cache, const Model__Service *service, struct buf *note);

#endif
