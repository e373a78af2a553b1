#include "orcactl/views/job_view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

/* ---- tables ---- */

enum table_color job_color(const char *state) {
  if (strcmp(state, "succeeded") == 0)
    return TABLE_GREEN;
  if (strcmp(state, "failed") == 0 || strcmp(state, "timed_out") == 0)
    return TABLE_RED;
  if (strcmp(state, "running") == 0 || strcmp(state, "skipped") == 0)
    return TABLE_YELLOW;
  return TABLE_PLAIN;
}

static void last_run(const json_t *job, char out[96]) {
  const json_t *run = json_array_get(json_object_get(job, "runs"), 0);
  char age[32];
  const char *when = json_text(run, "ended");
  when = *when ? when : *json_text(run, "started") ? json_text(run, "started") : json_text(run, "scheduled");
  if (!run) {
    snprintf(out, 96, "-");
    return;
  }
  if (!*view_when(when, age))
    snprintf(out, 96, "run %lld", json_int(run, "run"));
  else if (json_is_integer(json_object_get(run, "exit_code")) && strcmp(json_text(run, "state"), "failed") == 0)
    snprintf(out, 96, "%s (run %lld, exit code %lld)", age, json_int(run, "run"), json_int(run, "exit_code"));
  else
    snprintf(out, 96, "%s (run %lld)", age, json_int(run, "run"));
}

static void job_row(struct table *t, const json_t *job) {
  const char *schedule = json_text(job, "schedule"), *status = json_text(job, "status"), *tz = json_text(job, "tz"), *error = json_text(job, "error");
  char last[96], next[32];
  last_run(job, last);
  view_when(json_text(job, "next"), next);
  table_cellf(t, TABLE_PLAIN, "%s/%s", json_text(job, "project"), json_text(job, "name"));
  table_cell(t, job_color(status), status);
  table_cellf(t, TABLE_PLAIN, "%s%s%s", *schedule ? schedule : "-", *schedule && strcmp(tz, "UTC") != 0 ? " " : "",
              *schedule && strcmp(tz, "UTC") != 0 ? tz : "");
  table_cellf(t, *error ? TABLE_RED : TABLE_PLAIN, "%s", *error ? error : *next ? next : "-");
  table_cell(t, TABLE_PLAIN, last);
  view_image_cell(t, job);
}

const struct table_form job_table = {
    job_row, {"JOB", "STATUS", "SCHEDULE", "NEXT RUN", "LAST RUN", "IMAGE"}, .minor = "IMAGE", .whole = "STATUS,SCHEDULE,LAST RUN"};

static void duration(const json_t *run, char out[32]) {
  int64_t from = text_time(json_text(run, "started")), to = text_time(json_text(run, "ended"));
  if (from < 0 || to < from)
    snprintf(out, 32, "-");
  else if (to - from < 120)
    snprintf(out, 32, "%llds", (long long)(to - from));
  else
    text_age(to - from, out);
}

static void job_run_row(struct table *t, const json_t *run) {
  char took[32];
  const char *state = json_text(run, "state"), *started = json_text(run, "started");
  duration(run, took);
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(run, "run"));
  table_cell(t, job_color(state), state);
  if (json_is_integer(json_object_get(run, "exit_code")))
    table_cellf(t, TABLE_PLAIN, "%lld", json_int(run, "exit_code"));
  else
    table_cell(t, TABLE_PLAIN, "-");
  const char *when = *started ? started : json_text(run, "scheduled");
  table_cellf(t, TABLE_PLAIN, "%.19s%s", *when ? when : "-", *when ? "Z" : "");
  table_cell(t, TABLE_PLAIN, took);
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(run, "attempts"));
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(run, "revision"));
  table_cell(t, TABLE_PLAIN, *json_text(run, "node") ? json_text(run, "node") : "-");
  table_cell(t, TABLE_PLAIN, json_text(run, "by"));
  table_cell(t, TABLE_PLAIN, json_text(run, "reason"));
}

const struct table_form job_run_table = {job_run_row,
                                         {">RUN", "STATE", "EXIT", "STARTED", "DURATION", "ATTEMPTS", "REVISION", "NODE", "TRIGGER", "REASON"},
                                         .minor = "REVISION,ATTEMPTS,DURATION,TRIGGER",
                                         .whole = "STATE,STARTED,NODE",
                                         .remark = "REASON"};

/* ---- explain, inspect ---- */

static void schedule(const json_t *job) {
  struct buf b = BUF_INIT((size_t)1 << 16);
  char at[32];
  view_when(json_text(job, "next"), at);
  if (*json_text(job, "schedule")) {
    view_after(&b, "schedule ", json_text(job, "schedule"));
    view_after(&b, ", ", json_text(job, "tz"));
  } else {
    buf_add_str(&b, "no schedule: runs when a new revision is deployed, and with `orcactl job run`");
  }
  view_put(&b);
  if (*json_text(job, "error")) {
    struct buf e = BUF_INIT((size_t)1 << 16);
    view_after(&e, "  no next run:  ", json_text(job, "error"));
    view_put(&e);
  } else if (json_flag(job, "stopped")) {
    printf("  stopped: the schedule is suspended until `orcactl job start` or a deploy\n");
  } else if (*at) {
    printf("  next run %s (%.19sZ)\n", at, CLEAN(json_text(job, "next")));
  }
}

static void run_line(const struct ctl *ctl, const json_t *run) {
  struct buf b = BUF_INIT((size_t)1 << 16);
  char at[32];
  const char *state = json_text(run, "state"), *node = json_text(run, "node"), *ended = json_text(run, "ended");
  buf_printf(&b, "run %lld: ", json_int(run, "run"));
  view_colored(ctl, &b, job_color(state), state);
  view_after(&b, " on ", node);
  view_when(*ended ? ended : json_text(run, "started"), at);
  if (*at)
    buf_printf(&b, ", %s%s", *ended ? "ended " : "started ", at);
  if (json_is_integer(json_object_get(run, "exit_code")))
    buf_printf(&b, ", exit code %lld", json_int(run, "exit_code"));
  buf_printf(&b, ", %lld attempt%s", json_int(run, "attempts"), json_int(run, "attempts") == 1 ? "" : "s");
  view_after(&b, ": ", json_text(run, "reason"));
  view_put(&b);
  view_when(json_text(run, "next_try"), at);
  if (strncmp(at, "in ", 3) == 0)
    printf("  next attempt %s\n", at);
}

static void log_lines(const char *log) {
  while (*log) {
    size_t len = strcspn(log, "\n");
    char *one = xstrndup(log, len);
    struct buf b = BUF_INIT((size_t)1 << 20);
    view_after(&b, "    | ", one);
    view_put(&b);
    free(one);
    log += len + (log[len] == '\n');
  }
}

void job_explain(struct ctl *ctl, const json_t *reply) {
  const json_t *job = json_object_get(reply, "job");
  struct buf b = BUF_INIT((size_t)1 << 16);
  view_after(&b, "job ", json_text(job, "project"));
  view_after(&b, "/", json_text(job, "name"));
  buf_add_str(&b, ": ");
  view_colored(ctl, &b, job_color(json_text(job, "status")), json_text(job, "status"));
  buf_printf(&b, ", revision %lld", json_int(job, "revision"));
  view_put(&b);
  schedule(job);
  json_each(one, json_object_get(reply, "instances")) {
    putchar('\n');
    view_explain_instance(ctl, one);
  }
  json_each(one, json_object_get(job, "runs")) {
    putchar('\n');
    run_line(ctl, one);
    if (json_int(one, "run") == json_int(reply, "last_run"))
      log_lines(json_text(one, "log"));
  }
  if (!json_array_size(json_object_get(job, "runs")))
    printf("\nThe job has not run yet.\n");
}

void job_inspect(struct ctl *ctl, const json_t *reply) {
  const json_t *job = json_object_get(reply, "job");
  char text[600];
  snprintf(text, sizeof text, "%s/%s", json_text(job, "project"), json_text(job, "name"));
  view_line("Job", text);
  view_line("Status", json_text(job, "status"));
  view_line("Problem", json_text(job, "error"));
  view_line("Image", json_text(job, "image"));
  snprintf(text, sizeof text, "%lld", json_int(job, "revision"));
  view_line("Revision", text);
  snprintf(text, sizeof text, "%s%s%s", json_text(job, "schedule"), *json_text(job, "tz") ? ", " : "", json_text(job, "tz"));
  view_line("Schedule", text);
  view_line("Next run", json_text(job, "next"));
  view_line("Last success", json_text(job, "last_success"));
  view_line("Overlap", json_text(job, "overlap"));
  view_instances(ctl, json_object_get(reply, "instances"));
  if (json_array_size(json_object_get(job, "runs"))) {
    putchar('\n');
    view_table(ctl, &job_run_table, json_object_get(job, "runs"), NULL);
  }
  view_spec(json_object_get(reply, "spec"));
}

/* ---- service or job ---- */

int job_or_service(struct ctl *ctl, const char *name, const char *tail, json_t **ret, bool *job, struct err *err) {
  char path[512];
  struct err none;
  *job = false;
  if (api_service_path(name, tail, "", path, err) < 0)
    return -1;
  if (api_call(ctl, "GET", path, NULL, ret, err) == 0)
    return 0;
  if (err->code != ERR_NOT_FOUND || ctl->unreachable || api_job_path(name, tail, "", path, &none) < 0)
    return -1;
  if (api_call(ctl, "GET", path, NULL, ret, &none) < 0) {
    if (none.code == ERR_NOT_FOUND)
      return err_set(err, ERR_NOT_FOUND, "service or job not found: %.200s", name);
    *err = none;
    return -1;
  }
  *job = true;
  return 0;
}
