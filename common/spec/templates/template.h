/* Templates: plain service.toml files that a project starts with. In them, app.example.com stands for the domain, db-name and DB_NAME for the name of
 * a database, and each ${secrets.X} gets a random value. They are read from their folder at each use. Threads: any. */
#ifndef ORCA_COMMON_SPEC_TEMPLATE_H
#define ORCA_COMMON_SPEC_TEMPLATE_H

#include <jansson.h>
#include <limits.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/spec/spec.h"

#define TEMPLATE_DOMAIN "app.example.com"

/* PREFIX/share/orca/templates, or orcactl/templates of the source tree. */
int template_folder(char out[PATH_MAX], struct err *err);
/* [{name, summary}] of a folder: "" or "db". NULL: err. The caller decrefs. */
json_t *template_list(const char *folder, struct err *err);
int template_read(const char *folder, const char *name, struct buf *to, struct err *err);
/* The text with each `from` replaced. */
void template_replace(struct buf *text, const char *from, const char *to);
bool template_takes_domain(const char *domain); /* it can stand in a string of TOML; a deploy checks the rest */
/* {NAME: VALUE} for the secrets that the services name, but for the keys of `given`, which may be NULL. The caller decrefs. NULL: err. */
json_t *template_random_secrets(const struct spec_set *set, json_t *given, struct err *err);

#endif
