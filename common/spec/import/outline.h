/* What a form asks about a Compose project before it is deployed. Threads: one owner. */
#ifndef ORCA_COMMON_SPEC_OUTLINE_H
#define ORCA_COMMON_SPEC_OUTLINE_H

#include "common/compose/compose.h"

/* {services: [{key, name, image, port, domain, builds_folder}], unset: [{name, required, secret}], secrets: [NAME]}. key: the service's name in the
 * file. secrets: the variables of input->environment whose values are secret. Jobs and sidecars are left out. The caller decrefs. NULL: err. */
json_t *import_outline(const struct compose_input *input, struct err *err);

#endif
