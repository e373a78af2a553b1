/* job list, run, history, stop, start, rm. */
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/streams/job_follow.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/job_view.h"
#include "orcactl/views/view.h"

static void print_jobs(struct ctl *ctl, const json_t *reply) {
  const char *project = ctl_value(ctl, "project");
  json_t *shown = json_array();
  json_each(job, json_object_get(reply, "jobs")) {
    if ((!project || strcmp(project, json_text(job, "project")) == 0) && (!json_flag(job, "task") || ctl_flag(ctl, "tasks")))
      json_array_append(shown, job);
  }
  view_table(ctl, &job_table, shown, "No jobs.\n");
  json_decref(shown);
}

int cmd_job_list(struct ctl *ctl) {
  return api_show(ctl, "GET", "/api/v1/jobs", NULL, print_jobs);
}

int cmd_job_run(struct ctl *ctl) {
  char path[512];
  struct err err;
  if (api_job_path(ctl->argv[0], "/run", "", path, &err) < 0)
    return ctl_fail(ctl, &err);
  return ctl_flag(ctl, "no-wait") ? job_start(ctl, path, NULL) : job_follow(ctl, path, NULL, false);
}

static void print_runs(struct ctl *ctl, const json_t *reply) {
  const json_t *runs = json_object_get(json_object_get(reply, "job"), "runs"), *run = json_array_get(runs, 0);
  view_table(ctl, &job_run_table, runs, "The job has not run yet.\n");
  if (*json_text(run, "log")) {
    printf("\nLast lines of run %lld's log:\n", json_int(run, "run"));
    job_print_log(ctl, json_text(run, "log"));
  }
}

int cmd_job_history(struct ctl *ctl) {
  char path[512];
  struct err err;
  return api_job_path(ctl->argv[0], "", "", path, &err) < 0 ? ctl_fail(ctl, &err) : api_show(ctl, "GET", path, NULL, print_runs);
}

/* Sends one request for each argument. */
static int change(struct ctl *ctl, const char *method, const char *tail, const char *said) {
  int worst = CTL_OK;
  for (int i = 0; i < ctl->argc; i++) {
    char path[512];
    struct err err;
    json_t *reply;
    if (api_job_path(ctl->argv[i], tail, "", path, &err) < 0 || api_call(ctl, method, path, NULL, &reply, &err) < 0) {
      worst = ctl_fail(ctl, &err);
      if (worst == CTL_UNREACHABLE)
        return worst;
      continue;
    }
    if (ctl->output == CTL_JSON)
      ctl_print_json(ctl, reply);
    else
      printf("%s: %s\n", CLEAN(json_text(reply, "job")), json_is_false(json_object_get(reply, "changed")) ? "unchanged" : said);
    json_decref(reply);
  }
  return worst;
}

int cmd_job_stop(struct ctl *ctl) {
  return change(ctl, "POST", "/stop", "stopped; its schedule is suspended until `orcactl job start` or a deploy");
}

int cmd_job_start(struct ctl *ctl) {
  return change(ctl, "POST", "/start", "schedule resumed");
}

int cmd_job_rm(struct ctl *ctl) {
  int rc = ctl_confirm_arguments(ctl, "Remove", ", including the run history?");
  return rc == CTL_OK ? change(ctl, "DELETE", "", "removed") : rc;
}
