/* `plan` and `deploy` of Compose files that are in no infra directory. Threads: none. */
#ifndef ORCA_ORCACTL_COMPOSE_FILES_H
#define ORCA_ORCACTL_COMPOSE_FILES_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Whether --file names such files or their folder, or whether the current folder or a parent has one and no infra directory is around it. */
bool compose_files_are_meant(struct ctl *ctl);
/* Returns whether the current directory itself has a Compose file. */
bool compose_files_are_here(void);
/* Enables the profiles of the services that the arguments name. -1: faults has lines of the files, or err says what could not be read. */
int compose_files_read(struct ctl *ctl, struct spec_set *ret, struct spec_faults *faults, struct err *err);
/* Finds the name of the Compose project of --file, or around the current directory. Returns 1, or 0 if there is none. */
int compose_files_project(struct ctl *ctl, char ret[64], struct err *err);
/* Removes from the set, with a warning, the Compose settings that a master of an earlier release would reject. */
void compose_files_fit_master(struct ctl *ctl, struct spec_set *set);
/* Prints to stderr what differs from Compose, for the projects of the set. */
void compose_files_print_notes(const struct spec_set *set);

#endif
