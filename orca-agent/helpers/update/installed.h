/* The orca packages that dpkg has installed. Threads: none; waits for programs. */
#ifndef ORCA_UPDATE_INSTALLED_H
#define ORCA_UPDATE_INSTALLED_H

#include "common/packages/package_order.h"

#define PACKAGES_MAX 5u

struct installed {
  const char *names[PACKAGES_MAX];
  size_t count;
  char version[PACKAGE_VERSION_MAX]; /* of orca-common */
  bool consistent;                   /* all packages have that version, and none is half installed */
  unsigned state_format;
};

/* ERR_NOT_FOUND: orca was not installed from packages. */
int installed_read(struct installed *ret, struct err *err);

/* Returns the number in "orca-state (= 4)" on the first line of a Provides field, or 0. */
unsigned installed_state_format(const char *provides);

#endif
