/* The mapping from a project in the form of Docker Compose (common/compose/compose.h) to services of orca.
 *
 * Nothing differs silently: the mapping reads each key by take(), and left_over.c names all that nobody has taken. Threads: one owner. */
#ifndef ORCA_COMMON_SPEC_IMPORTER_H
#define ORCA_COMMON_SPEC_IMPORTER_H

#include "common/compose/values.h"
#include "common/spec/import/import.h"

struct importer {
  struct tree tree;
  struct compose compose;
  struct import_project *out;
  const char *there; /* the project's name before, which Docker's volumes begin with */
  /* The meaning of Compose applies: a service may be a task that ends, limits reserve nothing, ports are open on every node. Without it, the
   * services are known to run for good, as orca's do. */
  bool of_compose;
  size_t searches; /* of texts.c */
  bool failed;     /* compose.err says why */

  const struct tree_node *root;
  struct tree_node *jobs;        /* the names of the services that others wait for until they have ended */
  struct tree_node *written;     /* the folders of the project that a container may write, and each folder above them */
  struct tree_node *mounted;     /* the folders of the project that are mounted */
  struct tree_node *middlewares; /* of Traefik: {NAME: {SETTING: VALUE}} */
  struct tree_node *generated;   /* {VARIABLE: VALUE} */
  struct tree_node *own_secrets; /* {SERVICE.NAME: NAME} */
  struct tree_node *said;        /* what is noted once in a project */
};

/* One service on its way. */
struct mapping {
  struct importer *im;
  const struct tree_node *service;
  const char *there; /* its name before */
  const char *name;  /* its name in orca */
  bool is_job;
  json_t *out;
  json_t *places;
  struct tree_node *networks; /* {NAME in orca: NAME in Docker} */
  const struct tree_node *at; /* what was taken last: the place of what is put next */
};

/* ---- importer.c ---- */

void importer_start(struct importer *im, const struct compose_input *input, struct import_project *out, struct err *err);
/* Ends the import: -1 when it has failed, and then `out` is empty. */
int importer_end(struct importer *im, int rc);
/* Sets the project's names from the one that it has there. */
void importer_name(struct importer *im, const char *there);
/* Small letters, digits and -, as names of services are. */
const char *import_name(struct tree *tree, const char *name);
const char *say(const struct mapping *m, const char *fmt, ...) __attribute__((format(printf, 2, 3))); /* a text that lives as long as the import */
bool is_first_time(struct importer *im, const char *what);

/* The key has no effect in orca. */
void note_left_out(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice);
/* It applies, and something is different. */
void note_changed(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice);
/* Nothing must be deployed without it: the import fails, unless it is lenient. */
void note_refused(const struct mapping *m, const struct tree_node *at, const char *key, const char *meaning, const char *advice);

/* The value of a key, which counts as applied from now on. NULL: absent or null. */
const struct tree_node *take(struct mapping *m, const struct tree_node *map, const char *key);
const char *take_text(struct mapping *m, const struct tree_node *map, const char *key); /* NULL also when it is empty */
bool take_flag(struct mapping *m, const struct tree_node *map, const char *key);
void take_all(struct mapping *m, const struct tree_node *map, const char *keys); /* with spaces between them: those that need no counterpart */

/* These take `value`; a NULL one has no effect. */
void put(const struct mapping *m, const char *key, json_t *value);
void put_in(const struct mapping *m, const char *table, const char *key, json_t *value);
void put_item(const struct mapping *m, const char *list, json_t *value);
void put_item_once(const struct mapping *m, const char *list, json_t *value);
json_t *size_text(int64_t bytes); /* "512Mi" */

/* ---- texts.c: values in the form that service.toml has ---- */

json_t *literal_text(const struct mapping *m, const char *text); /* ${ becomes $${ */
/* For a key that takes no secrets. */
json_t *plain_text(const struct mapping *m, const struct tree_node *text, const char *key);
/* For one that does: secrets become ${secrets.NAME}. name: what the text is called, if that says whether it is one; may be NULL. */
json_t *secret_text(const struct mapping *m, const struct tree_node *text, const char *name);
/* Records that `environment: [NAME]` is omitted because the variable is not set. */
void hint_omitted_variable(const struct mapping *m, const char *name);
/* The same for a text that may have references already: of x-orca, or of a file. *ret_has_secrets may be NULL. */
json_t *template_text(const struct mapping *m, const struct tree_node *text, const char *name, bool *ret_has_secrets);
json_t *command_words(const struct mapping *m, const struct tree_node *words);

/* ---- secrets.c ---- */

bool secret_by_name(const char *name);                      /* whether a variable of this name holds a secret */
bool secret_in_script(const char *name, const char *value); /* like secret_by_value(), where $NAME is a reference instead of a password */
/* Keeps a secret and returns its name: `name`, or SERVICE_NAME when another value has that. value NULL: unknown. */
const char *secret_keep(struct importer *im, const char *service, const char *name, const char *value);
const char *secret_keep_initial(struct importer *im, const char *service, const char *name, const char *value);
/* For a value that belongs to one service instead of a project variable. A Compose deploy names it SERVICE.NAME. */
const char *secret_keep_own(struct importer *im, const char *service, const char *name, const char *value, bool initial);
/* Returns the name under which `service` uses the value of `secret`, which may belong to another service. */
const char *secret_share(struct importer *im, const char *service, const char *secret);
/* Also provides SERVICE.NAME as NAME if x-orca references that name. Call it after all services are mapped. */
void secret_provide_short_names(struct importer *im);
/* Records the names that an earlier deploy may have derived from `name` as aliases of `secret`. */
void secret_add_aliases(struct importer *im, const char *secret, const char *service, const char *name);
/* Returns secret_hints[section][key], borrowed, and creates it if necessary. */
json_t *secret_hint(struct importer *im, const char *section, const char *key);

struct password_range {
  size_t start, end;
  bool in_url;
};
/* Advances `range`, which starts zeroed, to the next password in a URL, connection string or list of options. A password may be empty. */
bool secret_next_password(const char *value, struct password_range *range);

/* ---- the mapping ---- */

/* Makes services of root.services. root: in the long form. */
int map_services(struct importer *im, const struct tree_node *root);
/* The same for a tree that another importer has made, in any form that Compose takes. */
int map_foreign_services(struct importer *im, const struct tree_node *root);

void map_image(struct mapping *m);
/* base_images.c: sets build.images. dockerfile: its path, or NULL if it is in a repository. */
void map_base_images(struct mapping *m, const struct tree_node *build, const char *dockerfile);
bool build_has_sources(const struct mapping *m, const struct tree_node *build);
void map_options(struct mapping *m);
void map_networks(struct mapping *m);
void map_links(struct mapping *all, size_t count);
void map_ports(struct mapping *m);
void find_middlewares(struct importer *im);
void map_labels(struct mapping *m); /* with the domains that proxies read from them */
void find_folders(struct importer *im);
void map_volumes(struct mapping *m);
void map_files(struct mapping *m); /* configs and secrets */
void map_resources(struct mapping *m);
void map_deploy(struct mapping *m);
void map_health(struct mapping *m);
void map_own_keys(struct mapping *m); /* x-orca */
json_t *own_volume_keys(struct mapping *m, const struct tree_node *keys);
void map_runtime(struct mapping *m); /* call it last */
void note_runtime_differences(const struct mapping *all, size_t count);
void note_left_over(const struct mapping *m);

/* coolify.c: its variables get values, and those that name addresses become domains. */
const char *coolify_variable(struct importer *im, const char *name, enum variable_state *state);
void map_coolify_addresses(struct mapping *m);

/* files.c: where a file or folder of the project, or a text, lies in the infra directory. */
const char *ship_path(struct importer *im, const char *path);
const char *ship_content(struct importer *im, const char *name, const char *content, bool executable);
/* Keeps the secret that an item of `secrets` names, and returns its name in orca; NULL after a note. *ret_target: the file's name or path. */
const char *keep_secret_file(struct mapping *m, const struct tree_node *item, const char **ret_target);
/* A mount of what is shipped. */
void put_shipped(const struct mapping *m, const char *source, const char *target, bool template);

/* sidecars.c: the service whose network this one shares; NULL: it has its own. */
const char *sidecar_host(const struct importer *im, const char *service);
void make_sidecar(struct mapping *m, struct mapping *host);

/* checked.c: leaves out, with a note, what orca would refuse. false: nothing of the service can stay. */
bool keep_accepted(struct mapping *m);
void import_find_cluster_needs(struct import_project *project);

/* to_set.c: reads services and jobs by the tables of keys. files may be NULL. Faults have the paths "service[2].port". */
void read_specs(const struct import_project *project, bool resolved, struct mount_files *files, struct spec_set *set, struct spec_faults *faults);

#endif
