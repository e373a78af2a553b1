/* Updates the metadata of a copied file. Only differences are written: restic reads a file again whenever its ctime changes. Threads: one. */
#ifndef ORCA_AGENT_SNAPSHOTS_MIRROR_METADATA_H
#define ORCA_AGENT_SNAPSHOTS_MIRROR_METADATA_H

#include <stdbool.h>
#include <sys/stat.h>

#include "common/err.h"

/* Sets the owner, mode and modification time. */
int mirror_metadata_basic(const struct stat *wanted, int directory, const char *name, struct err *err);

/* Copies extended attributes, ACLs and capabilities. Call it last: writing and chown clear capabilities. */
int mirror_metadata_extended(int source, int copy, struct err *err);

#endif
