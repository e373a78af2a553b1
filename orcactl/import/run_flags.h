/* Flags of `docker run`, as a map of their names without dashes, which Kamal's `options` are. Threads: one owner. */
#ifndef ORCA_ORCACTL_RUN_FLAGS_H
#define ORCA_ORCACTL_RUN_FLAGS_H

#include "orcactl/import/other_keys.h"

/* Sets their keys of Compose in the service, and adds a note for each flag that has none. flags may be NULL. */
void take_run_flags(const struct other_keys *of, struct tree_node *service, const struct tree_node *flags);

#endif
