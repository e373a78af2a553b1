#include "common/spec/engines/engine_hook.h"

#include <string.h>

#include "common/alloc.h"
#include "common/spec/engines/engine.h"

#define ACTION_INDEX (ENGINE_SCRIPT_NAME_INDEX + 1)
/* common.sh defines the prefix and the exit code. */
#define WARNING_PREFIX "orca-warning: "
#define DAMAGE_PREFIX "exit code 65"

static const struct {
  const char *action;
  struct engine_hook hook;
} hooks[] = {
    {"dump", {.title = "dumping the database"}},
    {"flush", {.title = "flushing the database", .flushes = true}},
    {"load", {.title = "loading the dump"}},
    {"load_partial", {.title = "loading the dump"}},
    {"find_unlogged", {.title = "looking for unlogged tables", .only_inspects = true}},
    {"find_unlogged_after", {.title = "pre_hook"}},
    {"check_dumps", {.title = "checking the dumps", .only_inspects = true}},
};

struct engine_hook engine_hook_of(char *const *argv, size_t argc) {
  if (argc <= ACTION_INDEX || strcmp(argv[ENGINE_SCRIPT_NAME_INDEX], ENGINE_SCRIPT_NAME) != 0)
    return (struct engine_hook){0};

  for (size_t i = 0; i < sizeof hooks / sizeof *hooks; i++)
    if (strcmp(hooks[i].action, argv[ACTION_INDEX]) == 0)
      return hooks[i].hook;
  return (struct engine_hook){0};
}

char *engine_hook_warning(const char *output) {
  const char *prefix = strstr(output, WARNING_PREFIX);
  return prefix ? xstrdup(prefix + strlen(WARNING_PREFIX)) : NULL;
}

bool engine_hook_found_damage(const char *error) {
  return strncmp(error, DAMAGE_PREFIX, strlen(DAMAGE_PREFIX)) == 0;
}
