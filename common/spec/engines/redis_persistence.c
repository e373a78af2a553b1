#include "common/spec/engines/redis_persistence.h"

#include <string.h>

#include "common/spec/engines/engine.h"

/* A shell command has the setting as an option, or as a line of an inline configuration file. */
static bool starts_setting(const char *script, const char *at) {
  while (at > script && at[-1] == ' ')
    at--;
  return at - script >= 2 && (at[-1] == '\n' || strncmp(at - 2, "--", 2) == 0);
}

/* Returns the text from the start of the setting's last value, which overrides earlier ones, or NULL. */
static const char *last_value(const Model__ServiceSpec *spec, const char *name) {
  const char *value = NULL;
  size_t len = strlen(name);

  for (size_t i = 0; i < spec->n_command; i++) {
    const char *word = spec->command[i];
    if (i + 1 < spec->n_command && strncmp(word, "--", 2) == 0 && strcmp(word + 2, name) == 0)
      value = spec->command[i + 1];

    for (const char *at = word; (at = strstr(at, name)); at += len)
      if (at[len] == ' ' && starts_setting(word, at))
        value = at + len + strspn(at + len, " ");
  }
  return value;
}

bool redis_disables_saving(const Model__ServiceSpec *spec) {
  const char *value = last_value(spec, "save");
  return value && (!*value || strncmp(value, "\"\"", 2) == 0 || strncmp(value, "''", 2) == 0);
}

static bool appends_writes(const Model__ServiceSpec *spec) {
  const char *value = last_value(spec, "appendonly");
  return value && strncmp(value + strspn(value, "\"'"), "yes", 3) == 0;
}

enum redis_persistence redis_persistence_of(const Model__ServiceSpec *spec) {
  const struct engine *engine = engine_of_service(spec);
  if (!engine && spec)
    engine = engine_recognize(spec);
  if (engine != engine_by_name("redis"))
    return REDIS_NOT_USED;

  if (appends_writes(spec))
    return REDIS_APPENDS_WRITES;
  return redis_disables_saving(spec) ? REDIS_SAVES_ON_REQUEST : REDIS_SAVES_PERIODICALLY;
}
