/* Another version of orca's packages on this machine. The new one stays when its daemons run and a master has confirmed that the node works; else the
 * packages that were there before come back. Threads: none; waits for programs, and for the master. */
#ifndef ORCA_UPDATE_ORCA_VERSION_H
#define ORCA_UPDATE_ORCA_VERSION_H

#include "common/packages/package_order.h"

/* Switches the machine to the request's channel only if the new version stays. */
int orca_version_install(const struct package_order *order, struct err *err);

#endif
