/* Reads the credentials that `docker login` has saved on this machine, from config.json and from credential helpers. Threads: none. */
#ifndef ORCA_ORCACTL_COMMANDS_ACCESS_DOCKER_LOGINS_H
#define ORCA_ORCACTL_COMMANDS_ACCESS_DOCKER_LOGINS_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

struct docker_login {
  struct buf user, password;
};

/* Reads config.json in $DOCKER_CONFIG or ~/.docker. The caller decrefs the result. Errors never quote the file. */
json_t *docker_config_read(struct err *err);
/* Returns the hosts of the registries in the configuration, as image names have them. The caller decrefs the array. */
json_t *docker_config_hosts(json_t *config);

/* Runs the host's credential helper, if it has one. Release the result with docker_login_fini(), also after a failure. */
int docker_login_get(json_t *config, const char *host, struct docker_login *ret, struct err *err);
void docker_login_fini(struct docker_login *login); /* wipes it */

#endif
