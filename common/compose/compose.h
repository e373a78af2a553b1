/* Reads Compose files as `docker compose config` does: variables, several files, `include`, `extends`, `env_file` and profiles.
 *
 * The result has one form for each key, the long one of the specification, with these differences:
 *   command, entrypoint, healthcheck.test   lists of words
 *   ports                                   a range stays one entry: {published: "80-89", target: "80-89"}
 *   extra_hosts                             a list of "NAME=ADDRESS"
 *   paths                                   relative to the project's folder, unless they were absolute. A bind mount of such a path has the type
 * `folder` Keys with a null value are left out, except in maps of names. It knows nothing of orca's own keys. Threads: one owner. */
#ifndef ORCA_COMMON_COMPOSE_COMPOSE_H
#define ORCA_COMMON_COMPOSE_COMPOSE_H

#include <jansson.h>

#include "common/err.h"
#include "common/file_source.h"
#include "common/yaml/tree.h"

struct compose_input {
  const struct file_source *source; /* its relative paths begin at the project's folder */
  const char *shown;                /* that folder, as messages name it; NULL: "." */
  const char *folder_name;          /* its last part, which names a project that has no other name */
  const char *name;                 /* the project's name, whatever its files say; may be NULL */
  const json_t *environment;        /* {NAME: VALUE}: variables, which go before those of .env */
  bool has_references;              /* ${secrets.NAME} in the value of a variable refers to a project secret */
  /* Lists that end with NULL; each may be NULL itself. */
  const char *const *files;     /* none: those that Compose finds by itself */
  const char *const *env_files; /* in place of .env */
  const char *const *profiles;  /* none: COMPOSE_PROFILES */
  const char *const *services;  /* named on the command line, in orca's spelling: their profiles are on as well */
  const char *layer;            /* compose.LAYER.yaml goes on top of the others, if it is there */
  /* For an import, which people read before they deploy it: what Compose refuses becomes a note where the rest makes sense without it, and services
   * whose profiles are off are kept. */
  bool lenient;
};

enum variable_state {
  VARIABLE_SET,
  VARIABLE_DEFAULT,  /* unset, so the default in the file applies */
  VARIABLE_UNSET,    /* and has no default, so nothing stands there */
  VARIABLE_REQUIRED, /* ${NAME:?}, and unset; only where `missing` allows it */
  VARIABLE_RANDOM,   /* unset, so `missing` has made a value */
  VARIABLE_SECRET,   /* of other importers: a secret of that name stands there */
};
/* In the order of the text; they don't overlap. */
struct variable_use {
  const struct variable_use *next;
  const char *name;
  enum variable_state state;
  size_t start, len;
  const char *outer; /* the unset variable in whose default this one appears; may be NULL */
  bool inherited;    /* no text named it: `environment: [NAME]` */
};

struct compose {
  struct tree *tree;
  const struct compose_input *input;
  json_t *notes; /* [{file, line, service, key, meaning, advice, left_out}] */
  struct err *err;
  /* Asked for a variable that is not set. It may return a value, or NULL and change the state from VARIABLE_UNSET. May be NULL. */
  const char *(*missing)(struct compose *c, const char *name, bool required, enum variable_state *state);

  const char *name;                  /* as Compose calls the project */
  const struct tree_node *variables; /* of .env */
  struct tree_node *unset;           /* {NAME: "required" or "", with the place that names it first} */
  struct tree_node *undefined;       /* {"SERVICE PART VARIABLE": SERVICE} for all unset variables: see secret_hints.h; may be NULL */
  struct tree_node *extended;        /* the set of services that others extend; may be NULL */
  struct tree_node *inactive;        /* {NAME: SERVICE} that are left out because their profiles are off */
  bool standalone;                   /* see dotenv_read_standalone() */
  bool has_layer;
  size_t files_read, bytes_read;
};

/* The project: {services, volumes, networks, configs, secrets}. A service whose profile is off has the key "off". NULL: err names the place. */
const struct tree_node *compose_load(struct compose *c);
/* Only finds the project's name. NULL: err. */
const char *compose_load_name(struct compose *c);
/* Checks a project that was not read from Compose files, and gives it the same form. */
const struct tree_node *compose_long_form(struct compose *c, const struct tree_node *project);

/* Reads the source's .env outside of a Compose project, as {NAME: TEXT} in `tree`. Unlike in Compose, an unset variable and a name without a value
 * are errors, ${secrets.NAME} is kept, and `NAME= # comment` is empty. NULL: err has the line, and never a part of a value. */
const struct tree_node *dotenv_read_standalone(const struct file_source *source, struct tree *tree, struct err *err);

/* The first of compose.yaml, compose.yml, docker-compose.yml and docker-compose.yaml that the source has. NULL: none. */
const char *compose_default_file(const struct file_source *source);

/* A name as Compose takes it: small letters, digits, - and _, without the rest. */
const char *compose_project_name(struct compose *c, const char *name);
/* A variable as a text node that says which it was. NULL: it is not set. */
const struct tree_node *compose_variable(struct compose *c, const struct tree_node *at, const char *name);
const char *compose_value(const struct compose *c, const char *name); /* the same, without asking `missing` */
/* What a text names on the host: relative to the project's folder, unless it is absolute. */
const char *compose_mount_path(struct compose *c, const struct tree_node *text);
/* A path of the project, as messages name it. */
const char *compose_shown(const struct compose *c, const char *path);

/* left_out: it has no effect at all. Otherwise it applies, and differs. */
void compose_note(struct compose *c, const struct tree_node *at, const char *service, const char *key, bool left_out, const char *meaning,
                  const char *advice);
/* Sets err, with the place of `at`. Returns NULL. */
struct tree_node *compose_refuse(struct compose *c, const struct tree_node *at, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

#endif
