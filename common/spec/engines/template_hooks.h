/* Recognizes the backup hooks that earlier releases wrote into users' service files. Their dumps were incomplete, so the engine's commands
 * replace them. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_TEMPLATE_HOOKS_H
#define ORCA_COMMON_SPEC_ENGINES_TEMPLATE_HOOKS_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

#define TEMPLATE_DUMP_DIRECTORY "/dump"
#define TEMPLATE_FILES_MAX 2

/* A hook is its words, joined by spaces. */
struct template_hooks {
  const char *engine;
  const char *pre_hook, *restore_hook, *verify_hook;
  const char *files[TEMPLATE_FILES_MAX]; /* that pre_hook writes in TEMPLATE_DUMP_DIRECTORY */
  bool unprivileged;                     /* the hooks log in as the application's user, who cannot make a complete dump */
};

/* Returns the static entry whose pre_hook the rules have, or NULL. Rules with a restore_hook of the user's own never match. `rules` may be NULL. */
const struct template_hooks *template_hooks_find(const Model__ServiceBackup *rules);
/* Returns whether the user has added a post_hook or verify_hook, which may depend on the files that pre_hook writes. */
bool template_hooks_are_extended(const struct template_hooks *hooks, const Model__ServiceBackup *rules);

#endif
