/* orcactl down: deletes the services and jobs of one project. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/commands/data/checkpoint_warning.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/infra/project_directory.h"
#include "orcactl/views/view.h"

#define POLL_US 200000
#define POLLS 3000 /* ten minutes */
#define NAMES_MAX ((size_t)1 << 20)

/* Writes the names of the project's services and jobs: "web, db, report (job)". */
static int list_deployed(struct ctl *ctl, const char *project, struct buf *names, struct err *err) {
  AUTO_FREE char *path = xasprintf("/api/v1/status?project=%s", project);
  AUTO_JSON json_t *status = NULL;
  if (api_call(ctl, "GET", path, NULL, &status, err) < 0)
    return -1;

  json_each(service, json_object_get(status, "services")) {
    buf_printf(names, "%s%s", names->len ? ", " : "", json_text(service, "name"));
  }
  json_each(job, json_object_get(status, "jobs")) {
    buf_printf(names, "%s%s (job)", names->len ? ", " : "", json_text(job, "name"));
  }
  return 0;
}

/* A project also looks empty to a token that has no access to it. */
static int report_empty(struct ctl *ctl, const char *project) {
  AUTO_JSON json_t *session = NULL;
  struct err err;
  if (api_call(ctl, "GET", "/api/v1/session", NULL, &session, &err) < 0)
    return ctl_fail(ctl, &err);

  const json_t *projects = json_object_get(session, "projects");
  bool visible = !json_array_size(projects);
  json_each(one, projects) {
    visible |= strcmp(json_as_text(one), project) == 0;
  }
  if (!visible)
    return ctl_error(ctl, ERR_DENIED, "your token has no access to project %s: run `orcactl whoami` to see its projects", project);

  if (ctl_value(ctl, "project"))
    current_project_warn_if_unknown(ctl, project);

  ctl_say(ctl, "Nothing to delete: project %s has no services or jobs.\n", project);
  ctl_print_done(ctl, "removed", json_array());
  return CTL_OK;
}

/* A service is deleted only after its dependents have stopped, and cannot be undeleted until then. */
static int wait_until_deleted(struct ctl *ctl, const char *project, struct err *err) {
  ctl_set_interrupt_note("the deletion continues: run `orcactl status` to check its progress");
  for (int polls = 0; polls < POLLS; polls++, usleep(POLL_US)) {
    AUTO_BUF struct buf names = BUF_INIT(NAMES_MAX);
    if (list_deployed(ctl, project, &names, err) < 0)
      return -1;
    if (!names.len)
      return 0;
  }
  return err_set(err, ERR_TIMEOUT, "timed out waiting for the services to stop: run `orcactl status -p %s`", project);
}

static int take_down(struct ctl *ctl, const char *project) {
  AUTO_BUF struct buf names = BUF_INIT(NAMES_MAX);
  struct err err;
  if (list_deployed(ctl, project, &names, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!names.len)
    return report_empty(ctl, project);
  if (checkpoint_warning(ctl, project, NULL, "checkpoints are deleted with their services", &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_FREE char *question = xasprintf("Delete %s from project %s (context %s)?", buf_str(&names), project, ctl->context.name);
  int code = ctl_confirm(ctl, question);
  if (code != CTL_OK)
    return code;

  AUTO_FREE char *path = xasprintf("/api/v1/projects/%s?purge=true", project);
  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "DELETE", path, NULL, &reply, &err) < 0 || wait_until_deleted(ctl, project, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    return ctl_print_json(ctl, reply);

  json_each(name, json_object_get(reply, "removed")) {
    view_say(stdout, "%s: removed", json_as_text(name));
  }
  if (json_flag(reply, "disconnected"))
    ctl_say(ctl, "The repository was disconnected. Its webhook was kept: see `orcactl webhooks list`.\n");
  printf("Volumes and secrets were kept. Run `orcactl deploy` to recreate the project, or `orcactl undelete -p %s` to restore its services (but not "
         "its jobs).\n",
         project);
  return CTL_OK;
}

int cmd_down(struct ctl *ctl) {
  if (ctl_flag(ctl, "volumes"))
    return ctl_usage(ctl, "`down` does not delete volumes, and nothing was changed: run it without -v, then run `orcactl volume rm PROJECT/VOLUME`");

  const char *given = ctl_value(ctl, "project");
  if (given)
    return spec_name_valid(given) ? take_down(ctl, given) : ctl_usage(ctl, "--project %s: invalid project name", given);

  char project[64] = "";
  struct err err;
  if (project_directory_find(ctl, PROJECT_EXACT, project, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!spec_name_valid(project))
    return ctl_usage(ctl,
                     "`down` requires a project: add -p PROJECT, or run it in services/PROJECT or in the directory that contains the Compose file");
  return take_down(ctl, project);
}
