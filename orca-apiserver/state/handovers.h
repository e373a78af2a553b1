/* Routes that go from one service to another, without a gap.
 *
 *   a deploy gives a service a route that leads to another one now  → waiting: the former service keeps it, whatever its own rollout does
 *   a revision of the receiver with that route completes, and serves → done: the former service loses it, also if it is rolled back
 *   the former service can't have the route any more                 → forgotten
 *
 * If the receiver fails, the handover waits until a deploy repairs it or drops the route. Routes that only overlap count too: a path that is taken
 * out of a wider one, a name out of a wildcard, and the reverse. route_claims.h says what follows for the proxies. Threads: pure functions. */
#ifndef ORCA_APISERVER_HANDOVERS_H
#define ORCA_APISERVER_HANDOVERS_H

#include "orca-apiserver/state/route_claims.h"

#define HANDOVERS_MAX 2000u /* further routes move at once */

struct service_change {
  const char *project, *name;
  const Model__ServiceSpec *spec; /* what is wanted from now on; NULL: it is removed */
};

/* These return the handovers after the changes, and after what the services have reached by now. The caller frees with pb_free(). */
Model__Handovers *handovers_after(const struct api_cache *cache, const struct service_change *changes, size_t count);
Model__Handovers *handovers_advanced(const struct api_cache *cache);

/* Whether a route still waits to leave the service. */
bool handovers_need(const Model__Handovers *handovers, const char *project, const char *name);
/* Adds them to txn if they differ from the stored ones. Returns whether they do. */
bool handovers_put(const struct api_cache *cache, const Model__Handovers *handovers, struct storec_txn *txn);

#endif
