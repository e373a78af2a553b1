/* Commits new services to the infra repository, for the web page. Threads: none. */
#ifndef ORCA_GIT_SERVICE_ADDITION_H
#define ORCA_GIT_SERVICE_ADDITION_H

#include <jansson.h>

/* addition: see main.c. A service.toml goes behind the one that is there; no other file is replaced. Afterwards the repository must have the services
 * that were planned, and the others as before. The answer is {"commit"}, or {"error"}. */
json_t *service_addition_push(const json_t *addition);

#endif
