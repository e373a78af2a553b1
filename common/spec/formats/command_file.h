/* commands.toml of the infra directory: actions that the cluster runs once for each ID. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_FORMATS_COMMAND_FILE_H
#define ORCA_COMMON_SPEC_FORMATS_COMMAND_FILE_H

#include "common/spec/spec.h"

#define COMMAND_FILE "commands.toml"
#define COMMAND_FILE_ENTRIES_MAX 200u

struct spec_reader;
struct toml_value;
extern const struct spec_table spec_command_file;

/* The caller frees the result with pb_free(). */
int command_file_parse(const char *text, size_t len, Model__CommandFile **ret, struct spec_faults *faults);
/* Reads the `commands` array of a deploy request. The caller frees the result, which is incomplete after a fault. */
Model__CommandFile *command_file_read_array(struct spec_reader *reader, const struct toml_value *array);
json_t *command_file_to_json(const Model__CommandFile *file); /* that array */
/* Removes the entries that do not belong to the project. */
void command_file_keep_project(Model__CommandFile *file, const char *project);

const char *command_action(const Model__InfraCommand *command); /* "sync", "restart" or "reboot" */
const char *command_target(const Model__InfraCommand *command); /* PROJECT/NAME, a node, or "" */
/* Writes the project of the entry's service, or "" for an entry that concerns the whole cluster. Returns `ret`. */
const char *command_project(const Model__InfraCommand *command, char ret[64]);
bool command_is_same(const Model__InfraCommand *a, const Model__InfraCommand *b);

#endif
