#include "orca-apiserver/controllers/scaling/instance_load.h"

#include <string.h>

#include "common/bus/pb.h"

static double limit_of(const Model__Resources *resources, enum load_resource resource) {
  if (!resources)
    return 0;
  return (double)(resource == LOAD_CPU ? PB_GET(resources, cpu_milli, 0) : PB_GET(resources, memory, 0));
}

static double sidecar_limit(const Model__ServiceSpec *spec, const char *name, enum load_resource resource) {
  for (size_t i = 0; i < spec->n_containers; i++) {
    double own = limit_of(spec->containers[i]->resources, resource);
    if (own > 0 && strcmp(PB_STR(spec->containers[i]->name), name) == 0)
      return own;
  }
  return limit_of(spec->resources, resource);
}

double instance_load_percent(const Model__ServiceSpec *spec, Model__MetricsStrategy strategy, const struct api_usage *usage,
                             enum load_resource resource) {
  double limit = limit_of(spec->resources, resource);
  if (limit <= 0)
    return -1;

  double remaining = (double)(resource == LOAD_CPU ? usage->cpu_milli : usage->memory);
  if (strategy == MODEL__METRICS_STRATEGY__METRICS_SUM)
    return 100 * remaining / limit;

  double total = 0, highest = 0;
  for (size_t i = 0; i < usage->sidecar_count; i++) {
    const struct api_sidecar_usage *sidecar = &usage->sidecars[i];
    double used = (double)(resource == LOAD_CPU ? sidecar->cpu_milli : sidecar->memory);
    double percent = 100 * used / sidecar_limit(spec, sidecar->name, resource);

    remaining -= used;
    total += percent;
    if (percent > highest)
      highest = percent;
  }

  double of_main = remaining > 0 ? 100 * remaining / limit : 0;
  if (strategy == MODEL__METRICS_STRATEGY__METRICS_MAX)
    return of_main > highest ? of_main : highest;
  return (total + of_main) / (double)(usage->sidecar_count + 1);
}
