/* Builds of images: records of the store that the leading master carries out, one at a time on each node. A finished image becomes a new revision of
 * its service. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILDS_H
#define ORCA_APISERVER_BUILDS_H

#include "orca-apiserver/controllers/controller_set.h"

/* Gives a build of build_request_of_files() its files, an archive, which it takes. */
int builds_take(const struct controller_set *set, const char *project, const char *name, uint64_t number, int archive, struct err *err);

#endif
