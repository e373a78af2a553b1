/* Finds the position of a service's key in its file, for errors that are found later (between services, by the policy, by the server). Threads: none.
 * Reads files of the infra directory. */
#ifndef ORCA_ORCACTL_KEY_LOCATION_H
#define ORCA_ORCACTL_KEY_LOCATION_H

#include <stdbool.h>

#include "common/spec/spec.h"

/* key: "domains", "deploy.max_surge", "domains[1]". Finds the longest existing part. False: not even the first part exists; use the position of
 * [[service]]. */
bool key_location_find(const char *dir, const struct spec_place *of, const char *key, unsigned *ret_line, unsigned *ret_column);
/* Returns the key as the file spells it: "host_ports[1]" for "extra_ports[1]". The caller frees it. */
char *key_location_spelling(const char *dir, const struct spec_place *of, const char *key);
/* Changes the position of errors at "PROJECT/NAME.key" from their [[service]] to the key. */
void key_location_refine(const char *dir, const struct spec_set *set, struct spec_faults *faults);

#endif
