/* New services for the infra repository, as a request brings them: files for the project's folder, and secrets. Threads: pure functions. */
#ifndef ORCA_APISERVER_GIT_ADDITION_H
#define ORCA_APISERVER_GIT_ADDITION_H

#include "common/spec/spec.h"

/* Whether the body's files are a Compose project. Otherwise they are a service.toml, and perhaps folders. */
bool git_addition_is_compose(const json_t *body);
/* Checks the form of the body, and the names of its files. ERR_INVALID. */
int git_addition_check(json_t *body, struct err *err);
/* The services of a service.toml, with the body's secrets. -1: faults. */
int git_addition_read_toml(const json_t *body, const char *project, struct spec_set *ret, struct spec_faults *faults);

#endif
