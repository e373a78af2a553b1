/* Attaches a database to a service in the text of a service.toml, for `orcactl db create --attach`. Threads: pure functions. */
#ifndef ORCA_ORCACTL_DATABASES_FILE_ATTACHMENT_H
#define ORCA_ORCACTL_DATABASES_FILE_ATTACHMENT_H

#include "common/buf.h"
#include "common/err.h"

struct file_attachment {
  const char *project, *service;
  const char *variable, *url;
};

/* Sets the variable in the service or job, or in the service from which it inherits. Fails if either one already has the variable. */
int file_attachment_apply(const struct file_attachment *attachment, struct buf *text, struct err *err);

#endif
