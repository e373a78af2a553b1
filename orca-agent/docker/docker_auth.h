/* Logins of private registries, saved by `docker login` in $DOCKER_CONFIG/config.json or ~/.docker/config.json. The file is read each time, so that a
 * new login takes effect immediately. */
#ifndef ORCA_AGENT_DOCKER_DOCKER_AUTH_H
#define ORCA_AGENT_DOCKER_DOCKER_AUTH_H

#include <jansson.h>

#include "orca-agent/docker/docker_helper.h"

struct docker_auth {
  char *header;                    /* "X-Registry-Auth: …"; NULL: there is no login in the file. A secret: never log it */
  char helper[DOCKER_HELPER_NAME]; /* the credential helper to run first (`credHelpers` or `credsStore`); "": none */
  char why[400];                   /* why an existing login cannot be used; else "" */
};
void docker_auth_read(const char *registry, struct docker_auth *ret);
void docker_auth_read_json(const json_t *config, const char *registry, struct docker_auth *ret);
void docker_auth_fini(struct docker_auth *auth);

/* Returns the name of a registry in config.json and for helpers: "docker.io" has a special one. */
const char *docker_auth_server(const char *registry);
/* Returns the X-Registry-Auth header; free it with docker_auth_free(). NULL: not UTF-8. It is base64url: Docker treats standard base64 with a "+" as
 * an anonymous login. */
char *docker_auth_header(const char *registry, const char *user, const char *secret);
void docker_auth_free(char *secret); /* wipes it */

#endif
