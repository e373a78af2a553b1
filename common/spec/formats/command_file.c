#include "common/spec/formats/command_file.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec_set.h"

#define ID_MAX 63
#define ID_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const char *check_id(const char *text) {
  size_t len = strspn(text, ID_LETTERS);
  return len && len <= ID_MAX && !text[len] ? NULL : "must be 1 to 63 letters, digits, dots, underscores and hyphens";
}

static const char *check_service(const char *text) {
  return strchr(text, '/') && !spec_check_service_ref(text) ? NULL : "must be a service with its project, such as \"shop/web\"";
}

static void finish_entry(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__InfraCommand *command = target;
  if (command->has_sync && !command->sync) {
    KEY_FAULT(r, table, "sync", "must be true: to disable the entry, remove it");
    return;
  }

  int actions = !!toml_get(table, "sync") + !!toml_get(table, "restart") + !!toml_get(table, "reboot");
  if (actions > 1 || (!actions && !r->partial))
    spec_fault(r, table, "requires exactly one of `sync`, `restart` and `reboot`");
}

static const struct spec_key entry_keys[] = {
    {.name = "id",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = check_id,
     .help = "Unique name of the entry. The cluster records it, and never runs the entry again. To repeat an action, use a new ID."},
    {.name = "sync",
     .kind = SPEC_BOOL,
     .help = "Make this deploy apply all files and discard web UI edits, like `orcactl deploy --overwrite` or `orcactl git deploy`."},
    {.name = "restart",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = check_service,
     .help = "Service to restart with a rolling update, as `PROJECT/NAME`."},
    {.name = "reboot", .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_name, .help = "Node to drain and reboot."},
};
static const struct spec_table entry_table = {"[[command]]", "One action. Set exactly one of `sync`, `restart` and `reboot`.",
                                              &model__infra_command__descriptor, KEYS(entry_keys), .finish = finish_entry};

static bool repeats_id(const Model__CommandFile *file, size_t index) {
  const char *id = file->commands[index]->id;
  for (size_t i = 0; id && i < index; i++)
    if (strcmp(PB_STR(file->commands[i]->id), id) == 0)
      return true;
  return false;
}

static void read_entries(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  Model__CommandFile *file = target;
  if (value->type == TOML_ARRAY && value->array.count > COMMAND_FILE_ENTRIES_MAX) {
    spec_fault(r, value, "more than %u entries: remove those that have run", COMMAND_FILE_ENTRIES_MAX);
    return;
  }

  struct spec_key plain = *key;
  plain.read = NULL;
  spec_read_key(r, &plain, value, &spec_command_file, file);
  if (value->type != TOML_ARRAY || value->array.count != file->n_commands)
    return;

  for (size_t i = 0; i < file->n_commands; i++) {
    size_t mark = spec_path_push(r, "[%zu]", i);
    if (repeats_id(file, i))
      KEY_FAULT(r, value->array.items[i], "id", "is also the ID of an earlier entry: choose another one");
    spec_path_pop(r, mark);
  }
}

static const struct spec_key file_keys[] = {
    {.name = "command", .kind = SPEC_TABLES, .field = "commands", .table = &entry_table, .read = read_entries, .help = "Entries."},
};
const struct spec_table spec_command_file = {COMMAND_FILE,
                                             "Optional [one-time commands](../services/command-file.md), next to `cluster.toml`. New entries run in "
                                             "order after a successful deploy.",
                                             &model__command_file__descriptor, KEYS(file_keys)};

int command_file_parse(const char *text, size_t len, Model__CommandFile **ret, struct spec_faults *faults) {
  AUTO_PB Model__CommandFile *file = pb_new(&model__command_file__descriptor);
  struct spec_reader reader = {.faults = faults, .file = COMMAND_FILE};
  if (spec_parse_file(&reader, text, len, &spec_command_file, file) < 0)
    return -1;

  *ret = TAKE(file);
  return 0;
}

Model__CommandFile *command_file_read_array(struct spec_reader *reader, const struct toml_value *array) {
  Model__CommandFile *file = pb_new(&model__command_file__descriptor);
  read_entries(reader, &file_keys[0], array, file);
  return file;
}

json_t *command_file_to_json(const Model__CommandFile *file) {
  json_t *array = allocated(json_array());
  for (size_t i = 0; i < file->n_commands; i++) {
    const Model__InfraCommand *command = file->commands[i];
    json_t *value = command->sync ? json_true() : json_string(command_target(command));
    json_array_append_new(array, allocated(json_pack("{s:s, s:o}", "id", command->id, command_action(command), value)));
  }
  return array;
}

void command_file_keep_project(Model__CommandFile *file, const char *project) {
  size_t kept = 0;
  for (size_t i = 0; i < file->n_commands; i++) {
    char own[64];
    if (*project && strcmp(command_project(file->commands[i], own), project) == 0)
      file->commands[kept++] = file->commands[i];
    else
      pb_free(file->commands[i]);
  }
  file->n_commands = kept;
}

const char *command_action(const Model__InfraCommand *command) {
  if (command->restart)
    return "restart";
  return command->reboot ? "reboot" : "sync";
}

const char *command_target(const Model__InfraCommand *command) {
  return command->restart ? command->restart : PB_STR(command->reboot);
}

const char *command_project(const Model__InfraCommand *command, char ret[64]) {
  const char *service = PB_STR(command->restart);
  snprintf(ret, 64, "%.*s", (int)strcspn(service, "/"), service);
  return ret;
}

bool command_is_same(const Model__InfraCommand *a, const Model__InfraCommand *b) {
  return strcmp(command_action(a), command_action(b)) == 0 && strcmp(command_target(a), command_target(b)) == 0;
}
