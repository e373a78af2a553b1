/* Commits a changed service to the infra repository, for the web page. Threads: none. */
#ifndef ORCA_GIT_SERVICE_CHANGE_H
#define ORCA_GIT_SERVICE_CHANGE_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

/* change: see main.c. The answer is {"commit"}, or {"error"}. */
json_t *service_change_push(const json_t *change);

/* Replaces the table `[[service]]` (or job) that has the line, with all below it, by `table`. Comments before the next one stay. ERR_UNPROCESSABLE:
 * there is no such line. */
int service_change_text(const struct buf *file, unsigned line, const char *table, struct buf *to, struct err *err);

#endif
