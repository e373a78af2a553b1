/* The cluster's registry credentials that failed in their last pull on this node, as part of its status. Threads: pure functions. */
#ifndef ORCA_AGENT_NODE_REJECTED_LOGINS_H
#define ORCA_AGENT_NODE_REJECTED_LOGINS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

#define REJECTED_LOGINS_MAX 64u /* beyond it, the oldest is dropped */

enum pull_refusal {
  PULL_NOT_REFUSED,
  PULL_DENIED,      /* registries say the same of a repository that does not exist */
  PULL_UNAUTHORIZED /* the credentials themselves are wrong or expired */
};
enum pull_refusal pull_refusal_of(const char *docker_error);

/* updated_ms identifies the credentials. Returns whether the status has changed. */
bool rejected_logins_set(Model__NodeStatus *status, const char *host, int64_t updated_ms, bool rejected);
void rejected_logins_clear(Model__NodeStatus *status);

#endif
