/* adopt: containers of this machine become services, with their data. Docker can't change the labels of a container, by which an agent knows its own,
 * so that each one is replaced; it starts again when its replacement does not. */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/spec/read_file.h"
#include "common/toml/toml.h"
#include "orcactl/core/ctl.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/write_project.h"

struct adoption {
  struct ctl *ctl;
  const char *socket, *dir;
  char project[64];
};

/* Another verb of this program, with the same cluster and the same output. */
static int run_verb(const struct adoption *a, const char *const *words) {
  const char *argv[16] = {"orcactl", "-y", "-C", a->dir};
  const char *context = ctl_value(a->ctl, "context");
  size_t n = 4;
  int status = 0;
  pid_t pid;
  if (context) {
    argv[n++] = "--context";
    argv[n++] = context;
  }
  while (*words)
    argv[n++] = *words++;
  if (posix_spawn(&pid, "/proc/self/exe", NULL, NULL, (char *const *)(uintptr_t)argv, environ) != 0)
    return CTL_FAILED;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
    ;
  return WIFEXITED(status) ? WEXITSTATUS(status) : CTL_FAILED;
}

/* The project that all of them belong to. */
static int find_project(struct adoption *a, struct err *err) {
  const char *given = ctl_value(a->ctl, "project");
  snprintf(a->project, sizeof a->project, "%s", given ? given : "");
  for (int i = 0; i < a->ctl->argc; i++) {
    char path[300];
    snprintf(path, sizeof path, "/containers/%.128s/json", a->ctl->argv[i]);
    json_t *container = strpbrk(a->ctl->argv[i], "/?#% ") ? NULL : engine_get(a->socket, path, err);
    if (!container)
      return err_set(err, ERR_NOT_FOUND, "no container %.100s runs here", a->ctl->argv[i]);
    const char *project = engine_project(json_object_get(json_object_get(container, "Config"), "Labels"));
    bool other = !given && *a->project && strcmp(project, a->project) != 0;
    if (!given)
      snprintf(a->project, sizeof a->project, "%s", project);
    json_decref(container);
    if (other)
      return err_set(err, ERR_INVALID, "these containers belong to several projects: adopt one after the other, or name one with -p");
  }
  return 0;
}

static void post_all(const struct adoption *a, const char *verb) {
  struct err err;
  for (int i = 0; i < a->ctl->argc; i++) {
    char path[300];
    snprintf(path, sizeof path, "/containers/%.128s/%s", a->ctl->argv[i], verb);
    if (engine_post(a->socket, path, &err) < 0)
      fprintf(stderr, "%s %s: %s\n", verb, a->ctl->argv[i], err.msg);
  }
}

/* Those of the file that was written. */
static void stop_services(const struct adoption *a) {
  char path[4200], name[200];
  struct buf text = BUF_INIT((size_t)1 << 20);
  struct err err;
  snprintf(path, sizeof path, "%.4000s/services/%s/service.toml", a->dir, a->project);
  struct toml_doc *doc = spec_read_file(AT_FDCWD, path, &text, &err) == 0 ? toml_parse(buf_str(&text), text.len, NULL, NULL) : NULL;
  const struct toml_value *services = doc ? toml_get(toml_root(doc), "service") : NULL;
  for (size_t i = 0; services && services->type == TOML_ARRAY && i < services->array.count; i++) {
    const struct toml_value *one = toml_get(services->array.items[i], "name");
    snprintf(name, sizeof name, "%s/%s", a->project, one && one->type == TOML_STRING ? one->string.data : "");
    run_verb(a, (const char *const[]){"stop", name, NULL});
  }
  toml_free(doc);
  buf_free(&text);
}

/* Checks all containers before the first one is stopped. */
static int check(const struct adoption *a) {
  char secrets[4200];
  int rc = CTL_OK;
  snprintf(secrets, sizeof secrets, "%.4000s/services/%s/.env", a->dir, a->project);
  if (access(secrets, F_OK) == 0)
    rc = run_verb(a, (const char *const[]){"secrets", "import", "-f", secrets, "-p", a->project, NULL});
  return rc == CTL_OK ? run_verb(a, (const char *const[]){"plan", "-p", a->project, NULL}) : rc;
}

static int replace(const struct adoption *a) {
  post_all(a, "stop");
  int rc = run_verb(a, (const char *const[]){"deploy", "-p", a->project, NULL});
  if (rc == CTL_OK) {
    printf("\nThe old containers are stopped, and still there: docker rm NAME, when nobody needs them.\n");
    return CTL_OK;
  }
  stop_services(a);
  post_all(a, "start");
  fprintf(stderr, "\nThe old containers run again. Correct %s/services/%s/service.toml, then: orcactl adopt --force\n", a->dir, a->project);
  return rc;
}

int cmd_adopt(struct ctl *ctl) {
  const char *socket = ctl_value(ctl, "docker");
  char *dir = import_target_dir(ctl->dir);
  struct adoption a = {.ctl = ctl, .socket = socket ? socket : "/run/docker.sock", .dir = dir};
  struct err err;
  int code = find_project(&a, &err) < 0 ? ctl_fail(ctl, &err) : cmd_import_docker(ctl);
  if (code == CTL_OK && !ctl_flag(ctl, "dry-run")) {
    code = check(&a);
    code = code == CTL_OK ? ctl_confirm(ctl, "Stop these containers now, and start them as services of the cluster?") : code;
    code = code == CTL_OK ? replace(&a) : code;
  }
  free(dir);
  return code;
}
