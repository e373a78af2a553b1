/* Symbolic links of a checkout, before a program that follows them reads it. Threads: none. */
#ifndef ORCA_GIT_LINKS_H
#define ORCA_GIT_LINKS_H

#include <stdbool.h>

#include "common/err.h"

/* Pure. depth: folders between the checkout and the link. If this holds for every link, no chain of them leads out either. */
bool link_stays_inside(const char *target, unsigned depth);
/* -1 names the first link below the folder that may lead out of it. */
int links_check(const char *folder, struct err *err);

#endif
