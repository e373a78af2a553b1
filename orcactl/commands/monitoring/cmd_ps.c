#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/core/service_names.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/views/job_view.h"
#include "orcactl/views/view.h"

/* Adds the instances of one service; a service that was removed meanwhile has none. */
static int add_instance(struct ctl *ctl, const char *name, json_t *all, struct err *err) {
  char path[512];
  json_t *reply;
  if (api_service_path(name, "", "", path, err) < 0)
    return -1;
  if (api_call(ctl, "GET", path, NULL, &reply, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1;
  json_array_extend(all, json_object_get(reply, "instances"));
  json_decref(reply);
  return 0;
}

/* Adds the instances of a service or job. */
static int add_named(struct ctl *ctl, const char *name, json_t *all, struct err *err) {
  json_t *reply;
  bool job;
  if (job_or_service(ctl, name, "", &reply, &job, err) < 0)
    return -1;
  json_array_extend(all, json_object_get(reply, "instances"));
  json_decref(reply);
  return 0;
}

/* Adds the instances of running jobs. */
static int add_jobs(struct ctl *ctl, const char *project, json_t *all, struct err *err) {
  json_t *reply, *one;
  int rc = 0;
  if (api_call(ctl, "GET", "/api/v1/jobs", NULL, &reply, err) < 0)
    return -1;
  json_each(job, json_object_get(reply, "jobs")) {
    char path[512];
    if (!json_int(job, "running") || (project && strcmp(project, json_text(job, "project")) != 0) || rc < 0)
      continue;
    snprintf(path, sizeof path, "/api/v1/jobs/%.63s?project=%.63s", json_text(job, "name"), json_text(job, "project"));
    rc = api_call(ctl, "GET", path, NULL, &one, err);
    if (rc == 0) {
      json_array_extend(all, json_object_get(one, "instances"));
      json_decref(one);
    } else if (err->code == ERR_NOT_FOUND) {
      rc = 0;
    }
  }
  json_decref(reply);
  return rc;
}

static int add_all(struct ctl *ctl, const char *project, json_t *all, struct err *err) {
  json_t *reply;
  int rc = 0;
  if (api_call(ctl, "GET", "/api/v1/status", NULL, &reply, err) < 0)
    return -1;
  json_each(s, json_object_get(reply, "services")) {
    char name[160];
    if (project && strcmp(project, json_text(s, "project")) != 0)
      continue;
    snprintf(name, sizeof name, "%s/%s", json_text(s, "project"), json_text(s, "name"));
    if (rc == 0)
      rc = add_instance(ctl, name, all, err);
  }
  json_decref(reply);
  return rc < 0 ? -1 : add_jobs(ctl, project, all, err);
}

int cmd_ps(struct ctl *ctl) {
  current_project_limit_listing(ctl);

  struct err err;
  json_t *all = json_array();
  int rc = ctl->argc ? 0 : add_all(ctl, ctl_value(ctl, "project"), all, &err);
  for (int k = 0; rc == 0 && k < ctl->argc; k++)
    rc = add_named(ctl, ctl->argv[k], all, &err);
  if (rc == 0 && ctl->argc)
    rc = service_names_keep_instance(ctl, all, &err);
  if (rc < 0) {
    json_decref(all);
    return ctl_fail(ctl, &err);
  }
  if (ctl->output != CTL_JSON)
    view_instance_list(ctl, all, "No instances.\n");
  ctl_print_done(ctl, "instances", all);
  return CTL_OK;
}
