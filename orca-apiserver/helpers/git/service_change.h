/* Commits a changed service to the infra repository, for the web page. Threads: none. */
#ifndef ORCA_GIT_SERVICE_CHANGE_H
#define ORCA_GIT_SERVICE_CHANGE_H

#include <jansson.h>

/* change: see main.c. The answer is {"commit"}, or {"error"}. */
json_t *service_change_push(const json_t *change);

#endif
