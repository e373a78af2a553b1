/* Orders package versions, and selects the nodes that an update changes. Threads: pure functions. */
#ifndef ORCA_COMMON_PACKAGES_VERSION_ORDER_H
#define ORCA_COMMON_PACKAGES_VERSION_ORDER_H

#include <stdbool.h>

/* Like strcmp(), in dpkg's order. Versions have no epoch. */
int version_compare(const char *a, const char *b);

/* Whether an update to `wanted` changes a node that has `installed`. */
bool version_needs_update(const char *installed, const char *wanted, bool may_downgrade);

#endif
