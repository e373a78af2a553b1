#include "orca-scheduler/needs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"

uint32_t needs_count(const Model__Service *service) {
  return PB_GET(service, stopped, 0) ? 0 : PB_GET(service, replicas, 1);
}

void needs_resources(const Model__ServiceSpec *spec, struct place_need *ret) {
  *ret = (struct place_need){0};
  const Model__Resources *resources = spec->resources;
  if (resources) {
    uint64_t limit = PB_GET(resources, memory, 0);
    ret->memory = PB_GET(resources, memory_request, limit);
    ret->cpu_milli = PB_GET(resources, cpu_request_milli, PB_GET(resources, cpu_milli, 0));
    ret->pids = PB_GET(resources, pids, 0);
    if (resources->gpu && PB_GET(resources->gpu, count, 1) > 0)
      ret->gpu = resources->gpu;
  }
  for (size_t i = 0; i < spec->n_containers; i++) {
    const Model__Resources *sidecar = spec->containers[i]->resources;
    ret->memory += sidecar ? PB_GET(sidecar, memory, 0) : 0;
    ret->cpu_milli += sidecar ? PB_GET(sidecar, cpu_milli, 0) : 0;
    ret->pids += sidecar ? PB_GET(sidecar, pids, 0) : 0;
  }
  ret->has_data = spec_volumes_bind(spec);
  Model__PortMap port;
  ret->ports_of = spec_node_port(spec, 0, &port) ? spec : NULL;
}

bool needs_full_name(const char *project, const char *reference, char out[NEEDS_NAME_MAX]) {
  int n = strchr(reference, '/') ? snprintf(out, NEEDS_NAME_MAX, "%s", reference) : snprintf(out, NEEDS_NAME_MAX, "%s/%s", project, reference);
  return n > 0 && n < NEEDS_NAME_MAX;
}
