/* Shared by the files of this folder: the state of one import.
 *
 * Texts of services may name variables whose values stay out of service.toml. Such a variable is marked: MARK_SECRET NAME MARK_END. What is read
 * from files has no control characters, so marks cannot come from there. Threads: one owner. */
#ifndef ORCA_ORCACTL_IMPORTER_H
#define ORCA_ORCACTL_IMPORTER_H

#include "orcactl/import/import.h"
#include "orcactl/import/tree.h"

#define MARK_SECRET '\1' /* becomes ${secrets.NAME} */
#define MARK_ENV '\2'    /* becomes ${env.NAME} */
#define MARK_END '\3'

struct importer {
  struct tree tree;
  const struct import_source *source;
  const struct import_options *options;
  struct import_project *out;
  const char *there;  /* the project's name before, which Docker's volumes begin with */
  const char *folder; /* of the project */
  json_t *dotenv;     /* {NAME: VALUE} of its .env file */
  unsigned loads;     /* files read so far */
  struct err *err;
};

/* One service on its way. */
struct mapping {
  struct importer *im;
  const struct tree_node *root; /* the project, which has the volumes, secrets and configs */
  const struct tree_node *service;
  const char *there; /* its name before */
  const char *name;  /* its name in orca */
  json_t *out;
};

void importer_start(struct importer *im, const struct import_source *source, const struct import_options *options, struct import_project *out,
                    struct err *err);
/* Ends the import: -1 when it has failed or memory ran out, and then `out` is empty. */
int importer_end(struct importer *im, int rc);
/* Sets the project's names from the one that it has there. */
void importer_name(struct importer *im, const char *there);
/* Small letters, digits and -, as names of services are. */
const char *import_name(struct tree *tree, const char *name);

void import_note(struct importer *im, const struct tree_node *at, const char *service, const char *key, const char *meaning, const char *advice);
void note(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice);

/* `path` of a file in `folder`, from where orcactl runs. */
const char *import_path(struct importer *im, const char *folder, const char *path);

/* ---- variables.c ---- */

/* The node with ${NAME} filled in everywhere below it, by the rules of Compose. NULL: err. */
const struct tree_node *variables_fill(struct importer *im, const struct tree_node *node);
const char *variables_value(const struct importer *im, const char *name); /* of the environment, else of .env */

/* ---- secrets.c ---- */

bool secret_by_name(const char *name);                     /* whether a variable of this name holds a secret */
bool secret_by_value(const char *name, const char *value); /* the same, when the value is known */
/* Keeps a secret and returns its name: `name`, or SERVICE_NAME when another value has that. value NULL: unknown. */
const char *secret_keep(struct importer *im, const char *service, const char *name, const char *value);

/* The text with a mark in place of the first use of each secret that is known by now. */
const char *secrets_marked(struct importer *im, const char *text);

/* ---- texts.c: values in the form that service.toml has ---- */

void put(const struct mapping *m, const char *key, json_t *value); /* takes value */
json_t *table(const struct mapping *m, const char *key);           /* the table of that name in the service, made when it is absent; borrowed */
json_t *list(const struct mapping *m, const char *key);            /* the same for a list */
json_t *env_text(const struct mapping *m, const char *text);       /* marks become references, a literal ${ becomes $${ */
json_t *plain_text(const struct mapping *m, const struct tree_node *at, const char *key, const char *text); /* the same outside of env */
/* A command as words. Secrets in it are filled in by a shell in the container. NULL: there is none. */
json_t *command_words(const struct mapping *m, const struct tree_node *value, const char *key);
json_t *shell_words(const struct mapping *m, const char *script); /* ["sh", "-c", SCRIPT] */
bool read_seconds(const char *text, long *ret);                   /* "1m30s": whole seconds, rounded up */
bool read_bytes(const char *text, json_int_t *ret);               /* "512m", "1gb" */
bool read_number(const char *text, long least, long most, long *ret);

/* ---- the mapping ---- */

void policy_allow(struct importer *im, const char *key, const char *what);   /* adds to a list of [policy] */
void volume_from(struct importer *im, const char *volume, const char *from); /* where the data of a named volume is now */

/* Makes services of root.services, whose variables are filled in. */
int map_services(struct importer *im, const struct tree_node *root);
void map_environment(const struct mapping *m);
void map_ports(const struct mapping *m);
void map_domains(const struct mapping *m, long *ret_port); /* from the labels of proxies; *ret_port: where the service listens, or 0 */
void map_volumes(const struct mapping *m);
void map_files(const struct mapping *m); /* configs and secrets */
void map_resources(const struct mapping *m);
void map_placement(const struct mapping *m);
void map_health(const struct mapping *m);
void note_losses(const struct mapping *m); /* of keys that have no counterpart */

#endif
