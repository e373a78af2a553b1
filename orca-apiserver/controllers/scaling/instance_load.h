/* Combines the usage of an instance's containers into one percentage, by [service.scale] metrics_strategy. Threads: pure functions. */
#ifndef ORCA_APISERVER_CONTROLLERS_SCALING_INSTANCE_LOAD_H
#define ORCA_APISERVER_CONTROLLERS_SCALING_INSTANCE_LOAD_H

#include "orca-apiserver/state/stats.h"

enum load_resource { LOAD_CPU, LOAD_MEMORY };

/* Returns a negative number if the main container has no limit. A sidecar without a limit is measured against the main container's. */
double instance_load_percent(const Model__ServiceSpec *spec, Model__MetricsStrategy strategy, const struct api_usage *usage,
                             enum load_resource resource);

#endif
