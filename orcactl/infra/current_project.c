#include "orcactl/infra/current_project.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/compose_files.h"
#include "orcactl/infra/project_directory.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static bool is_listed(const json_t *list, const char *name) {
  json_each(one, list) {
    if (strcmp(json_text(one, "name"), name) == 0)
      return true;
  }
  return false;
}

/* Returns NULL on failure: the command reports its own request's error. */
static json_t *fetch_status(struct ctl *ctl, const char *project) {
  AUTO_FREE char *path = xasprintf("/api/v1/status?project=%s", project);
  json_t *status = NULL;
  struct err err;
  return api_call(ctl, "GET", path, NULL, &status, &err) < 0 ? NULL : status;
}

static bool has_arguments(struct ctl *ctl, const char *project) {
  AUTO_JSON json_t *status = fetch_status(ctl, project);
  const json_t *services = json_object_get(status, "services"), *jobs = json_object_get(status, "jobs");
  for (int i = 0; i < ctl->argc; i++)
    if (!is_listed(services, ctl->argv[i]) && !is_listed(jobs, ctl->argv[i]))
      return false;
  return json_array_size(services) || json_array_size(jobs);
}

bool current_project_apply(struct ctl *ctl) {
  static char project[64]; /* the option points to it until the program exits */
  struct err err;
  if (ctl_value(ctl, "project"))
    return false;

  int found = compose_files_project(ctl, project, &err);
  if (found < 0)
    fprintf(stderr, "warning: this directory's Compose project is ignored: %s\n", CLEAN(err.msg));
  if (found <= 0 || !has_arguments(ctl, project))
    return false;

  ctl_set_option(ctl, "project", project);
  for (int i = 0; i < ctl->argc; i++)
    ctl->argv[i] = xasprintf("%s/%s", project, ctl->argv[i]); /* never freed */
  return true;
}

void current_project_limit_listing(struct ctl *ctl) {
  if (ctl_flag(ctl, "all-projects") || ctl->output == CTL_JSON)
    return;

  bool applied = current_project_apply(ctl);
  if (ctl->argc)
    return;

  char project[64];
  struct err err; /* current_project_apply() has reported it */
  if (applied)
    fprintf(stderr, "note: showing this directory's project, %s; --all-projects shows the whole cluster\n", ctl_value(ctl, "project"));
  else if (!ctl_value(ctl, "project") && compose_files_project(ctl, project, &err) > 0)
    fprintf(stderr, "note: found no services in this directory's project, %s; showing the whole cluster\n", project);
}

const char *current_project_name(struct ctl *ctl) {
  static char project[64];
  struct err err;
  int found = project_directory_find(ctl, PROJECT_INSIDE, project, &err);
  if (found < 0)
    fprintf(stderr, "warning: ignoring this directory's project: %s\n", CLEAN(err.msg));
  return found > 0 ? project : NULL;
}

const char *current_project_if_deployed(struct ctl *ctl) {
  const char *project = current_project_name(ctl);
  AUTO_JSON json_t *status = project ? fetch_status(ctl, project) : NULL;
  return json_array_size(json_object_get(status, "services")) ? project : NULL;
}

/* Commands such as deploy and status are absent: for them, a bare name selects the services of all projects. */
static bool rejects_ambiguous_names(const struct ctl_command *c) {
  static int (*const handlers[])(struct ctl *) = {
      cmd_ps,         cmd_inspect,      cmd_explain,  cmd_history,        cmd_scale,         cmd_stop,      cmd_start,         cmd_pause,
      cmd_resume,     cmd_restart,      cmd_redeploy, cmd_promote,        cmd_rollback,      cmd_rm,        cmd_job_run,       cmd_job_history,
      cmd_job_stop,   cmd_job_start,    cmd_job_rm,   cmd_whatif_scale,   cmd_logs,          cmd_exec,      cmd_shell,         cmd_cp,
      cmd_open,       cmd_port_forward, cmd_build,    cmd_member_replace, cmd_backup_create, cmd_db_status, cmd_db_switchover, cmd_db_shell,
      cmd_db_restore, cmd_db_upgrade,   cmd_db_import};
  for (size_t i = 0; i < sizeof handlers / sizeof *handlers; i++)
    if (c->run == handlers[i])
      return true;
  return false;
}

static bool is_bare_name(const struct ctl *ctl, int index) {
  const char *argument = ctl->argv[index];
  if (ctl->command->run == cmd_cp)
    return argument[strcspn(argument, "/:")] == ':';
  return (index == 0 || strstr(ctl->command->args, "NAME...")) && !strchr(argument, '/');
}

static bool is_in_project(const json_t *list, const char *project, const char *name) {
  json_each(one, list) {
    if (strcmp(json_text(one, "name"), name) == 0 && strcmp(json_text(one, "project"), project) == 0)
      return true;
  }
  return false;
}

/* Scripts may rely on a name that is unique in the cluster, so they get only a warning, unless this project's service was deleted. */
static int check_other_project(struct ctl *lookup, const char *project, const char *other, const char *name, struct err *err) {
  bool strict = lookup->command->run == cmd_shell || lookup->command->run == cmd_open;
  AUTO_JSON json_t *deleted = NULL;
  if (!strict && api_call(lookup, "GET", "/api/v1/removed", NULL, &deleted, err) < 0 && err->code != ERR_NOT_FOUND)
    return -1;

  if (strict || is_in_project(json_object_get(deleted, "removed"), project, name))
    return err_set(err, ERR_CONFLICT, "%s/%s not found (%s is this directory's project): did you mean %s/%s?", project, name, project, other, name);

  view_say(stderr, "warning: using %s/%s, which is outside this directory's project (%s)", other, name, project);
  return 0;
}

/* Returns 1 if the argument needs the directory's project, 0 if it stays as it is, or -1 if it is refused. */
static int resolve_name(struct ctl *lookup, const json_t *status, const char *project, const char *argument, struct err *err) {
  const struct ctl_command *c = lookup->command;
  const json_t *services = json_object_get(status, "services"), *jobs = json_object_get(status, "jobs");
  AUTO_FREE char *name = xstrndup(argument, strcspn(argument, "=.:")); /* web=3, web.1:/path */
  const json_t *list = strncmp(c->name, "job ", 4) == 0 || !is_listed(services, name) ? jobs : services;

  const char *other = NULL;
  size_t others = 0;
  json_each(one, list) {
    if (strcmp(json_text(one, "name"), name) != 0 || strcmp(json_text(one, "project"), project) == 0)
      continue;

    other = json_text(one, "project");
    others++;
  }

  bool accepts_jobs = c->run == cmd_logs || c->run == cmd_ps || c->run == cmd_inspect || c->run == cmd_explain || c->run == cmd_exec ||
                      c->run == cmd_shell || c->run == cmd_cp || c->run == cmd_build;
  if (is_in_project(list, project, name) || (accepts_jobs && is_in_project(jobs, project, name)))
    return others > 0;
  return others == 1 ? check_other_project(lookup, project, other, name, err) : 0;
}

int current_project_qualify_names(struct ctl *ctl) {
  bool is_volume = strncmp(ctl->command->args, "VOLUME", 6) == 0;
  if (ctl_value(ctl, "project") || ctl_flag(ctl, "all-projects") || !(is_volume || rejects_ambiguous_names(ctl->command)))
    return CTL_OK;

  bool any = false;
  for (int i = 0; i < ctl->argc; i++)
    any |= is_bare_name(ctl, i);
  const char *project = any ? current_project_name(ctl) : NULL;
  if (!project)
    return CTL_OK;

  /* The connection is separate because some commands fork. The command reports its own request's error. */
  AUTO(api_end) struct ctl lookup = {.command = ctl->command, .context_name = ctl->context_name, .output = ctl->output};
  AUTO_JSON json_t *status = NULL;
  struct err err;
  if (!is_volume && api_call(&lookup, "GET", "/api/v1/status", NULL, &status, &err) < 0)
    return CTL_OK;

  for (int i = 0; i < ctl->argc; i++) {
    if (!is_bare_name(ctl, i))
      continue;

    int qualify = is_volume ? 1 : resolve_name(&lookup, status, project, ctl->argv[i], &err);
    if (qualify < 0)
      return ctl_fail(&lookup, &err);
    if (qualify)
      ctl->argv[i] = xasprintf("%s/%s", project, ctl->argv[i]); /* never freed */
  }
  return CTL_OK;
}

static bool has_repository(struct ctl *ctl, const char *project) {
  AUTO_FREE char *path = xasprintf("/api/v1/projects/%s/repository", project);
  struct err err;
  return api_call(ctl, "GET", path, NULL, NULL, &err) == 0;
}

void current_project_warn_if_unknown(struct ctl *ctl, const char *project) {
  AUTO_JSON json_t *status = spec_name_valid(project) ? fetch_status(ctl, project) : NULL;
  bool is_empty = status && !json_array_size(json_object_get(status, "services")) && !json_array_size(json_object_get(status, "jobs"));
  if (is_empty && !has_repository(ctl, project))
    view_say(stderr, "warning: project %s does not exist or has nothing deployed: check the name with `orcactl status --all-projects`", project);
}
