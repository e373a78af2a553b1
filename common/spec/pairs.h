/* Lookup in key-value lists, such as a service's environment. Results are borrowed. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_PAIRS_H
#define ORCA_COMMON_SPEC_PAIRS_H

#include "proto/model.pb-c.h"

/* Both return NULL if the key is absent. */
Model__Pair *pairs_find(Model__Pair *const *pairs, size_t count, const char *key);
const char *pairs_value(Model__Pair *const *pairs, size_t count, const char *key);
/* Returns "" if the variable is not set. */
const char *spec_env(const Model__ServiceSpec *spec, const char *name);

#endif
