#include "common/spec/pairs.h"

#include <string.h>

#include "common/bus/pb.h"

Model__Pair *pairs_find(Model__Pair *const *pairs, size_t count, const char *key) {
  for (size_t i = 0; i < count; i++)
    if (strcmp(PB_STR(pairs[i]->key), key) == 0)
      return pairs[i];
  return NULL;
}

const char *pairs_value(Model__Pair *const *pairs, size_t count, const char *key) {
  const Model__Pair *pair = pairs_find(pairs, count, key);
  return pair ? PB_STR(pair->value) : NULL;
}

const char *spec_env(const Model__ServiceSpec *spec, const char *name) {
  const char *value = pairs_value(spec->env, spec->n_env, name);
  return PB_STR(value);
}
