/* Turns what other systems run into services of orca, for a deploy or for a service.toml. Nothing is written.
 *
 * Each source becomes a tree in the form of Docker Compose, and one mapping makes services of it (importer.h). Threads: one owner. */
#ifndef ORCA_COMMON_SPEC_IMPORT_H
#define ORCA_COMMON_SPEC_IMPORT_H

#include "common/compose/compose.h"
#include "common/spec/spec.h"

/* The consequence of a release that ignores [service.compose]. */
#define IMPORT_EARLIER_RELEASE                                                                                                                       \
  "Compose's container names may not resolve, one-off services are restarted, and clients of published ports may appear with a private IP "          \
  "address. Finish `orcactl update`, then deploy again"

struct import_project {
  char name[64];
  json_t *services, *jobs; /* with the keys of service.toml */
  json_t *notes;           /* [{file, line, service, key, meaning, advice, left_out}]: what differs from before */
  json_t *secrets;         /* {NAME: VALUE}; null: its value is unknown */
  json_t *initial_secrets; /* {NAME: VALUE} that count only while the project has no secret of that name */
  json_t *secret_hints;    /* see secret_hints.h */
  json_t *files;           /* {PATH in the infra directory: {from: PATH in the input's source} or {content, mode}} */
  json_t *volumes;         /* [{volume, from}]: the volume of Docker that has the data */
  json_t *builds;          /* {SERVICE: the folder of the input's source that its build's context begins at} */
  json_t *places;          /* {SERVICE: {KEY: {file, line}}}; the key "" is the service itself */
  json_t *cluster;         /* what cluster.toml must have for it: [policy] and [[network]] */
  json_t *inactive;        /* the services that are left out because their profiles are off; NULL: not a Compose project */
  bool has_layer;          /* the file of the input's layer was there */
};
void import_project_free(struct import_project *project);

/* -1: err names the place. With a lenient input, what orca would refuse is left out with a note; otherwise import_add_to_set() finds it. */
int import_compose(const struct compose_input *input, struct import_project *ret, struct err *err);

/* Finds the name that the project has in orca, without reading its services. */
int import_compose_name(const struct compose_input *input, char ret[64], struct err *err);

/* Whether the file has `x-orca` in it, which no file from before orca has. */
bool import_compose_is_for_orca(const struct file_source *source, const char *file);

struct mount_files;
/* Adds the services, with the files that they ship, their secrets and their notes, to files->set. -1: faults names lines of the Compose files.
 * resolved: ${env.X} is refused, since nobody fills it in later. */
int import_add_to_set(const struct import_project *project, const struct compose_input *input, bool resolved, struct mount_files *files,
                      struct spec_faults *faults);
/* Both steps. *ret_has_layer may be NULL. */
int import_compose_into_set(const struct compose_input *input, bool resolved, struct mount_files *files, bool *ret_has_layer,
                            struct spec_faults *faults);

/* "compose.yaml:7: web.ports: MEANING; ADVICE". The caller frees. */
char *import_note_text(const json_t *note);

/* Returns whether a variable holds a secret, judging by its name and value. */
bool secret_by_value(const char *name, const char *value);

#endif
