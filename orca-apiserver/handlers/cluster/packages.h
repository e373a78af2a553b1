/* The Debian packages that this master gives to machines that join. Threads: any. */
#ifndef ORCA_APISERVER_PACKAGES_H
#define ORCA_APISERVER_PACKAGES_H

#include <stddef.h>

#include "common/buf.h"

/* Appends their file names, separated by spaces; returns their number. out may be NULL. */
size_t packages_list(struct buf *out);

#endif
