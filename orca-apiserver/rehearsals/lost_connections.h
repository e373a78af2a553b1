/* Finds the clients that a deploy disconnects. A sandbox may not reveal them: it lacks most unchanged services, and a removal starts nothing.
 * Threads: pure functions of the cache and keyring. */
#ifndef ORCA_APISERVER_REHEARSALS_LOST_CONNECTIONS_H
#define ORCA_APISERVER_REHEARSALS_LOST_CONNECTIONS_H

#include "orca-apiserver/rehearsals/rehearsal.h"

/* Adds the affected services to the change, and sets its `obstacle` if a sandbox cannot test them. */
void lost_connections_add(struct rehearsed_change *change);

/* Whether two services of a project resolve each other's plain hostnames in production. */
bool services_are_connected(const struct api_cache *cache, const Model__ServiceSpec *a, const Model__ServiceSpec *b);

#endif
