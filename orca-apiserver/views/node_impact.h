/* What the loss of a node would cost each service: for how long it is away, and which data is gone. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_NODE_IMPACT_H
#define ORCA_APISERVER_VIEWS_NODE_IMPACT_H

#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"
#include "proto/node.pb-c.h"

/* Writes the array "impact" and the text "impact_note". planned: the scheduler's reaction to the loss; NULL: not known. sees: whether the caller may
 * know of a project. */
void node_impact_json(const struct api_cache *cache, const char *node, const Node__Planned *planned, int64_t now_ms,
                      bool (*sees)(void *arg, const char *project), void *arg, struct api_json *json);

#endif
