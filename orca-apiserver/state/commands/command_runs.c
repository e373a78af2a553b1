#include "orca-apiserver/state/commands/command_runs.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define CLUSTER_SCOPE "_" /* no project can have this name */
#define MARKER_SCOPE "_known"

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

bool command_is_new(const struct api_cache *cache, const Model__InfraCommand *command) {
  const Model__CommandRun *run = command_run_find(cache, command);
  return !run || (run->state == COMMAND(SKIPPED) && run->has_position);
}

bool command_is_due(const struct api_cache *cache, const Model__InfraCommand *command) {
  char project[64];
  return command_is_new(cache, command) && command_file_is_known(cache, command_project(command, project));
}

bool command_sync_is_due(const struct api_cache *cache, const Model__CommandFile *file) {
  for (size_t i = 0; file && i < file->n_commands; i++)
    if (file->commands[i]->sync && command_is_due(cache, file->commands[i]))
      return true;
  return false;
}

static const char *marker_name(const char *project, char ret[KEY_MAX]) {
  snprintf(ret, KEY_MAX, MARKER_SCOPE "/%s", *project ? project : CLUSTER_SCOPE);
  return ret;
}

/* A held cluster still has the markers of its backup. */
bool command_file_is_known(const struct api_cache *cache, const char *project) {
  char name[KEY_MAX];
  if (cluster_is_held(cache))
    return false;

  return api_record(cache, API_COMMANDS, marker_name("", name), NULL) || api_record(cache, API_COMMANDS, marker_name(project, name), NULL);
}

void command_file_put_known(const char *project, struct storec_txn *txn) {
  char name[KEY_MAX];
  Model__CommandRun marker = MODEL__COMMAND_RUN__INIT;
  PB_SET(&marker, state, COMMAND(SUCCEEDED));
  api_put(txn, API_COMMANDS, marker_name(project, name), 0, &marker.base);
}

void command_file_forget(const struct api_cache *cache, struct storec_txn *txn) {
  struct api_records markers = api_records_of_project(cache, API_COMMANDS, MARKER_SCOPE);
  while (api_next(&markers))
    api_put_at(txn, markers.key, markers.mod, NULL);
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
