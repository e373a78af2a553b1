/* What concerns the roles and the checks of one service together. */
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/members.h"
#include "common/spec/roles.h"

static void check_list(struct spec_reader *r, const struct toml_value *table, const char *key, Model__Probe *const *list, size_t count) {
  if (count > NAMED_PROBES_MAX) {
    KEY_FAULT(r, table, key, "%zu are too many: at most %u", count, NAMED_PROBES_MAX);
    return;
  }
  for (size_t i = 0; i < count; i++) {
    const Model__Probe *probe = list[i];
    if (!probe->name)
      continue;
    if (probe_named(list, i, probe->name))
      KEY_FAULT(r, table, key, "two of them have the name %s", probe->name);
    if ((probe->path || probe->tcp || probe->grpc) && !probe->has_port && !toml_get(table, "port"))
      KEY_FAULT(r, table, key, "%s needs a `port`, its own or the service's", probe->name);
  }
}

static void check_names(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_roles; i++) {
    const char *name = PB_STR(spec->roles[i]->name);
    if (spec_has_members(spec) && member_of_name(PB_STR(spec->name), name))
      KEY_FAULT(r, table, "roles", "%s is the name of a member: take another one", name);
    for (size_t k = 0; k < spec->n_aliases; k++)
      if (strcasecmp(spec->aliases[k], name) == 0)
        KEY_FAULT(r, table, "roles", "%s is one of the service's `aliases` too: remove it there", name);
  }
  const char *hostname = spec->options ? spec->options->hostname : NULL;
  if (hostname && (spec_own_role(spec) || spec_role(spec, hostname)))
    KEY_FAULT(r, table, "hostname", "would lead each container to itself, whoever has the role: remove it");
}

void spec_check_roles(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  check_list(r, table, "roles", spec->roles, spec->n_roles);
  check_list(r, table, "checks", spec->checks, spec->n_checks);
  if (!spec->n_roles)
    return;
  check_names(r, table, spec);
  if (strcmp(PB_STR(spec->network), "host") == 0)
    KEY_FAULT(r, table, "roles", "are not possible with network = \"host\": there are no names on it");
  if (spec->deploy && (spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__CANARY || spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN))
    KEY_FAULT(r, table, "deploy", "its strategy must be \"rolling\" or \"recreate\" with roles: only their probes decide where connections go");
  if (spec_own_role(spec) && spec->names_before_ready)
    KEY_FAULT(r, table, "names_before_ready", "has no effect beside a role with the service's name, which does not wait for readiness");
  if (spec_own_role(spec) && spec->scale && spec->scale->wake)
    KEY_FAULT(r, table, "scale", "`wake` is not possible beside a role with the service's name: without a holder, requests are refused");
}
