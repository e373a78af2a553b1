#include "orca-apiserver/deploy/commands/deploy_commands.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/command_access.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/node_maintenance.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define MAY_HAVE_RUN "may have run before this cluster was created or restored"

static bool has_service(const struct api_cache *cache, const struct spec_set *set, const char *id) {
  for (size_t i = 0; i < set->service_count; i++) {
    AUTO_FREE char *own = xasprintf("%s/%s", set->services[i]->project, set->services[i]->name);
    if (strcmp(own, id) == 0)
      return !set->services[i]->job;
  }
  return api_record(cache, API_SERVICES, id, NULL) != NULL;
}

static int check_new(const struct api_cache *cache, const struct spec_set *set, const Model__InfraCommand *command, struct err *err) {
  if (!all_nodes_have_feature_level(cache, FEATURE_LEVEL_APPLICATIONS))
    return err_set(err, ERR_CONFLICT, "a node runs an earlier release, which does not support this file: finish `orcactl update` first");
  if (!command_run_find(cache, command) && command_runs_in_scope(cache, command) >= COMMAND_RUNS_MAX)
    return err_set(err, ERR_TOO_LARGE, "the limit of %u recorded entries has been reached: remove it, and use orcactl instead", COMMAND_RUNS_MAX);
  if (!command_is_due(cache, command))
    return 0;

  if (command->restart && !has_service(cache, set, command->restart))
    return err_set(err, ERR_UNPROCESSABLE, "there is no service %s: correct or remove the entry", command->restart);

  struct err why;
  if (command->reboot && reboot_check_node(cache, command->reboot, &why) < 0)
    return err_set(err, ERR_UNPROCESSABLE, "%s: correct or remove the entry", why.msg);
  return 0;
}

static int check_entry(const struct api_cache *cache, const struct spec_set *set, const Model__InfraCommand *command, const struct api_principal *who,
                       struct err *err) {
  const Model__CommandRun *run = command_run_find(cache, command);
  bool is_new = command_is_new(cache, command);
  bool is_recorded = !is_new && command_is_same(run->command, command);

  /* An admin's old reboot must not block a deployer. The records of other projects are not disclosed. */
  if (is_recorded && (!command->restart || command_is_visible(cache, command, who)))
    return 0;

  bool is_only_recorded = is_new && !command_is_due(cache, command) && command_is_visible(cache, command, who);
  if (!is_only_recorded && command_check_permission(cache, command, who, err) < 0)
    return -1;

  if (!is_new)
    return err_set(err, ERR_CONFLICT, COMMAND_FILE ": the ID %s was already used for another action: choose a new ID", command->id);
  if (check_new(cache, set, command, err) < 0)
    return err_context(err, COMMAND_FILE ": %s", command->id);
  return 0;
}

int deploy_commands_check(const struct api_cache *cache, const struct spec_set *set, const struct api_principal *who, struct err *err) {
  for (size_t i = 0; set->commands && i < set->commands->n_commands; i++)
    if (check_entry(cache, set, set->commands->commands[i], who, err) < 0)
      return -1;
  return 0;
}

static Model__CommandRun *new_run(const struct api_cache *cache, const Model__InfraCommand *command, size_t index,
                                  const struct command_origin *origin) {
  Model__CommandRun *run = pb_new(&model__command_run__descriptor);
  run->command = api_copy_or_new(command, &model__infra_command__descriptor);
  command_set_caller(run, origin->who);
  api_set_text(&run->commit, origin->commit);
  api_set_text(&run->deploy, *origin->deploy ? origin->deploy : NULL);
  PB_SET(run, batch, cache->revision);
  PB_SET(run, accepted_ms, origin->now_ms);

  if (!command_is_due(cache, command)) {
    PB_SET(run, state, COMMAND(SKIPPED));
    PB_SET(run, ended_ms, origin->now_ms);
    api_set_text(&run->message, "the entry " MAY_HAVE_RUN ": to run it, give it a new ID");
    return run;
  }

  /* A sync is the deploy itself, so it precedes all other entries. */
  PB_SET(run, position, command->sync ? 0 : (uint32_t)index + 1);
  PB_SET(run, state, command->sync ? COMMAND(RUNNING) : COMMAND(PENDING));
  if (command->sync)
    PB_SET(run, started_ms, origin->now_ms);
  return run;
}

/* For a deploy of one project, orcactl sends no cluster.toml, and either no list or one with only restarts. */
static bool is_whole_file(const struct api_cache *cache, const struct spec_set *set, const struct command_origin *origin) {
  bool is_whole = set->cluster || origin->commit || !set->commands->n_commands;
  for (size_t i = 0; i < set->commands->n_commands; i++)
    is_whole |= !set->commands->commands[i]->restart;
  return is_whole && !api_auth_is_limited(cache, origin->who);
}

/* An infra directory without the file has no old entries. Before it builds images, orcactl sends cluster.toml alone. */
static bool lacks_file(const struct api_cache *cache, const struct spec_set *set, const struct command_origin *origin) {
  bool is_whole_directory = origin->commit || (set->cluster && set->service_count && !origin->is_edit);
  return !set->commands && is_whole_directory && !api_auth_is_limited(cache, origin->who);
}

static void put_markers(const struct api_cache *cache, const struct spec_set *set, const struct command_origin *origin, struct storec_txn *txn) {
  if (cluster_is_held(cache) || !all_nodes_have_feature_level(cache, FEATURE_LEVEL_APPLICATIONS))
    return;

  struct api_smap projects = {0};
  char project[64];
  if (lacks_file(cache, set, origin) || (set->commands && is_whole_file(cache, set, origin)))
    api_smap_slot(&projects, "");
  else if (set->commands)
    for (size_t i = 0; i < set->commands->n_commands; i++)
      if (command_is_visible(cache, set->commands->commands[i], origin->who))
        api_smap_slot(&projects, command_project(set->commands->commands[i], project));

  for (size_t i = 0; i < projects.count; i++)
    if (!command_file_is_known(cache, projects.list[i].key))
      command_file_put_known(projects.list[i].key, txn);
  api_smap_clear(&projects, NULL);
}

bool deploy_commands_put(const struct api_cache *cache, const struct spec_set *set, const struct command_origin *origin, struct storec_txn *txn) {
  const Model__CommandFile *file = set->commands;
  size_t before = storec_txn_ops(txn);
  for (size_t i = 0; file && i < file->n_commands; i++) {
    if (!command_is_new(cache, file->commands[i]))
      continue;

    AUTO_PB Model__CommandRun *run = new_run(cache, file->commands[i], i, origin);
    command_run_put(cache, run, txn);
  }

  put_markers(cache, set, origin, txn);
  return storec_txn_ops(txn) > before;
}

char *deploy_commands_warning(const struct api_cache *cache, const Model__CommandFile *file) {
  const char *last = NULL;
  size_t count = 0;
  for (size_t i = 0; file && i < file->n_commands; i++) {
    if (command_is_new(cache, file->commands[i]) && !command_is_due(cache, file->commands[i])) {
      last = file->commands[i]->id;
      count++;
    }
  }
  if (!count)
    return NULL;

  AUTO_FREE char *others = count > 1 ? xasprintf(" and %zu more", count - 1) : xstrdup("");
  return xasprintf(COMMAND_FILE ": this deploy skips %s%s, which " MAY_HAVE_RUN ": to run an entry, give it a new ID after this deploy", last,
                   others);
}

void deploy_commands_json(const struct api_cache *cache, const Model__CommandFile *file, const struct api_principal *who, struct api_json *json) {
  if (!file)
    return;

  api_json_array(json, "commands");
  for (size_t i = 0; i < file->n_commands; i++) {
    const Model__InfraCommand *command = file->commands[i];
    bool is_due = command_is_due(cache, command);
    const Model__CommandRun *run = command_run_find(cache, command);
    if (!command_is_visible(cache, command, who) || !(is_due || (run && command_run_is_open(run))))
      continue;

    api_json_object(json, NULL);
    command_json(command, json);
    api_json_bool(json, "new", is_due);
    api_json_object_end(json);
  }
  api_json_array_end(json);
}
