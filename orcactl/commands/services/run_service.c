#include "orcactl/commands/services/run_service.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/services/cmd_deploy.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/compose_files.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/infra/infra.h"
#include "orcactl/infra/module_upload.h"
#include "orcactl/streams/exec_client.h"
#include "orcactl/terminal/terminal.h"
#include "orcactl/terminal/text.h"

/* ---- a Compose service whose profile is off ---- */

/* Returns 1 if the service is missing or has no replicas, else 0, or -1. */
static int is_dormant(struct ctl *ctl, const char *project, const char *name, struct err *err) {
  AUTO_FREE char *path = xasprintf("/api/v1/status?project=%s", project);
  AUTO_JSON json_t *status = NULL;
  if (api_call(ctl, "GET", path, NULL, &status, err) < 0)
    return err->code == ERR_NOT_FOUND ? 1 : -1;

  json_each(job, json_object_get(status, "jobs")) {
    if (strcmp(json_text(job, "name"), name) == 0)
      return 0;
  }
  json_each(service, json_object_get(status, "services")) {
    if (strcmp(json_text(service, "name"), name) == 0)
      return json_int(service, "replicas") == 0;
  }
  return 1;
}

/* A broken file must not prevent a console in a deployed service. */
static bool profile_is_off(struct ctl *deploy, const char *project, const char *name) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  struct err err;

  ctl_set_option(deploy, "volumes", "empty"); /* this set is not deployed */
  int rc = compose_files_read(deploy, &set, &faults, &err);
  ctl_set_option(deploy, "volumes", NULL);
  if (rc < 0) {
    fprintf(stderr, "warning: ignoring this directory's Compose file: %s\n", CLEAN(err.msg));
    return false;
  }

  json_each(inactive, json_object_get(set.inactive, project)) {
    if (strcmp(json_as_text(inactive), name) == 0)
      return true;
  }
  return false;
}

/* The progress goes to stderr, because stdout is the command's. */
static int deploy_to_stderr(struct ctl *deploy, struct spec_set *set, json_t *body) {
  AUTO_CLOSE int saved = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
  if (saved < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0)
    return ctl_error(deploy, ERR_IO, "failed to redirect stdout: %s", strerror(errno));

  int rc = deploy_set(deploy, set, body);
  fflush(stdout);
  if (dup2(saved, STDOUT_FILENO) < 0)
    return ctl_error(deploy, ERR_IO, "failed to restore stdout: %s", strerror(errno));
  return rc;
}

/* Builds the service's image, and stores its spec, files and secrets, but starts nothing. */
static int deploy_without_replicas(struct ctl *deploy) {
  AUTO(spec_set_free) struct spec_set set = {0};
  json_t *as_written = NULL;
  int rc = infra_load(deploy, &set, &as_written);
  if (rc != CTL_OK)
    return rc;
  json_decref(as_written);

  Model__ServiceSpec *spec = set.services[0];
  if (spec->job || spec->replicas_mode != MODEL__REPLICAS_MODE__REPLICAS_FIXED)
    return ctl_error(deploy, ERR_UNPROCESSABLE, "the profile of %s is off, and deploying it would start it: run `orcactl deploy %s` first",
                     spec->name, spec->name);

  PB_SET(spec, replicas, 0);
  AUTO_JSON json_t *body = allocated(module_upload_body(&set));
  fprintf(stderr, "note: the profile of %s is off, so it is deployed with 0 replicas\n", spec->name);
  return deploy_to_stderr(deploy, &set, body);
}

static int prepare_inactive_service(struct ctl *ctl, const char *project, char *name) {
  static char program[] = "orcactl", verb[] = "deploy";
  char *words[] = {program, verb, NULL};
  AUTO(api_end) struct ctl deploy = {.context_name = ctl->context_name, .dir = ctl->dir, .complain_color = ctl->complain_color};
  bool stop;
  int rc = ctl_parse(&deploy, 2, words, &stop);
  if (stop || !compose_files_are_meant(&deploy))
    return rc;

  struct err err;
  int dormant = is_dormant(ctl, project, name, &err);
  if (dormant < 0)
    return ctl_fail(ctl, &err);
  if (!dormant || !profile_is_off(&deploy, project, name))
    return CTL_OK;

  deploy.argv[deploy.argc++] = name;
  return deploy_without_replicas(&deploy);
}

/* ---- the request ---- */

static int add_options(struct ctl *ctl, json_t *body) {
  const char *revision = ctl_value(ctl, "revision"), *node = ctl_value(ctl, "node");
  bool with_stdin = ctl_flag(ctl, "stdin"), tty = ctl_flag(ctl, "tty"), detach = ctl_flag(ctl, "detach");
  if (detach && (with_stdin || tty))
    return ctl_usage(ctl, "--detach cannot be combined with -i or -t: no client can attach later");
  if (tty && with_stdin && !isatty(STDIN_FILENO))
    return ctl_usage(ctl, "-it requires stdin to be a terminal: omit -t");
  if (revision && (!*revision || revision[strspn(revision, "0123456789")]))
    return ctl_usage(ctl, "--revision %s: expected a number from `orcactl history`", revision);

  if (revision)
    json_object_set_new(body, "revision", json_integer(strtoll(revision, NULL, 10)));
  if (node && json_object_set_new(body, "node", json_string(node)) < 0)
    return ctl_usage(ctl, "--node must be UTF-8");
  json_object_update_new(body, json_pack("{s:b, s:b, s:b, s:b, s:b}", "stdin", with_stdin, "tty", tty, "detach", detach, "volumes",
                                         !ctl_flag(ctl, "no-volumes"), "init", !ctl_flag(ctl, "no-init")));

  uint32_t rows, cols;
  if (tty && terminal_size(&rows, &cols))
    json_object_update_new(body, json_pack("{s:I, s:I}", "rows", (json_int_t)rows, "cols", (json_int_t)cols));

  json_t *env = json_object_get(body, "env");
  const char *term = getenv("TERM");
  if (tty && term && *term && !json_object_get(env, "TERM"))
    json_object_set_new(env, "TERM", json_string(term));
  return CTL_OK;
}

static int create(struct ctl *ctl, const char *service, const json_t *body, json_t **ret, struct err *err) {
  char path[512];
  if (api_service_path(service, "/run", "", path, err) < 0)
    return -1;
  if (api_call(ctl, "POST", path, body, ret, err) == 0)
    return 0;

  if (err->code == ERR_NOT_FOUND && strstr(err->msg, "no such path"))
    return err_set(err, ERR_UNSUPPORTED, "the cluster runs an earlier release, which does not support --service: run `orcactl update`");
  return -1;
}

static int follow(struct ctl *ctl, const json_t *created) {
  AUTO_FREE char *task = xasprintf("%s/%s", json_text(created, "project"), json_text(created, "name"));
  if (ctl_flag(ctl, "detach") && ctl->output == CTL_JSON)
    return ctl_print_json(ctl, created);

  json_each(note, json_object_get(created, "notes")) {
    fprintf(stderr, "note: %s\n", CLEAN(json_as_text(note)));
  }
  if (ctl_flag(ctl, "detach")) {
    printf("%s\n", CLEAN(task));
    return CTL_OK;
  }

  char path[512];
  struct err err;
  if (api_job_path(task, "/attach", "", path, &err) < 0)
    return ctl_fail(ctl, &err);

  struct exec_options options = {.stdin_open = ctl_flag(ctl, "stdin"), .tty = ctl_flag(ctl, "tty"), .attaches = true};
  options.raw = options.stdin_open && options.tty;
  api_disconnect(ctl); /* a WebSocket needs a connection of its own */
  return exec_client_run(ctl, path, &options);
}

int run_service(struct ctl *ctl, json_t *body) {
  int rc = add_options(ctl, body);
  if (rc != CTL_OK)
    return rc;

  /* A bare name in a project's directory never means another project's service. */
  const char *given = ctl_value(ctl, "service"), *slash = strchr(given, '/'), *option = ctl_value(ctl, "project");
  const char *here = current_project_name(ctl);
  AUTO_FREE char *prefix = slash ? xstrndup(given, (size_t)(slash - given)) : NULL;
  AUTO_FREE char *name = xstrdup(slash ? slash + 1 : given);
  if (prefix && option && strcmp(prefix, option) != 0)
    return ctl_usage(ctl, "--service %s is not in --project %s: omit --project", given, option);

  const char *project = prefix ? prefix : option;
  if (!project)
    project = here;
  if (here && strcmp(project, here) == 0)
    rc = prepare_inactive_service(ctl, project, name);
  if (rc != CTL_OK)
    return rc;

  struct err err;
  AUTO_FREE char *service = project ? xasprintf("%s/%s", project, name) : xstrdup(name);
  AUTO_JSON json_t *created = NULL;
  return create(ctl, service, body, &created, &err) < 0 ? ctl_fail(ctl, &err) : follow(ctl, created);
}
