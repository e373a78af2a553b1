/* Finds the project that --file or the current directory belongs to. Threads: none. */
#ifndef ORCA_ORCACTL_PROJECT_DIRECTORY_H
#define ORCA_ORCACTL_PROJECT_DIRECTORY_H

#include "orcactl/core/ctl.h"

enum project_search {
  PROJECT_EXACT,  /* only services/PROJECT itself */
  PROJECT_INSIDE, /* also its subdirectories */
};

/* Never uses the Compose file of a parent directory. Returns 1, or 0 if there is no such project. */
int project_directory_find(struct ctl *ctl, enum project_search search, char ret[64], struct err *err);

#endif
