/* Converts an instance's spec to the body of POST /containers/create.
 * Threads: pure. */
#ifndef ORCA_AGENT_CONTAINERS_CONTAINER_JSON_H
#define ORCA_AGENT_CONTAINERS_CONTAINER_JSON_H

#include <jansson.h>

#include "common/err.h"
#include "common/spec/node_config.h"
#include "orca-agent/core/core.h"

struct agent_container_source {
  const char *image;            /* the image to use */
  const char *node_address;     /* the address that published ports bind to */
  char *const *mounts;          /* host paths of the spec's mounts, in the same order */
  const Node__Secrets *secrets; /* NULL: the spec has no secrets */
  const char *secrets_dir;      /* host path of its secret files */
  const char *health;           /* AGENT_LABEL_HEALTH */
  const char *files_dir;        /* where assets are; NULL: the spec has none */
  uint32_t local_dns;           /* where the proxy answers on a network that is not part of the private one; 0: Docker does */
  const char *compiled_dir;     /* host path for the compiled code of a WebAssembly service; NULL: it is none */
  bool service_addresses;       /* services of the cluster have addresses of their own */
  uint32_t cores;               /* that Docker has: it refuses a higher limit. 0: not known */
  const json_t *own_addresses;  /* own_addresses_read(); NULL: the spec has no extra_ports */
  bool generated;               /* the image is from a generated Dockerfile */
  bool takes_script;            /* the image has the entrypoint of Nixpacks */
};
/* Returns NULL and sets *err when the spec cannot be converted (an unresolved ${…}, an invalid port, a path that is not UTF-8). */
json_t *agent_container_json(const struct agent_core *core, const struct agent_instance *i, const struct agent_container_source *from,
                             struct err *err);
/* The body of POST /networks/NAME/connect, which gives the container the names of its service there. */
json_t *agent_network_join_json(const struct agent_core *core, const struct agent_instance *i, const char *container, const char *network);
json_t *agent_network_json(const struct agent_core *core, const char *name, const char *project, const struct node_config *config);

#endif
