/* The steps of reading Compose files. Inside of common/compose only. Each returns NULL or -1 with c->err. */
#ifndef ORCA_COMMON_COMPOSE_READER_H
#define ORCA_COMMON_COMPOSE_READER_H

#include "common/compose/compose.h"

#define COMPOSE_TEXT_MAX ((size_t)1 << 20)
#define COMPOSE_TOO_LARGE "the project is too large after expanding aliases, variables and `extends`"

/* ---- variables.c ---- */

/* Maps of variables that a text sees after the environment and c->variables, in this order; each may be NULL. */
struct scope {
  const struct tree_node *first, *second;
};
const struct tree_node *variables_find(struct compose *c, const struct scope *scope, const struct tree_node *at, const char *name);
const struct tree_node *variables_fill_text(struct compose *c, const struct scope *scope, const struct tree_node *text);
const struct tree_node *variables_fill(struct compose *c, const struct tree_node *node); /* at every depth */
/* A part of a text, with the variables that lie in it. */
struct tree_node *text_part(struct compose *c, const struct tree_node *text, size_t start, size_t len);

/* ---- dotenv.c ---- */

/* Adds the variables of a file to `to`. first: what its values see before `to`. raw: quotes and $ mean nothing. */
int dotenv_read(struct compose *c, const char *path, bool raw, const struct tree_node *first, struct tree_node *to);

/* ---- context.c ---- */

/* Appends a text file, within the limits of all files together. */
int compose_read_file(struct compose *c, const char *path, struct buf *to);
/* A path that `at` names, relative to the project's folder unless it is absolute. */
const char *compose_path(struct compose *c, const struct tree_node *at, const char *path);

/* ---- environment.c ---- */

/* Gives variables without a value, as in `environment: [HOME]`, that of the environment. */
const struct tree_node *environment_inherit(struct compose *c, const struct tree_node *project);
/* The service with the content of its env_file and label_file. */
const struct tree_node *environment_read_files(struct compose *c, const char *name, const struct tree_node *service);

/* ---- references.c ---- */

/* Applies profiles, and checks that what services name exists. */
const struct tree_node *references_check(struct compose *c, const struct tree_node *project);

#endif
