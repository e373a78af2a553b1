/* Verbs that change services, with one request for each: start, stop, restart, redeploy, promote, rollback, scale, rm, pause, resume. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/commands/services/cmd_deploy.h"
#include "orcactl/commands/data/checkpoint_warning.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/project_directory.h"
#include "orcactl/infra/seeds.h"
#include "orcactl/terminal/text.h"

static void print_result(const struct ctl *ctl, const json_t *reply, const char *said) {
  const char *note = CLEAN(json_text(reply, "note"));
  bool changed = !json_is_false(json_object_get(reply, "changed"));
  const char *unchanged = ctl->command->run == cmd_promote ? "unchanged: no canary is waiting" : "unchanged";
  printf("%s: %s%s%s\n", CLEAN(json_text(reply, "service")), changed ? said : unchanged, *note ? "; " : "", note);
}

static int verify_rollback(struct ctl *ctl, json_t *reply) {
  struct err err;
  if (seeds_verify_rollback(ctl, json_text(reply, "service"), &err) == 0)
    return CTL_OK;

  fprintf(stderr, "error: %s\n", CLEAN(err.msg));
  json_object_set_new(reply, "ok", json_false());
  return CTL_FAILED;
}

/* Sends METHOD /services/NAME/TAIL?QUERY for each of the first `names` arguments and prints "shop/api: SAID", or that nothing has changed. */
static int change(struct ctl *ctl, int names, const char *method, const char *tail, const char *query, const json_t *body, const char *said) {
  int worst = CTL_OK;
  json_t *all = json_array();
  for (int i = 0; i < names; i++) {
    char path[512];
    struct err err;
    json_t *reply = NULL;
    if (api_service_path(ctl->argv[i], tail, query, path, &err) < 0 || api_call(ctl, method, path, body, &reply, &err) < 0) {
      worst = ctl_fail(ctl, &err);
      if (worst == CTL_UNREACHABLE)
        break;
      continue;
    }
    if (ctl->output != CTL_JSON && !ctl_flag(ctl, "wait"))
      print_result(ctl, reply, said);
    else if (ctl->output != CTL_JSON && *json_text(reply, "note"))
      fprintf(stderr, "note: %s\n", CLEAN(json_text(reply, "note")));
    json_array_append_new(all, reply);
  }
  for (size_t i = 0; ctl_flag(ctl, "wait") && i < json_array_size(all); i++) {
    int rc = deploy_wait(ctl, json_array_get(all, i));
    if (rc == CTL_OK && strcmp(tail, "/rollback") == 0)
      rc = verify_rollback(ctl, json_array_get(all, i));
    worst = worst == CTL_OK ? rc : worst;
  }
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, json_array_size(all) == 1 ? json_array_get(all, 0) : all);
  json_decref(all);
  return worst;
}

int cmd_start(struct ctl *ctl) {
  return change(ctl, ctl->argc, "POST", "/start", "", NULL, "starting");
}

static void print_stopped(struct ctl *ctl, const json_t *reply) {
  json_each(one, json_object_get(reply, "stopped")) ctl_say(ctl, "%s: stopped\n", CLEAN(json_as_text(one)));
}

/* Stops all services and jobs of a project; NULL: of the cluster. */
static int stop_all(struct ctl *ctl, const char *project) {
  char question[200], path[200] = "/api/v1/stop";
  if (project && !spec_name_valid(project))
    return ctl_usage(ctl, "--project %s: invalid project name", project);
  snprintf(question, sizeof question, project ? "Stop all services in project %s?" : "Stop all services in the cluster?", project);
  int rc = ctl_confirm(ctl, question);
  if (rc != CTL_OK)
    return rc;
  if (project)
    snprintf(path, sizeof path, "/api/v1/projects/%s", project);
  return api_show(ctl, project ? "DELETE" : "POST", path, NULL, print_stopped);
}

int cmd_stop(struct ctl *ctl) {
  if (ctl_flag(ctl, "all"))
    return ctl->argc ? ctl_usage(ctl, "specify either names or --all, not both") : stop_all(ctl, ctl_value(ctl, "project"));
  if (!ctl->argc)
    return ctl_usage(ctl, "`stop` requires NAME..., or --all -p PROJECT to stop a project (`orcactl deploy` starts it again)");
  return change(ctl, ctl->argc, "POST", "/stop", "", NULL, "stopped; run `orcactl start NAME` to start it again");
}

int cmd_restart(struct ctl *ctl) {
  return change(ctl, ctl->argc, "POST", "/restart", "", NULL, "replacing all instances; follow the progress with `orcactl status --watch`");
}

int cmd_redeploy(struct ctl *ctl) {
  return change(ctl, ctl->argc, "POST", "/redeploy", "", NULL,
                "pulling the image and replacing all instances; follow the progress with `orcactl status --watch`");
}

int cmd_promote(struct ctl *ctl) {
  return change(ctl, ctl->argc, "POST", "/promote", ctl_flag(ctl, "full") ? "full=true" : "", NULL,
                "promoting the canary; follow the progress with `orcactl status --watch`");
}

int cmd_rollback(struct ctl *ctl) {
  const char *to = ctl->argc > 1 ? ctl->argv[1] : ctl_value(ctl, "to");
  if (ctl_flag(ctl, "with-data"))
    return to ? ctl_usage(ctl, "--with-data restores a checkpoint, not a revision: use --checkpoint ID") : cmd_rollback_with_data(ctl);
  if (ctl_value(ctl, "checkpoint") || ctl_flag(ctl, "dry-run"))
    return ctl_usage(ctl, "--checkpoint and --dry-run require --with-data");

  char query[40] = "";
  if (to && (!*to || strspn(to, "0123456789") != strlen(to) || strlen(to) > 18))
    return ctl_usage(ctl, "%s: expected a revision number from `orcactl history`", to);
  if (to)
    snprintf(query, sizeof query, "to=%s", to);
  return change(ctl, 1, "POST", "/rollback", query, NULL, "rolling back; follow the progress with `orcactl status --watch`");
}

#define REPLICAS_MAX 10000

int cmd_scale(struct ctl *ctl) {
  char *end, said[64], *equals = strchr(ctl->argv[0], '=');
  const char *number = ctl->argc > 1 ? ctl->argv[1] : equals ? equals + 1 : ctl_value(ctl, "replicas");
  if (!number)
    return ctl_usage(ctl, "`scale` requires NAME N");
  if (ctl->argc == 1 && equals) /* web=3, as in docker compose */
    *equals = 0;
  long n = strtol(number, &end, 10);
  if (number[0] < '0' || number[0] > '9' || *end || n > REPLICAS_MAX)
    return ctl_usage(ctl, "%s: expected a replica count from 0 to %d", number, REPLICAS_MAX);
  json_t *body = json_pack("{s:I}", "replicas", (json_int_t)n);
  snprintf(said, sizeof said, "scaled to %ld", n);
  int rc = change(ctl, 1, "POST", "/scale", "", body, said);
  json_decref(body);
  return rc;
}

static void print_removed(struct ctl *ctl, const json_t *reply) {
  json_each(one, json_object_get(reply, "removed")) ctl_say(ctl, "%s: removed\n", CLEAN(json_as_text(one)));
  if (json_flag(reply, "disconnected"))
    ctl_say(ctl, "The repository was disconnected. Its webhook was kept: see `orcactl webhooks list`.\n");
}

static int remove_project(struct ctl *ctl) {
  const char *project = ctl_value(ctl, "project");
  char current[64] = "";
  struct err err;
  if (!project && project_directory_find(ctl, PROJECT_EXACT, current, &err) < 0)
    return ctl_fail(ctl, &err);

  project = project ? project : current;
  if (!spec_name_valid(project))
    return ctl_usage(ctl, "`rm --all` requires a project: add -p PROJECT, or run it in the project's directory");
  if (!ctl_flag(ctl, "purge"))
    return stop_all(ctl, project);
  if (checkpoint_warning(ctl, project, NULL, "checkpoints are deleted with their services", &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_FREE char *question = xasprintf("Delete all services and jobs in project %s? Volumes will be kept.", project);
  int rc = ctl_confirm(ctl, question);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *path = xasprintf("/api/v1/projects/%s?purge=true", project);
  return api_show(ctl, "DELETE", path, NULL, print_removed);
}

int cmd_rm(struct ctl *ctl) {
  ctl->yes = ctl->yes || ctl_flag(ctl, "force");
  if (ctl_flag(ctl, "all"))
    return ctl->argc ? ctl_usage(ctl, "specify either names or --all, not both") : remove_project(ctl);
  if (!ctl->argc)
    return ctl_usage(ctl, "`rm` requires NAME... or --all");
  if (!ctl_flag(ctl, "purge"))
    return change(ctl, ctl->argc, "DELETE", "", "", NULL, "stopped; run `orcactl rm --purge` to delete it");
  int rc = ctl_confirm_arguments(ctl, "Delete", ", including the spec, all revisions and checkpoints?");
  return rc == CTL_OK ? change(ctl, ctl->argc, "DELETE", "", "purge=true", NULL, "removed") : rc;
}

static int pause_or_resume(struct ctl *ctl, const char *tail, const char *list, const char *said) {
  const char *query = ctl_flag(ctl, "dependents") ? "dependents=true" : "";
  int worst = CTL_OK;
  for (int n = 0; n < ctl->argc; n++) {
    char path[512];
    struct err err;
    json_t *reply = NULL;
    if (api_service_path(ctl->argv[n], tail, query, path, &err) < 0 || api_call(ctl, "POST", path, NULL, &reply, &err) < 0) {
      worst = ctl_fail(ctl, &err);
      continue;
    }
    if (ctl->output == CTL_JSON)
      ctl_print_json(ctl, reply);
    else
      json_each(one, json_object_get(reply, list)) {
        printf("%s: %s\n", CLEAN(json_as_text(one)), said);
      }
    json_decref(reply);
  }
  return worst;
}

int cmd_pause(struct ctl *ctl) {
  return pause_or_resume(ctl, "/pause", "paused", "paused; run `orcactl resume NAME` to start it again");
}

int cmd_resume(struct ctl *ctl) {
  return pause_or_resume(ctl, "/resume", "resumed", "starting");
}
