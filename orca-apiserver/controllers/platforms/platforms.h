/* The interface of the platforms controller. Threads: the loop's. */
#ifndef ORCA_APISERVER_PLATFORMS_PLATFORMS_H
#define ORCA_APISERVER_PLATFORMS_PLATFORMS_H

#include "orca-apiserver/controllers/controller_set.h"

/* Looks up the revision's images after a node has failed to get one: another node may have built it, or it may be for another architecture. Returns
 * whether a lookup is running. Its result is stored, and the next one starts after two seconds at the earliest. */
bool platforms_look_up(const struct controller_set *set, const Model__Revision *revision);

#endif
