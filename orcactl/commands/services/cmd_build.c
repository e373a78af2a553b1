/* orcactl build: starts a build of a service's image, and shows what builds have said. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/services/build_follow.h"
#include "orcactl/commands/services/cmd_deploy.h"
#include "orcactl/commands/services/deploy_rehearsal.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

static void row(struct table *t, const json_t *b) {
  bool failed = strcmp(json_text(b, "state"), "failed") == 0;
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(b, "number"));
  table_cell(t, failed ? TABLE_RED : TABLE_PLAIN, json_text(b, "state"));
  table_cellf(t, TABLE_PLAIN, "%.10s", json_text(b, "commit"));
  table_cell(t, TABLE_PLAIN, json_text(b, "node"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(b, "created")));
  table_cell(t, TABLE_PLAIN, json_text(b, "by"));
  table_cell(t, TABLE_PLAIN, failed ? json_text(b, "error") : json_text(b, "subject"));
}

static const struct table_form builds = {row, {">BUILD", "STATE", "COMMIT", "NODE", "AGE", "BY", "DETAILS"}, .remark = "DETAILS"};

static int get_service(struct ctl *ctl, json_t **ret, struct err *err) {
  char path[512];
  return api_service_path(ctl->argv[0], "", "", path, err) < 0 ? -1 : api_call(ctl, "GET", path, NULL, ret, err);
}

/* Adds the ID of the service's running deploy. Without one, deploy_wait() reports the service's status. */
static int add_running_deploy(struct ctl *ctl, const json_t *service, json_t *result, struct err *err) {
  AUTO_FREE char *path = xasprintf("/api/v1/deploys?limit=1&project=%s&service=%s", json_text(service, "project"), json_text(service, "name"));
  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", path, NULL, &reply, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1; /* an earlier release has no deploy records */

  const json_t *latest = json_array_get(json_object_get(reply, "deploys"), 0);
  if (latest && strcmp(json_text(latest, "state"), "ended") != 0)
    json_object_set(result, "deploy", json_object_get(latest, "id"));
  return 0;
}

static int check_image_deployed(struct ctl *ctl, const char *image) {
  AUTO_JSON json_t *detail = NULL;
  struct err err;
  if (get_service(ctl, &detail, &err) < 0)
    return ctl_fail(ctl, &err);

  json_int_t wanted = json_int(json_object_get(detail, "service"), "wanted_revision");
  json_each(revision, json_object_get(detail, "revisions")) {
    if (json_int(revision, "number") == wanted && strcmp(json_text(revision, "image"), image) == 0)
      return CTL_OK;
  }
  return ctl_error(ctl, ERR_CONFLICT, "%s does not use the image from this build: see `orcactl history %s`", ctl->argv[0], ctl->argv[0]);
}

static int wait_for_rollout(struct ctl *ctl, json_t *result) {
  AUTO_JSON json_t *detail = NULL;
  char path[512];
  struct err err;
  if (get_service(ctl, &detail, &err) < 0) {
    struct err job_error;
    bool is_job = api_job_path(ctl->argv[0], "", "", path, &job_error) == 0 && api_call(ctl, "GET", path, NULL, NULL, &job_error) == 0;
    return is_job ? CTL_OK : ctl_fail(ctl, &err); /* a job has no rollout */
  }

  if (add_running_deploy(ctl, json_object_get(detail, "service"), result, &err) < 0)
    return ctl_fail(ctl, &err);

  int code = deploy_wait(ctl, result);
  return code == CTL_OK ? check_image_deployed(ctl, json_text(result, "image")) : code;
}

static int build_and_wait(struct ctl *ctl, uint64_t number) {
  AUTO_FREE char *image = NULL;
  ctl_set_interrupt_note("the build and its rollout continue: run `orcactl status --watch` to follow them");
  int code = build_await(ctl, ctl->argv[0], number, &image);
  if (code != CTL_OK)
    return code;

  AUTO_JSON json_t *result = allocated(json_pack("{s:s, s:I, s:s}", "service", ctl->argv[0], "number", (json_int_t)number, "image", image));
  code = image_rehearsal_wait(ctl, image);
  if (code == CTL_OK)
    code = wait_for_rollout(ctl, result);
  json_object_set_new(result, "ok", json_boolean(code == CTL_OK));
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, result);
  return code;
}

int cmd_build(struct ctl *ctl) {
  char path[512];
  struct err err;
  json_t *reply;
  if (ctl_flag(ctl, "wait") && (ctl_flag(ctl, "no-wait") || ctl_flag(ctl, "list") || ctl_flag(ctl, "logs")))
    return ctl_usage(ctl, "--wait cannot be combined with --no-wait, --list or --logs");

  if (ctl_flag(ctl, "list"))
    return api_service_path(ctl->argv[0], "/builds", "", path, &err) < 0 ? ctl_fail(ctl, &err) : view_list(ctl, path, "builds", &builds, NULL);
  if (ctl_flag(ctl, "logs"))
    return build_follow(ctl, ctl->argv[0], ctl_value(ctl, "number") ? strtoull(ctl_value(ctl, "number"), NULL, 10) : 0, false);
  if (ctl_value(ctl, "number"))
    return ctl_usage(ctl, "--number requires --logs");
  if (api_service_path(ctl->argv[0], "/build", "", path, &err) < 0 || api_call(ctl, "POST", path, NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  uint64_t number = (uint64_t)json_int(reply, "build");
  if (ctl_flag(ctl, "no-wait") && ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else if (ctl_flag(ctl, "no-wait"))
    printf("build %" PRIu64 " started\n", number);
  json_decref(reply);

  if (ctl_flag(ctl, "wait"))
    return build_and_wait(ctl, number);
  return ctl_flag(ctl, "no-wait") ? CTL_OK : build_follow(ctl, ctl->argv[0], number, true);
}
