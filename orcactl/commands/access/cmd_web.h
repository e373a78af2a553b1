/* Links that log the web page in. Threads: none. */
#ifndef ORCA_ORCACTL_CMD_WEB_H
#define ORCA_ORCACTL_CMD_WEB_H

#include <jansson.h>

#include "orcactl/core/ctl.h"

/* {url, expires} for the context's token; the caller decrefs it. NULL: err. */
json_t *web_link(struct ctl *ctl, struct err *err);

#endif
