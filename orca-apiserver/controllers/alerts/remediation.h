/* What the assistant may do by itself about an alert: [ai.auto_remediate]. Threads: pure functions. */
#ifndef ORCA_APISERVER_REMEDIATION_H
#define ORCA_APISERVER_REMEDIATION_H

#include <jansson.h>

#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"

/* Whether the tool ("restart", "scale", "rollback") is allowed for this alert now, and the budget has room. */
bool remediation_allows(const struct api_cache *cache, const Model__Alert *alert, const char *tool, int64_t now_ms);
/* Checks a call, and sets its arguments: the service is always that of the alert, `scale` adds one instance, `rollback` goes to the revision before.
 * -1: it is not allowed. */
int remediation_check(const struct api_cache *cache, const Model__Alert *alert, const char *tool, json_t *arguments, int64_t now_ms, struct err *err);

#endif
