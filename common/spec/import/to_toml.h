/* Prints an imported project. Threads: none. */
#ifndef ORCA_COMMON_SPEC_IMPORT_TO_TOML_H
#define ORCA_COMMON_SPEC_IMPORT_TO_TOML_H

#include "common/spec/import/import.h"

/* The text of service.toml, which the checks of `orcactl plan` accept. */
int import_to_toml(const struct import_project *project, struct buf *to, struct err *err);

#endif
