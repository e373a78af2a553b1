/* Operations as JSON, and in the summary of `status`. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_OPERATION_VIEW_H
#define ORCA_APISERVER_VIEWS_OPERATION_VIEW_H

#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/views/health_summary.h"

/* Returns whether a cancellation would have an effect. That of a failed stored operation closes it. */
bool operation_is_cancellable(const Model__Operation *operation);
const char *operation_why_irreversible(const Model__Operation *operation);     /* completes "cannot be cancelled, because" */
void operation_json(const Model__Operation *operation, struct api_json *json); /* the fields, without braces */
/* Adds the failed, stuck and disruptive operations that `who` may see. A failure counts until it is closed or the command is run again. */
void operations_health_summary(struct health_summary *summary, const struct api_cache *cache, const struct api_principal *who, int64_t now_ms);

#endif
