/* The end of an import. Threads: none. */
#ifndef ORCA_ORCACTL_IMPORT_FINISH_H
#define ORCA_ORCACTL_IMPORT_FINISH_H

#include "common/spec/import/import.h"
#include "orcactl/core/ctl.h"

/* Writes the project as --force and --dry-run say, and prints what differs and what to do next. Returns an exit code. */
int import_finish(struct ctl *ctl, const struct compose_input *input, const struct import_project *project);

#endif
