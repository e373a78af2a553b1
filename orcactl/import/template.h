/* Templates: plain service.toml files that a project starts with. In them, app.example.com stands for the domain, db-name and DB_NAME for the name of
 * a database, and each ${secrets.X} gets a random value. Threads: none. */
#ifndef ORCA_ORCACTL_TEMPLATE_H
#define ORCA_ORCACTL_TEMPLATE_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

/* [{name, summary}] of a folder: "" or "db". NULL: err. The caller decrefs. */
json_t *template_list(const char *folder, struct err *err);
int template_read(const char *folder, const char *name, struct buf *to, struct err *err);
/* The text with each `from` replaced. */
void template_replace(struct buf *text, const char *from, const char *to);
struct template_addition {
  const char *project;
  const struct buf *text;
  json_t *given;          /* its keys: secrets that get no random value; may be NULL */
  const char *files, *as; /* a folder of the templates, and its name in the project's; NULL: none */
  bool has_secrets;       /* the project has all that the text names */
};
/* Adds the services of the text to services/PROJECT/service.toml below dir, and new secrets to the .env file beside it. A service or a folder that is
 * there already is refused. ret_written: the paths, which the caller decrefs. */
int template_add(const char *dir, const struct template_addition *addition, json_t **ret_written, struct err *err);

#endif
