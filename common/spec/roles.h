/* Roles and checks: the probes of a service that have names. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ROLES_H
#define ORCA_COMMON_SPEC_ROLES_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/model.pb-c.h"

#define NAMED_PROBES_MAX 8u /* roles of a service, and checks */

/* These return a borrowed probe; NULL: there is none. spec may be NULL. */
const Model__Probe *probe_named(Model__Probe *const *list, size_t count, const char *name);
const Model__Probe *spec_role(const Model__ServiceSpec *spec, const char *name);
const Model__Probe *spec_own_role(const Model__ServiceSpec *spec);        /* the one with the service's name */
Model__Probe *spec_named_probe(const Model__ServiceSpec *spec, size_t n); /* its roles, then its checks */

/* A role of `a` whose name `b`, another service, has in any way: as its own, an alias, a role or a member. NULL: none. Borrowed. */
const char *spec_role_taken(const Model__ServiceSpec *a, const Model__ServiceSpec *b);

/* The instances with the best claim have the role. */
enum role_claim {
  ROLE_NONE,
  ROLE_UNSURE,  /* its agent or keeper has been silent for a while */
  ROLE_LEAVING, /* it drains or stops */
  ROLE_FIRM,
};
/* What an instance's report of a role is worth. Nothing if its node is suspected or lost, or was so after the probe. status and node may be NULL. */
enum role_claim role_claim(const Model__Instance *instance, const Model__InstanceStatus *status, const Model__NodeStatus *node, const char *role);
/* Whether a running instance reports the role, however old the probe is. On a lost node, that lasts until the masters mark its roles as unsure.
 * status and node may be NULL. */
bool role_is_reported(const Model__Instance *instance, const Model__InstanceStatus *status, const Model__NodeStatus *node, const char *role);

#endif
