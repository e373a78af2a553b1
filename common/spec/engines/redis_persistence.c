#include "common/spec/engines/redis_persistence.h"

#include <string.h>

#include "common/spec/engines/engine.h"

/* `prefix` is "--" for an option, or a newline for a line of an inline configuration file. */
static bool has_prefix(const char *script, const char *at, const char *prefix) {
  while (at > script && at[-1] == ' ')
    at--;

  size_t len = strlen(prefix);
  return (size_t)(at - script) >= len && strncmp(at - len, prefix, len) == 0;
}

/* Returns a pointer to the setting's last value in the command, or NULL. In a shell script, other text follows that value. */
static const char *last_value(const Model__ServiceSpec *spec, const char *prefix, const char *name) {
  const char *value = NULL;
  size_t len = strlen(name);

  for (size_t i = 0; i < spec->n_command; i++) {
    const char *word = spec->command[i];
    for (const char *at = word; (at = strstr(at, name)); at += len) {
      if (!has_prefix(word, at, prefix))
        continue;

      if (at[len] == ' ')
        value = at + len + strspn(at + len, " ");
      else if (!at[len] && i + 1 < spec->n_command)
        value = spec->command[i + 1];
    }
  }
  return value;
}

/* Options override the configuration file. */
static const char *setting(const Model__ServiceSpec *spec, const char *name) {
  const char *option = last_value(spec, "--", name);
  return option ? option : last_value(spec, "\n", name);
}

bool redis_disables_saving(const Model__ServiceSpec *spec) {
  const char *value = setting(spec, "save");
  return value && (!*value || strncmp(value, "\"\"", 2) == 0 || strncmp(value, "''", 2) == 0);
}

static bool appends_writes(const Model__ServiceSpec *spec) {
  const char *value = setting(spec, "appendonly");
  return value && strncmp(value + strspn(value, "\"'"), "yes", 3) == 0;
}

enum redis_persistence redis_persistence_of(const Model__ServiceSpec *spec) {
  if (!spec)
    return REDIS_NOT_USED;

  const struct engine *engine = engine_of_service(spec);
  if (!engine)
    engine = engine_recognize(spec);
  if (engine != engine_by_name("redis"))
    return REDIS_NOT_USED;

  if (appends_writes(spec))
    return REDIS_APPENDS_WRITES;
  return redis_disables_saving(spec) ? REDIS_SAVES_ON_REQUEST : REDIS_SAVES_PERIODICALLY;
}
