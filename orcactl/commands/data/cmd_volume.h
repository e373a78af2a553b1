/* What other commands take from `orcactl volume`. */
#ifndef ORCACTL_COMMANDS_DATA_CMD_VOLUME_H
#define ORCACTL_COMMANDS_DATA_CMD_VOLUME_H

#include "orcactl/core/api.h"

/* Returns the volume at `path` of the API after the operation's end; the caller frees it. NULL: err. */
json_t *volume_await_operation(struct ctl *ctl, const char *path, const char *id, struct err *err);

#endif
