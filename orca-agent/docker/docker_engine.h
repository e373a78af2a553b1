/* Properties of a Docker engine: the API version to use, its user mapping, and whether it is supported.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_DOCKER_DOCKER_ENGINE_H
#define ORCA_AGENT_DOCKER_DOCKER_ENGINE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

/* The supported API versions. The agent uses the newest one that the engine supports too. */
#define DOCKER_API_OLDEST 41u /* 1.41: Docker 20.10 */
#define DOCKER_API_NEWEST 44u /* 1.44: Docker 25; the oldest that Docker 29.0 to 29.2 accept */

struct docker_engine {
  char version[64];
  unsigned api;      /* the minor number: 41 is 1.41; 0: not known yet */
  bool remaps_users; /* userns-remap: user N of a container is root_uid + N outside */
  uint32_t root_uid;
  uint32_t cores;        /* 0: not known */
  char root[256];        /* the folder of its data */
  bool containerd_store; /* containerd keeps the images, outside of `root` */
  char image_root[256];  /* containerd's folder then; "" otherwise */
  bool systemd_groups;   /* systemd manages the containers' control groups */
};

/* Evaluates GET /version. Fails for Podman and for engines without a supported API version. */
int docker_engine_version(const json_t *version, struct docker_engine *engine, struct err *err);
/* Evaluates GET /info. Fails for a rootless engine. */
int docker_engine_info(const json_t *info, struct docker_engine *engine, struct err *err);
/* Sets image_root, after docker_engine_info(). config: the text of DOCKER_CONTAINERD_CONFIG; "": there is none. */
#define DOCKER_CONTAINERD_CONFIG "/etc/containerd/config.toml"
void docker_engine_containerd(const char *config, struct docker_engine *engine);

#endif
