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

#include "common/json.h"
#include "common/spec/formats/read_file.h"
#include "common/toml/toml.h"
#include "orcactl/core/ctl.h"
#include "orcactl/import/earlier_copies.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/write_project.h"
#include "orcactl/setup/run_program.h"

struct adoption {
  struct ctl *ctl;
  const char *socket, *dir;
  char project[64];
  json_t *services, *volumes; /* names in the file that was written; of the volumes those with copy_from */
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
  if (posix_spawn(&pid, run_program_self(), NULL, NULL, (char *const *)(uintptr_t)argv, environ) != 0)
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
      return err_set(err, ERR_NOT_FOUND, "container %.100s is not running on this machine", a->ctl->argv[i]);
    const char *project = engine_project(json_object_get(json_object_get(container, "Config"), "Labels"));
    bool other = !given && *a->project && strcmp(project, a->project) != 0;
    if (!given)
      snprintf(a->project, sizeof a->project, "%s", project);
    json_decref(container);
    if (other)
      return err_set(err, ERR_INVALID,
                     "these containers belong to different projects: adopt each project separately, or combine them with -p PROJECT");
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

static void add_name(json_t *names, const struct toml_value *name) {
  if (name && name->type == TOML_STRING)
    json_array_append_new(names, json_string(name->string.data));
}

static int read_names(struct adoption *a, struct err *err) {
  char path[4200];
  struct buf text = BUF_INIT((size_t)1 << 20);
  snprintf(path, sizeof path, "%.4000s/services/%s/service.toml", a->dir, a->project);
  int rc = spec_read_file(AT_FDCWD, path, &text, err);
  struct toml_doc *doc = rc == 0 ? toml_parse(buf_str(&text), text.len, NULL, NULL) : NULL;
  const struct toml_value *services = doc ? toml_get(toml_root(doc), "service") : NULL;
  if (rc == 0 && !doc)
    rc = err_set(err, ERR_INVALID, "%.400s is not valid TOML", path);
  for (size_t i = 0; services && services->type == TOML_ARRAY && i < services->array.count; i++) {
    const struct toml_value *volumes = toml_get(services->array.items[i], "volumes");
    add_name(a->services, toml_get(services->array.items[i], "name"));
    for (size_t k = 0; volumes && volumes->type == TOML_ARRAY && k < volumes->array.count; k++)
      if (volumes->array.items[k]->type == TOML_TABLE && toml_get(volumes->array.items[k], "copy_from"))
        add_name(a->volumes, toml_get(volumes->array.items[k], "source"));
  }
  toml_free(doc);
  buf_free(&text);
  return rc;
}

/* So that the next attempt copies the data again, whether by adopt or by deploy. */
static int set_copies_aside(const struct adoption *a, struct err *err) {
  json_t *copies = earlier_copies_find(a->ctl, a->project, a->volumes, a->services, err);
  int rc = copies ? earlier_copies_set_aside(a->ctl, a->project, copies, err) : -1;
  json_decref(copies);
  return rc;
}

static void take_back(const struct adoption *a) {
  char name[200];
  struct err err;
  json_each(service, a->services) {
    snprintf(name, sizeof name, "%s/%s", a->project, json_string_value(service));
    run_verb(a, (const char *const[]){"stop", name, NULL});
  }
  post_all(a, "start");
  fprintf(stderr, "\nThe original containers were restarted.\n");
  if (set_copies_aside(a, &err) < 0)
    fprintf(stderr,
            "The volume copies from this attempt are still in the cluster, and `orcactl deploy` would use them: %s. To retry, run: orcactl adopt "
            "--force\n",
            err.msg);
  else
    fprintf(stderr,
            "To regenerate the file and retry, run `orcactl adopt --force`. Alternatively, fix %s/services/%s/service.toml, stop the containers and "
            "deploy.\n",
            a->dir, a->project);
}

/* Changes nothing: all is checked before the first container is stopped. */
static int ask(const struct adoption *a, bool has_secrets) {
  char question[500];
  struct err err;
  int rc = run_verb(a, (const char *const[]){"plan", "-p", a->project, NULL});
  if (rc != CTL_OK)
    return rc;
  json_t *copies = earlier_copies_find(a->ctl, a->project, a->volumes, a->services, &err);
  if (!copies)
    return ctl_fail(a->ctl, &err);
  snprintf(question, sizeof question, "%s%sStop these containers and deploy them as services?",
           has_secrets ? "Their secrets will be imported, replacing project secrets with the same names. " : "",
           json_array_size(copies) ? "Their volumes already exist in the project and will be renamed before the data is copied again. " : "");
  json_decref(copies);
  return ctl_confirm(a->ctl, question);
}

static int replace(struct adoption *a) {
  char secrets[4200];
  struct err err;
  snprintf(secrets, sizeof secrets, "%.4000s/services/%s/.env", a->dir, a->project);
  bool has_secrets = access(secrets, F_OK) == 0;
  int rc = read_names(a, &err) < 0 ? ctl_fail(a->ctl, &err) : ask(a, has_secrets);
  if (rc == CTL_OK && set_copies_aside(a, &err) < 0)
    rc = ctl_fail(a->ctl, &err);
  if (rc == CTL_OK && has_secrets)
    rc = run_verb(a, (const char *const[]){"secrets", "import", "-f", secrets, "-p", a->project, NULL});
  if (rc != CTL_OK)
    return rc;
  post_all(a, "stop");
  rc = run_verb(a, (const char *const[]){"deploy", "-p", a->project, NULL});
  if (rc == CTL_OK)
    printf("\nThe original containers are stopped. When you no longer need them, remove them with `docker rm NAME`.\n");
  else
    take_back(a);
  return rc;
}

int cmd_adopt(struct ctl *ctl) {
  const char *socket = ctl_value(ctl, "docker");
  char *dir = import_target_dir(ctl->dir);
  struct adoption a = {.ctl = ctl, .socket = socket ? socket : "/run/docker.sock", .dir = dir, .services = json_array(), .volumes = json_array()};
  struct err err;
  int code = find_project(&a, &err) < 0 ? ctl_fail(ctl, &err) : cmd_import_docker(ctl);
  if (code == CTL_OK && !ctl_flag(ctl, "dry-run"))
    code = replace(&a);
  json_decref(a.services);
  json_decref(a.volumes);
  free(dir);
  return code;
}
