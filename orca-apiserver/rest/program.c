#include "orca-apiserver/rest/program.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "orca-apiserver/access/secrets.h"

#define AT_ONCE 6u /* MaxConnections of the sockets leaves room for those that are ending */
#define WAITING_MAX 64u
#define YIELDING_MAX 16u
#define INPUT_MAX ((size_t)1 << 20) /* what the programs read */

static struct child_queue queue = {.at_once = AT_ONCE};

int program_start_with_file(const struct program *p, struct child *child, struct loop *loop, json_t *request, int file, void *arg, struct err *err) {
  char *input = json_dumps(request, JSON_COMPACT);
  const struct subprocess_options options = {.helper = p->name, .input = input, .files = {file}, .output_max = p->output_max};
  json_decref(request);
  if (!input)
    return err_set(err, ERR_MEMORY, "not enough memory to run %s", p->name);
  int rc = strlen(input) > INPUT_MAX
               ? err_set(err, ERR_TOO_LARGE, "the input for %s exceeds the limit of %zu MiB", p->name, INPUT_MAX >> 20)
               : child_enqueue(&queue, p->yields ? YIELDING_MAX : WAITING_MAX, child, loop, &options, p->limit, p->done, arg, err);
  secrets_text_free(input);
  return rc;
}

int program_start(const struct program *p, struct child *child, struct loop *loop, json_t *request, void *arg, struct err *err) {
  return program_start_with_file(p, child, loop, request, 0, arg, err);
}

int program_find(const char *name, const char *node, char path[PATH_MAX], struct err *err) {
  const char *folders = getenv("PATH");
  for (const char *at = folders ? folders : "/usr/local/bin:/usr/bin:/bin"; *at; at += strspn(at, ":")) {
    struct stat st;
    size_t len = strcspn(at, ":");
    bool fits = *at == '/' && snprintf(path, PATH_MAX, "%.*s/%s", (int)len, at, name) < PATH_MAX;
    if (fits && stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_mode & S_IXUSR)
      return 0;
    at += len;
  }
  return err_set(err, ERR_UNSUPPORTED, "%s is not installed on the master %s: run `apt-get install %s` on every master", name, node, name);
}
