/* Backup tasks carry an engine's commands in the place of hooks. These functions tell them from the user's hooks, and interpret their output.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_ENGINE_HOOK_H
#define ORCA_COMMON_SPEC_ENGINES_ENGINE_HOOK_H

#include <stdbool.h>
#include <stddef.h>

#define ENGINE_HOOK(rules, hook) engine_hook_of((rules)->hook, (rules)->n_##hook)

struct engine_hook {
  const char *title;  /* static; for progress and errors. NULL: the hook is the user's */
  bool only_inspects; /* the backup does not depend on its success */
  bool flushes;       /* a snapshot lacks acknowledged writes unless it succeeds */
};

struct engine_hook engine_hook_of(char *const *argv, size_t argc);
/* Returns the warning in the output of a command, or NULL. The caller frees it. */
char *engine_hook_warning(const char *output);
/* Returns whether the agent's error for a verification command reports a damaged dump, rather than a check that could not run. */
bool engine_hook_found_damage(const char *error);

#endif
