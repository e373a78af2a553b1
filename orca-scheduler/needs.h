/* How many instances a service needs, and the resources of each.
 * Threads: pure functions. Times in ms. */
#ifndef ORCA_SCHEDULER_NEEDS_H
#define ORCA_SCHEDULER_NEEDS_H

#include "orca-scheduler/place/place.h"
#include "proto/model.pb-c.h"

uint32_t needs_count(const Model__Service *service); /* 0 while it is stopped */

/* spec must have its defaults filled in. *ret borrows from it. */
void needs_resources(const Model__ServiceSpec *spec, struct place_need *ret);

/* Expands a reference in depends_on or avoid (NAME in the same project, or PROJECT/NAME) to PROJECT/NAME. Returns false when it is too long. */
#define NEEDS_NAME_MAX 136
bool needs_full_name(const char *project, const char *reference, char out[NEEDS_NAME_MAX]);

#endif
