/* What a Docker Engine runs, as trees in the form of Docker Compose. Threads: none. */
#ifndef ORCA_ORCACTL_ENGINE_H
#define ORCA_ORCACTL_ENGINE_H

#include "common/spec/import/import.h"

#define ENGINE_SOCKET "/run/docker.sock"

/* GET of a path of the Engine's API, over its socket. NULL: err. */
json_t *engine_get(const char *socket, const char *path, struct err *err);
/* POST without a body: what begins or ends something. */
int engine_post(const char *socket, const char *path, struct err *err);

/* The name of the project that a container or a swarm's service belongs to, by its labels; "default": none says. Borrowed. */
const char *engine_project(const json_t *labels);

/* containers: [{container, image}], answers of /containers/ID/json and /images/ID/json. */
int import_containers(const struct compose_input *input, const char *project, const json_t *containers, struct import_project *ret, struct err *err);
/* services: of /services, those of one stack; configs: the answer of /configs. */
int import_swarm(const struct compose_input *input, const char *project, const json_t *services, const json_t *configs, struct import_project *ret,
                 struct err *err);
/* Kamal's deploy.yml; a service of Orbit. */
typedef int import_file_fn(const struct compose_input *input, const char *file, struct import_project *ret, struct err *err);
import_file_fn import_kamal, import_orbit;

#endif
