/* Prints a node's SeedReport with the user's own paths. The report must also have "volume" and "directory". Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_SEED_REPORT_H
#define ORCA_ORCACTL_INFRA_SEED_REPORT_H

#include "orcactl/core/ctl.h"

/* Returns the path of a file in an absolute directory, relative to the working directory if it is inside. The caller frees it. */
char *seed_local_path(const char *directory, const char *file);

void seed_report_changes(const struct ctl *ctl, const json_t *report);
void seed_report_conflicts(const json_t *report);
/* Lists the kept files, and returns whether the user wants them deleted. Requires a terminal. */
bool seed_report_confirm_deletion(const json_t *report);

#endif
