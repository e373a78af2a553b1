#include "common/spec/roles.h"

#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/spec/members.h"
#include "common/spec/node_faults.h"

const Model__Probe *probe_named(Model__Probe *const *list, size_t count, const char *name) {
  for (size_t i = 0; i < count; i++)
    if (strcasecmp(PB_STR(list[i]->name), name) == 0)
      return list[i];
  return NULL;
}

const Model__Probe *spec_role(const Model__ServiceSpec *spec, const char *name) {
  return spec ? probe_named(spec->roles, spec->n_roles, name) : NULL;
}

const Model__Probe *spec_own_role(const Model__ServiceSpec *spec) {
  return spec && spec->name ? spec_role(spec, spec->name) : NULL;
}

Model__Probe *spec_named_probe(const Model__ServiceSpec *spec, size_t n) {
  if (!spec || n >= spec->n_roles + spec->n_checks)
    return NULL;
  return n < spec->n_roles ? spec->roles[n] : spec->checks[n - spec->n_roles];
}

static bool has_name(const Model__ServiceSpec *spec, const char *name) {
  for (size_t i = 0; i < spec->n_aliases; i++)
    if (strcasecmp(spec->aliases[i], name) == 0)
      return true;
  return strcmp(PB_STR(spec->name), name) == 0 || spec_role(spec, name) || (spec_has_members(spec) && member_of_name(PB_STR(spec->name), name)) ||
         (spec->options && strcasecmp(PB_STR(spec->options->hostname), name) == 0);
}

const char *spec_role_taken(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  for (size_t i = 0; i < a->n_roles && strcmp(PB_STR(a->project), PB_STR(b->project)) == 0; i++)
    if (has_name(b, PB_STR(a->roles[i]->name)))
      return a->roles[i]->name;
  return NULL;
}

static bool reports(const Model__InstanceStatus *status, const char *role) {
  for (size_t i = 0; i < status->n_roles; i++)
    if (strcmp(status->roles[i], role) == 0)
      return true;
  return false;
}

bool role_is_reported(const Model__Instance *instance, const Model__InstanceStatus *status, const Model__NodeStatus *node, const char *role) {
  if (!status || !node || instance->job || instance->loading || !*PB_STR(status->address) || !reports(status, role))
    return false;
  if (node_machine_is_lost(node) && status->roles_unsure)
    return false;
  return status->phase == MODEL__PHASE__PHASE_RUNNING || status->phase == MODEL__PHASE__PHASE_STOPPING;
}

enum role_claim role_claim(const Model__Instance *instance, const Model__InstanceStatus *status, const Model__NodeStatus *node, const char *role) {
  if (!role_is_reported(instance, status, node, role) || node->suspected || node_machine_is_lost(node) ||
      status->roles_after_ms != node->last_absence_ms)
    return ROLE_NONE;
  if (status->roles_unsure)
    return ROLE_UNSURE;
  return instance->desired == MODEL__DESIRED__DESIRED_RUN && status->phase == MODEL__PHASE__PHASE_RUNNING ? ROLE_FIRM : ROLE_LEAVING;
}
