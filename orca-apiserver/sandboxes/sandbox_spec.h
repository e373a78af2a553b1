/* Derives the spec of a service's isolated copy. Threads: pure functions. */
#ifndef ORCA_APISERVER_SANDBOXES_SANDBOX_SPEC_H
#define ORCA_APISERVER_SANDBOXES_SANDBOX_SPEC_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

#define SANDBOX_LIMITATION_MAX 200

/* Returns a spec for one instance on `node`, without outbound traffic, routes, ports, schedules or access to the host. The caller frees it.
 * If that removes something that the service may need in order to start, `limitation` describes it; otherwise `limitation` is left as it is.
 * Without a node, its volumes decide where it runs. */
Model__ServiceSpec *sandbox_spec(const Model__ServiceSpec *spec, const char *sandbox, const char *node, char limitation[SANDBOX_LIMITATION_MAX]);
/* Prepares such a copy for a rehearsal: it gets the smoke test, and the release command if it is changed. Its data is discarded, so it stops quickly.
 */
void sandbox_spec_add_deploy_steps(Model__ServiceSpec *copy, const Model__ServiceSpec *original, bool changed);

/* Returns a copy without its parent and, for managed PostgreSQL, without other members and the archive. The caller frees it. */
Model__ServiceSpec *sandbox_detached_spec(const Model__ServiceSpec *spec);

#endif
