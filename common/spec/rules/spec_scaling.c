/* How many instances a service has, and how a new revision replaces the old one: keys with a form of their own, and what concerns several of them. */
#include "common/spec/keys/spec_keys.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"

#define STEPS_MAX 20

/* ---- replicas ---- */

void spec_read_replicas(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  Model__ServiceSpec *spec = target;
  if (value->type == TOML_STRING && strcmp(value->string.data, "auto") == 0)
    PB_SET(spec, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_AUTO);
  else if (value->type == TOML_STRING && strcmp(value->string.data, "per-node") == 0)
    PB_SET(spec, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_PER_NODE);
  else if (value->type != TOML_INTEGER)
    spec_fault(r, value, "expected a number, \"auto\" or \"per-node\", found a%s %s", strchr("aeiou", *toml_type_name(value->type)) ? "n" : "",
               toml_type_name(value->type));
  else if (value->integer < key->min || value->integer > key->max)
    spec_fault(r, value, "must be between %lld and %lld", (long long)key->min, (long long)key->max);
  else
    PB_SET(spec, replicas, (uint32_t)value->integer);
}

struct toml_value *spec_write_replicas(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  const Model__ServiceSpec *spec = (const Model__ServiceSpec *)msg;
  Model__ReplicasMode mode = PB_GET(spec, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_FIXED);
  (void)key;
  if (mode != MODEL__REPLICAS_MODE__REPLICAS_FIXED) {
    const char *word = mode == MODEL__REPLICAS_MODE__REPLICAS_AUTO ? "auto" : "per-node";
    return toml_new_string(doc, word, strlen(word));
  }
  return spec->has_replicas ? toml_new_integer(doc, spec->replicas) : NULL;
}

void spec_finish_scale(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__ScaleRules *scale = target;
  uint32_t min = PB_GET(scale, min, 1);
  if (scale->has_max && min > scale->max)
    KEY_FAULT(r, table, "min", "must not exceed `max` (%u)", scale->max);
  for (size_t i = 0; scale->has_max && i < scale->n_schedule; i++)
    if (PB_GET(scale->schedule[i], min, 0) > scale->max)
      KEY_FAULT(r, table, "schedule", "`min` in entry %zu must not exceed `max` (%u)", i + 1, scale->max);
  if (scale->n_schedule > 64)
    KEY_FAULT(r, table, "schedule", "more than 64 entries");
  if (min == 0 && !PB_GET(scale, wake, false))
    KEY_FAULT(r, table, "min", "0 requires `wake = true`, so that a request can start an instance");
  if (min > 0 && PB_GET(scale, wake, false))
    KEY_FAULT(r, table, "wake", "has no effect without min = 0");
  if (!scale->has_cpu_percent && !scale->has_cpu_node_percent && !scale->has_memory_percent && !scale->has_rps && !scale->has_latency_ms &&
      !scale->n_schedule && !PB_GET(scale, wake, false) && !r->partial)
    spec_fault(r, table, "requires at least one of cpu_percent, cpu_node_percent, memory_percent, rps, latency or schedule");
}

void spec_check_scaling(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  Model__ReplicasMode mode = PB_GET(spec, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_FIXED);
  const struct toml_value *scale_table = toml_get(table, "scale");
  const Model__ScaleRules *scale = spec->scale;
  if (mode == MODEL__REPLICAS_MODE__REPLICAS_AUTO && !scale_table)
    KEY_FAULT(r, table, "replicas", "\"auto\" requires [service.scale] with `max` and a scaling metric");
  if (mode != MODEL__REPLICAS_MODE__REPLICAS_AUTO && scale_table)
    KEY_FAULT(r, table, "scale", "has no effect without replicas = \"auto\"");
  if (mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE && spec->placement && *PB_STR(spec->placement->node))
    KEY_FAULT(r, table, "replicas", "\"per-node\" cannot be combined with placement.node");
  if (!scale || mode != MODEL__REPLICAS_MODE__REPLICAS_AUTO)
    return;
  size_t mark = spec_path_push(r, ".scale");
  bool requests = scale->has_rps || scale->has_latency_ms || PB_GET(scale, wake, false);
  if (requests && !spec->n_domains)
    spec_fault(r, scale_table, "rps, latency and wake require a `domain`, because requests are measured at the proxy");
  if (scale->has_cpu_percent && !(spec->resources && PB_GET(spec->resources, cpu_milli, 0)))
    KEY_FAULT(r, scale_table, "cpu_percent", "requires a `cpu` limit in [service.resources]");
  if (scale->has_memory_percent && !(spec->resources && PB_GET(spec->resources, memory, 0)))
    KEY_FAULT(r, scale_table, "memory_percent", "requires a `memory` limit in [service.resources]");
  spec_path_pop(r, mark);
}

/* ---- canary and blue-green ---- */

void spec_read_steps(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  Model__DeployPolicy *deploy = target;
  uint32_t last = 0;
  (void)key;
  if (value->type != TOML_ARRAY || value->array.count == 0 || value->array.count > STEPS_MAX) {
    spec_fault(r, value, "expected an array of 1 to %d weights, like [5, 25, 50]", STEPS_MAX);
    return;
  }
  uint32_t *steps = xcalloc(value->array.count, sizeof *steps);
  for (size_t i = 0; i < value->array.count; i++) {
    const struct toml_value *step = value->array.items[i];
    if (step->type != TOML_INTEGER || step->integer <= last || step->integer > 99) {
      spec_fault(r, step, "expected a percentage between %u and 99: weights must be in increasing order", last + 1);
      free(steps);
      return;
    }
    last = steps[i] = (uint32_t)step->integer;
  }
  if (!steps)
    return;
  free(deploy->steps);
  deploy->steps = steps;
  deploy->n_steps = value->array.count;
}

struct toml_value *spec_write_steps(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  const Model__DeployPolicy *deploy = (const Model__DeployPolicy *)msg;
  (void)key;
  struct toml_value *array = deploy->n_steps ? toml_new(doc, TOML_ARRAY) : NULL;
  for (size_t i = 0; i < deploy->n_steps; i++)
    toml_array_add(doc, array, toml_new_integer(doc, deploy->steps[i]));
  return array;
}

void spec_finish_deploy(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__DeployPolicy *deploy = target;
  static const char *const of_canary[] = {"canary_weight", "steps", "analysis"};
  for (size_t i = 0; i < sizeof of_canary / sizeof *of_canary; i++)
    if (toml_get(table, of_canary[i]) && deploy->strategy != MODEL__DEPLOY_STRATEGY__CANARY)
      KEY_FAULT(r, table, of_canary[i], "has no effect without strategy = \"canary\"");
  if (deploy->has_canary_weight && deploy->n_steps)
    KEY_FAULT(r, table, "canary_weight", "has no effect with `steps`");
  if (deploy->has_keep_ms && deploy->strategy != MODEL__DEPLOY_STRATEGY__BLUE_GREEN)
    KEY_FAULT(r, table, "keep", "has no effect without strategy = \"blue-green\"");
  if (deploy->has_max_surge && deploy->max_surge == 0 && deploy->max_unavailable == 0 && deploy->strategy == MODEL__DEPLOY_STRATEGY__ROLLING)
    KEY_FAULT(r, table, "max_surge", "0 requires a `max_unavailable` of at least 1: otherwise no instance could ever be replaced");
}

void spec_check_strategy(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const struct toml_value *deploy = toml_get(table, "deploy");
  bool canary = spec->deploy && spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__CANARY;
  bool blue_green = spec->deploy && spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN;
  size_t mark = spec_path_push(r, ".deploy");
  if (canary && !spec->n_domains)
    KEY_FAULT(r, deploy, "strategy", "\"canary\" requires a `domain` to split traffic");
  else if ((canary || blue_green) && spec_declares_node_resource(spec))
    KEY_FAULT(r, deploy, "strategy", "\"%s\" runs two revisions side by side, so it cannot be combined with volumes or host ports",
              canary ? "canary" : "blue-green");
  else if ((canary || blue_green) && PB_GET(spec, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_FIXED) == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    KEY_FAULT(r, deploy, "strategy", "\"%s\" cannot be combined with replicas = \"per-node\"", canary ? "canary" : "blue-green");
  spec_path_pop(r, mark);
}
