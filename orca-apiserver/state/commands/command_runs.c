#include "orca-apiserver/state/commands/command_runs.h"

#include <stdio.h>

#include "common/bus/pb.h"

#define CLUSTER_SCOPE "_" /* no project can have this name */

static const char *scope_of(const Model__InfraCommand *command, char project[64]) {
  return *command_project(command, project) ? project : CLUSTER_SCOPE;
}

static void name_of(const Model__InfraCommand *command, char ret[KEY_MAX]) {
  char project[64];
  snprintf(ret, KEY_MAX, "%s/%s", scope_of(command, project), PB_STR(command->id));
}

const Model__CommandRun *command_run_find(const struct api_cache *cache, const Model__InfraCommand *command) {
  char name[KEY_MAX];
  name_of(command, name);
  return api_record(cache, API_COMMANDS, name, NULL);
}

size_t command_runs_in_scope(const struct api_cache *cache, const Model__InfraCommand *command) {
  char project[64];
  return api_records_of_project(cache, API_COMMANDS, scope_of(command, project)).count;
}

void command_run_put(const struct api_cache *cache, const Model__CommandRun *run, struct storec_txn *txn) {
  char name[KEY_MAX];
  uint64_t mod;
  name_of(run->command, name);
  api_record(cache, API_COMMANDS, name, &mod);
  api_put(txn, API_COMMANDS, name, mod, &run->base);
}

bool command_run_is_open(const Model__CommandRun *run) {
  return run->state == COMMAND(PENDING) || run->state == COMMAND(RUNNING);
}

bool command_is_due(const struct api_cache *cache, const Model__InfraCommand *command) {
  const Model__CommandRun *run = command_run_find(cache, command);
  return !run || run->state == COMMAND(SKIPPED);
}

bool command_sync_is_due(const struct api_cache *cache, const Model__CommandFile *file) {
  for (size_t i = 0; file && i < file->n_commands; i++)
    if (file->commands[i]->sync && command_is_due(cache, file->commands[i]))
      return true;
  return false;
}

const char *command_state_name(Model__CommandState state) {
  static const char *const names[] = {"pending", "running", "succeeded", "failed", "skipped"};
  return (size_t)state < sizeof names / sizeof *names ? names[state] : "unknown";
}

void command_json(const Model__InfraCommand *command, struct api_json *json) {
  char project[64];
  api_json_str(json, "id", PB_STR(command->id));
  api_json_str(json, "project", command_project(command, project));
  api_json_str(json, "action", command_action(command));
  api_json_str(json, "target", command_target(command));
}
