/* `plan` and `deploy` of Compose files that are in no infra directory. Threads: none. */
#ifndef ORCA_ORCACTL_COMPOSE_FILES_H
#define ORCA_ORCACTL_COMPOSE_FILES_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Whether --file names such files or their folder, or whether the current folder has one and no infra directory is around it. */
bool compose_files_are_meant(struct ctl *ctl);
/* -1: faults has lines of the files, or err says what could not be read. */
int compose_files_read(struct ctl *ctl, struct spec_set *ret, struct spec_faults *faults, struct err *err);
/* Prints to stderr what differs from Compose, for the projects of the set. */
void compose_files_print_notes(const struct spec_set *set);

#endif
