#include "orcactl/infra/current_project.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/compose_files.h"
#include "orcactl/terminal/text.h"

static bool is_listed(const json_t *list, const char *name) {
  json_each(one, list) {
    if (strcmp(json_text(one, "name"), name) == 0)
      return true;
  }
  return false;
}

static bool has_arguments(struct ctl *ctl, const char *project) {
  AUTO_FREE char *path = xasprintf("/api/v1/status?project=%s", project);
  AUTO_JSON json_t *status = NULL;
  struct err err;
  if (api_call(ctl, "GET", path, NULL, &status, &err) < 0) /* the command reports its own request's error */
    return false;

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

  if (current_project_apply(ctl) && !ctl->argc)
    fprintf(stderr, "note: showing this directory's project, %s; --all-projects shows the whole cluster\n", ctl_value(ctl, "project"));
}
