#include "common/spec/engines/redis_persistence.h"

#include <string.h>

#include "common/spec/engines/engine.h"

/* in_script: how a shell command writes the same. */
static bool has_option(const Model__ServiceSpec *spec, const char *name, const char *value, const char *in_script) {
  for (size_t i = 0; i < spec->n_command; i++) {
    bool is_pair = i + 1 < spec->n_command && strcmp(spec->command[i], name) == 0 && strcmp(spec->command[i + 1], value) == 0;
    if (is_pair || strstr(spec->command[i], in_script))
      return true;
  }
  return false;
}

enum redis_persistence redis_persistence_of(const Model__ServiceSpec *spec) {
  const struct engine *engine = engine_of_service(spec);
  if (!engine || engine != engine_by_name("redis"))
    return REDIS_STORES_NOTHING;
  if (has_option(spec, "--appendonly", "yes", "--appendonly yes"))
    return REDIS_APPENDS_WRITES;

  bool never_saves = has_option(spec, "--save", "", "--save ''") || has_option(spec, "--save", "", "--save \"\"");
  return never_saves ? REDIS_STORES_NOTHING : REDIS_SAVES_PERIODICALLY;
}
