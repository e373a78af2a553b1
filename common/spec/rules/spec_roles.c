/* What concerns the roles and the checks of one service together. */
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/members.h"
#include "common/spec/roles.h"

static void check_list(struct spec_reader *r, const struct toml_value *table, const char *key, Model__Probe *const *list, size_t count) {
  if (count > NAMED_PROBES_MAX) {
    KEY_FAULT(r, table, key, "%zu entries exceed the limit of %u", count, NAMED_PROBES_MAX);
    return;
  }
  for (size_t i = 0; i < count; i++) {
    const Model__Probe *probe = list[i];
    if (!probe->name)
      continue;
    if (probe_named(list, i, probe->name))
      KEY_FAULT(r, table, key, "duplicate name %s", probe->name);
    if ((probe->path || probe->tcp || probe->grpc) && !probe->has_port && !toml_get(table, "port"))
      KEY_FAULT(r, table, key, "%s requires a `port` on the probe or the service", probe->name);
  }
}

static void check_names(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_roles; i++) {
    const char *name = PB_STR(spec->roles[i]->name);
    if (spec_has_members(spec) && member_of_name(PB_STR(spec->name), name))
      KEY_FAULT(r, table, "roles", "%s is the name of a member: choose another name", name);
    for (size_t k = 0; k < spec->n_aliases; k++)
      if (strcasecmp(spec->aliases[k], name) == 0)
        KEY_FAULT(r, table, "roles", "%s is also an alias of the service: remove it from `aliases`", name);
  }
  const char *hostname = spec->options ? spec->options->hostname : NULL;
  if (hostname && (spec_own_role(spec) || spec_role(spec, hostname)))
    KEY_FAULT(r, table, "hostname", "would make the role name resolve to the local container instead of the role holder: remove it");
}

void spec_check_roles(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  check_list(r, table, "roles", spec->roles, spec->n_roles);
  check_list(r, table, "checks", spec->checks, spec->n_checks);
  if (!spec->n_roles)
    return;
  check_names(r, table, spec);
  if (strcmp(PB_STR(spec->network), "host") == 0)
    KEY_FAULT(r, table, "roles", "cannot be combined with network = \"host\", which has no service discovery");
  if (spec->deploy && (spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__CANARY || spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN))
    KEY_FAULT(r, table, "deploy", "strategy must be \"rolling\" or \"recreate\" with roles, because role probes control routing");
  if (spec_own_role(spec) && spec->names_before_ready)
    KEY_FAULT(r, table, "names_before_ready", "has no effect when a role has the service's name, because roles do not wait for readiness");
  if (spec_own_role(spec) && spec->scale && spec->scale->wake)
    KEY_FAULT(r, table, "scale",
              "`wake` cannot be combined with a role that has the service's name: requests are rejected while no instance holds the role");
}
