/* Accepts the new entries of commands.toml in a deploy's transaction. controllers/commands/ runs them. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_COMMANDS_DEPLOY_COMMANDS_H
#define ORCA_APISERVER_DEPLOY_COMMANDS_DEPLOY_COMMANDS_H

#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/state/commands/command_runs.h"

struct command_origin {
  const struct api_principal *who;
  const char *deploy; /* the ID of its record; "": it changes nothing */
  const char *commit; /* of the infra repository, or NULL */
  int64_t now_ms;
  bool is_edit; /* from a form, and not from the infra directory */
};

/* Fails if the deploy has a new entry that the caller may not run or that cannot run, or an ID that was used for another action. */
int deploy_commands_check(const struct api_cache *cache, const struct spec_set *set, const struct api_principal *who, struct err *err);
/* Adds the records of the new entries, and marks the file as known. Returns whether it added anything. */
bool deploy_commands_put(const struct api_cache *cache, const struct spec_set *set, const struct command_origin *origin, struct storec_txn *txn);
/* Returns the warning about the entries that are only recorded, or NULL. The caller frees it. */
char *deploy_commands_warning(const struct api_cache *cache, const Model__CommandFile *file);
/* Writes "commands", the entries that are new or have not finished, unless file is NULL. */
void deploy_commands_json(const struct api_cache *cache, const Model__CommandFile *file, const struct api_principal *who, struct api_json *json);

#endif
