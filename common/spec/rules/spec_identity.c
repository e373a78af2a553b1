/* `identity`, and the keys that do not go with it. */
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/members.h"
#include "common/spec/spec.h"

static void check_count(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  if (spec->replicas_mode != MODEL__REPLICAS_MODE__REPLICAS_FIXED)
    KEY_FAULT(r, table, "replicas", "must be a number with identity = true: each member keeps its name and its volumes");
  else if (spec->replicas > MEMBERS_MAX)
    KEY_FAULT(r, table, "replicas", "must not be more than %u with identity = true", MEMBERS_MAX);
  else if (spec->replicas > 1 && spec->placement && *PB_STR(spec->placement->node))
    KEY_FAULT(r, table, "placement", "`node` selects a single node, but each member requires its own: use `labels` instead");
}

static void check_rollouts(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const Model__DeployPolicy *deploy = spec->deploy;
  if (deploy && (deploy->strategy == MODEL__DEPLOY_STRATEGY__CANARY || deploy->strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN))
    KEY_FAULT(r, table, "deploy", "strategy must be \"rolling\" or \"recreate\" with identity = true: a member never has two instances");
  else if (deploy && (deploy->max_unavailable > 1 || deploy->max_surge > 1))
    KEY_FAULT(r, table, "deploy", "`max_unavailable` and `max_surge` have no effect with identity = true: one member is replaced at a time");
  if (spec->restart != MODEL__RESTART_POLICY__RESTART_ALWAYS)
    KEY_FAULT(r, table, "restart", "must be \"always\" with identity = true: the other members would wait for a member that has exited");
  if (spec->release && spec_volumes_bind(spec))
    KEY_FAULT(r, table, "release", "cannot access the members' volumes: run the command as a [[job]] that connects to the members by name");
  if (spec->anchor)
    KEY_FAULT(r, table, "anchor", "cannot be combined with identity = true: members cannot follow another service");
}

static void check_names(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  if (strlen(PB_STR(spec->name)) > MEMBER_SERVICE_MAX)
    KEY_FAULT(r, table, "name", "must not be longer than %d characters with identity = true: members are named NAME-N", MEMBER_SERVICE_MAX);
  if (strcmp(PB_STR(spec->network), "host") == 0)
    KEY_FAULT(r, table, "identity", "cannot be combined with network = \"host\", which has no service discovery");
  if (spec->options && (spec->options->hostname || spec->options->uts))
    KEY_FAULT(r, table, spec->options->hostname ? "hostname" : "uts", "cannot be combined with identity = true: a member's hostname is NAME-N");
  for (size_t i = 0; i < spec->n_env; i++)
    if (strcmp(PB_STR(spec->env[i]->key), MEMBER_VARIABLE) == 0 || strcmp(PB_STR(spec->env[i]->key), MEMBER_NAME_VARIABLE) == 0)
      KEY_FAULT(r, table, "env", "%s is set by orca for each member: choose another name", spec->env[i]->key);
}

void spec_finish_identity(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec) {
  spec->has_identity = spec->identity; /* false makes no other revision than its absence */
  if (!spec->identity)
    return;
  if (spec->runtime == MODEL__RUNTIME__RUNTIME_WASM) {
    KEY_FAULT(r, table, "identity", "is only supported for containers: WebAssembly instances are stateless");
    return;
  }
  check_count(r, table, spec);
  check_rollouts(r, table, spec);
  check_names(r, table, spec);
}
