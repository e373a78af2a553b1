/* Recognizes a Compose server without a port by the services that wait for it. Its exit is never a completion. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_AWAITED_SERVER_H
#define ORCA_COMMON_SPEC_ROLLOUT_AWAITED_SERVER_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

/* Returns false if spec_is_awaited_as_server() is false for every dependent. */
bool spec_may_be_awaited_server(const Model__ServiceSpec *spec);
/* dependent: a service or job of the same project. */
bool spec_is_awaited_as_server(const Model__ServiceSpec *spec, const Model__ServiceSpec *dependent);

#endif
