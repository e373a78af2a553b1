/* What the core's actions on containers, images and networks need. Threads: the loop's. */
#ifndef ORCA_AGENT_CONTAINERS_CONTAINER_CONTEXT_H
#define ORCA_AGENT_CONTAINERS_CONTAINER_CONTEXT_H

#include "orca-agent/context.h"
#include "orca-agent/secrets/secret_files.h"

struct container_context {
  struct agent_context *agent;
  struct gateway *gateway;
  struct balancer *balancer;
  struct egress *egress;
  struct docker_chains *docker_chains;
  struct assets *assets;
  struct cleaner *cleaner;
  struct fetch_context *fetches;
  struct volume_context *volumes;
  struct image_volumes *image_volumes;

  struct secret_files secret_files;
  struct agent_held *held_secrets; /* secrets of containers that are being created */
  struct stop_delay *stop_delays;
  struct subpath_hold *subpath_holds;
};

#endif
