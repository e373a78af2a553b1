/* Derives the spec of a service's isolated copy. Threads: pure functions. */
#ifndef ORCA_APISERVER_SANDBOXES_SANDBOX_SPEC_H
#define ORCA_APISERVER_SANDBOXES_SANDBOX_SPEC_H

#include "proto/model.pb-c.h"

#define SANDBOX_LIMITATION_MAX 200

/* Returns a spec for one instance on `node`, without outbound traffic, routes, ports, schedules or access to the host. The caller frees it.
 * If that removes something that the service may need in order to start, `limitation` describes it; otherwise `limitation` is left as it is. */
Model__ServiceSpec *sandbox_spec(const Model__ServiceSpec *spec, const char *sandbox, const char *node, char limitation[SANDBOX_LIMITATION_MAX]);

#endif
