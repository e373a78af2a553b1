/* The program's version, as described in docs/cluster/versions.md. Threads: constant data. */
#ifndef ORCA_COMMON_PACKAGES_VERSION_H
#define ORCA_COMMON_PACKAGES_VERSION_H

#include <stdbool.h>

extern const char orca_version[];

/* Values for the User-Agent header. */
extern const char *const orca_user_agent;
extern const char *const orcactl_user_agent;

/* If the only argument is --version, prints "PROGRAM VERSION" and returns true. */
bool version_print_if_requested(const char *program, int argc, char **argv);

#endif
