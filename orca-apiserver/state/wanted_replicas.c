#include "orca-apiserver/state/wanted_replicas.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/architecture.h"
#include "common/spec/sandbox_name.h"
#include "orca-apiserver/state/records.h"

#define FIXED MODEL__REPLICAS_MODE__REPLICAS_FIXED

Model__ReplicasMode service_replicas_mode(const Model__Service *service) {
  return service ? PB_GET(service, replicas_mode, FIXED) : FIXED;
}

static bool has_label(const Model__Node *node, const Model__Pair *wanted) {
  for (size_t i = 0; i < node->n_labels; i++)
    if (strcmp(PB_STR(node->labels[i]->key), PB_STR(wanted->key)) == 0)
      return strcmp(PB_STR(node->labels[i]->value), PB_STR(wanted->value)) == 0;
  return false;
}

bool node_has_labels(const Model__Node *node, Model__Pair *const *labels, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (!has_label(node, labels[i]))
      return false;
  return true;
}

bool node_takes_project(const Model__Node *node, const char *project) {
  if (project_is_sandbox(project)) /* a sandbox is pinned to a node that its origin may use */
    return true;
  return (!node->n_projects || names_contain(node->projects, node->n_projects, project)) &&
         !names_contain(node->excluded_projects, node->n_excluded_projects, project);
}

static bool is_eligible(const struct api_cache *cache, const Model__Node *node, const Model__ServiceSpec *spec, bool lost) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node->name));
  bool ready = status && PB_GET(status, state, MODEL__NODE_STATE__NODE_UNREACHABLE) == MODEL__NODE_STATE__NODE_READY;
  if (PB_GET(node, drain, false) || !(ready || lost))
    return false;
  return node_takes_project(node, PB_STR(spec->project)) &&
         (!spec->placement || node_has_labels(node, spec->placement->labels, spec->placement->n_labels));
}

uint32_t service_architectures(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  const Model__Job *job = service ? NULL : api_cache_job(cache, project, name, NULL);
  return architecture_of_revision(api_cache_revision(cache, project, name, service ? service->revision : job ? job->revision : 0));
}

uint32_t eligible_nodes(const struct api_cache *cache, const Model__ServiceSpec *spec, bool lost) {
  uint32_t eligible = 0, fitting = 0, architectures = service_architectures(cache, PB_STR(spec->project), PB_STR(spec->name));
  struct api_records all = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));)
    if (is_eligible(cache, node, spec, lost)) {
      eligible++;
      fitting += architecture_fits(architectures, api_cache_node_status(cache, PB_STR(node->name)));
    }
  return fitting ? fitting : eligible; /* pending instances say why nothing runs */
}

uint32_t wanted_replicas(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Service *old) {
  Model__ReplicasMode mode = PB_GET(spec, replicas_mode, FIXED);
  if (mode == FIXED)
    return PB_GET(spec, replicas, 1);
  if (mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    return eligible_nodes(cache, spec, false);
  uint32_t min = PB_GET(spec->scale, min, 1), max = PB_GET(spec->scale, max, 1), now = old ? old->replicas : 0;
  min = min ? min : 1; /* a new revision shows that it works before the service sleeps */
  return now < min ? min : now > max ? max : now;
}

Model__ServiceSpec spec_as_scaled(const Model__ServiceSpec *spec, const Model__Service *service) {
  Model__ServiceSpec ret = *spec;
  ret.has_replicas_mode = service->has_replicas_mode;
  ret.replicas_mode = service_replicas_mode(service);
  ret.scale = service->scale;
  PB_SET(&ret, replicas, service->spec_replicas);
  return ret;
}

Model__ServiceSpec spec_with_declared_replicas(const Model__ServiceSpec *spec, const Model__Service *service) {
  if (!service || !service->has_spec_replicas)
    return *spec;

  Model__ServiceSpec declared = spec_as_scaled(spec, service);
  declared.has_replicas_mode = declared.replicas_mode != FIXED;
  declared.has_replicas = !declared.has_replicas_mode && (spec->has_replicas || declared.replicas != 1);
  return declared;
}

bool replicas_change(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Service *old) {
  Model__ReplicasMode mode = PB_GET(spec, replicas_mode, FIXED);
  if (!old || service_replicas_mode(old) != mode || !pb_equal((const ProtobufCMessage *)spec->scale, (const ProtobufCMessage *)old->scale))
    return true;
  return mode == FIXED && old->spec_replicas != wanted_replicas(cache, spec, old);
}

void set_replicas(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Service *old, Model__Service *service) {
  uint32_t wanted = wanted_replicas(cache, spec, old);
  PB_SET(service, spec_replicas, wanted);
  PB_SET(service, replicas, wanted);
  if (spec->has_replicas_mode || service->has_replicas_mode)
    PB_SET(service, replicas_mode, PB_GET(spec, replicas_mode, FIXED));
  pb_free(service->scale);
  service->scale = spec->scale ? (Model__ScaleRules *)(void *)pb_clone(&spec->scale->base) : NULL;
}

void wake_for_rollout(Model__Service *service) {
  if (!service->replicas && service_replicas_mode(service) == MODEL__REPLICAS_MODE__REPLICAS_AUTO)
    PB_SET(service, replicas, 1);
}
