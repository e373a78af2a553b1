/* Sends the parts of WebAssembly modules and large files, and the largest other files, ahead of a deploy whose files exceed one request. Threads:
 * none. */
#ifndef ORCA_ORCACTL_MODULE_UPLOAD_H
#define ORCA_ORCACTL_MODULE_UPLOAD_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* The body of the set's deploy, without the parts that module_upload() sends. NULL: no memory. */
json_t *module_upload_body(const struct spec_set *set);
/* Sends the parts that the body lacks and their projects don't have yet, once a dry run has accepted the body. Returns an exit code. */
int module_upload(struct ctl *ctl, const struct spec_set *set, const json_t *body);

#endif
