#include "orca-apiserver/rest/program.h"

#include "orca-apiserver/access/secrets.h"

int program_start(const struct program *p, struct child *child, struct loop *loop, json_t *request, void *arg, struct err *err) {
  char path[PATH_MAX], *input = json_dumps(request, JSON_COMPACT);
  const char *const argv[] = {path, NULL};
  const struct subprocess_options options = {.argv = argv, .input = input, .output_max = p->output_max};
  json_decref(request);
  if (!input)
    return err_set(err, ERR_MEMORY, "no memory for a task of %s", p->name);
  int rc = subprocess_beside(p->name, path, err) < 0 ? -1 : child_start(child, loop, &options, p->limit, p->done, arg, err);
  secrets_text_free(input);
  return rc;
}
