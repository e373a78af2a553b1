/* Adds a template to the infra directory. Threads: none. */
#ifndef ORCA_ORCACTL_TEMPLATE_H
#define ORCA_ORCACTL_TEMPLATE_H

#include <jansson.h>

#include "common/spec/templates/template.h"

struct template_addition {
  const char *project;
  const struct buf *text;
  json_t *given;          /* its keys: secrets that get no random value; may be NULL */
  const char *files, *as; /* a folder of the templates, and its name in the project's; NULL: none */
  bool has_secrets;       /* the project has all that the text names */
  /* Changes the existing service.toml, which may be empty, before anything is written. May be NULL. */
  int (*edit)(void *arg, struct buf *text, struct err *err);
  void *edit_arg;
};
/* Adds the services of the text to services/PROJECT/service.toml below dir, and new secrets to the .env file beside it. A service or a folder that is
 * there already is refused. ret_written: the paths, which the caller decrefs. */
int template_add(const char *dir, const struct template_addition *addition, json_t **ret_written, struct err *err);

#endif
