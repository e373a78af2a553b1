/* The alerts of [[observability.alerts.rules]], from the history of metrics. Threads: pure functions. */
#ifndef ORCA_APISERVER_ALERT_RULES_H
#define ORCA_APISERVER_ALERT_RULES_H

#include "orca-apiserver/controllers/alerts/alert_conditions.h"
#include "orca-apiserver/state/history.h"

#define ALERT_RULE_FIGURE "; it is " /* in the text of such an alert, before the newest figure */

/* Calls `each` for every node or service whose metric has been beyond the limit for the rule's time. An active alert stays active while
 * samples are missing, as after a restart. */
void alert_rules(const struct api_cache *cache, const struct history *history, int64_t now_ms, alert_condition_fn *each, void *arg);

#endif
