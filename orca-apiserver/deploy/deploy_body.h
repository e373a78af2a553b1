/* The body of POST /deploy: specs, and Compose projects with their files. Threads: pure function. */
#ifndef ORCA_APISERVER_DEPLOY_BODY_H
#define ORCA_APISERVER_DEPLOY_BODY_H

#include "common/spec/spec.h"

/* The caller frees the set, also after faults. */
int deploy_body_read(const json_t *body, struct spec_set *ret, struct spec_faults *faults);
/* import_outline() of what a body has as `compose`. */
json_t *deploy_body_outline(json_t *compose, struct err *err);

#endif
