/* orcactl member replace. */
#include <stdio.h>
#include <string.h>

#include "common/http/http.h"
#include "common/json.h"
#include "common/spec/members.h"
#include "orcactl/commands/data/cmd_volume.h"
#include "orcactl/views/view.h"

static int confirm(struct ctl *ctl, const json_t *plan) {
  struct buf question = BUF_INIT((size_t)1 << 16);
  const json_t *volumes = json_object_get(plan, "volumes");
  const char *from = json_text(plan, "from");
  buf_printf(&question, "Discard member %s of %s", ctl->argv[1], ctl->argv[0]);
  for (size_t i = 0; i < json_array_size(volumes); i++)
    buf_printf(&question, "%s%s", i ? ", " : " and its data in ", json_as_text(json_array_get(volumes, i)));
  buf_printf(&question, "%s%s", *from ? " on " : "", from);
  if (json_array_size(volumes))
    buf_printf(&question, ", and recreate it with empty volumes on %s?", json_text(plan, "node"));
  else
    buf_add_str(&question, ", and start a replacement even if the old instance is still running?");
  int code = ctl_confirm(ctl, buf_str(&question));
  buf_free(&question);
  return code;
}

/* One operation holds all its volumes. */
static int await_volumes(struct ctl *ctl, const json_t *begun, struct err *err) {
  char path[700], name[400];
  const char *id = json_as_text(json_array_get(json_object_get(begun, "volumes"), 0)), *slash = strchr(id, '/');
  if (!*json_text(begun, "operation"))
    return 0;
  if (!slash || http_escape(slash + 1, name, sizeof name) < 0)
    return err_set(err, ERR_INTERNAL, "the response contains no volume");
  snprintf(path, sizeof path, "/api/v1/volumes/%s?project=%.*s", name, slash - id < 64 ? (int)(slash - id) : 0, id);
  json_t *volume = volume_await_operation(ctl, path, json_text(begun, "operation"), err);
  int rc = volume ? 0 : -1;
  json_decref(volume);
  return rc;
}

static int replace(struct ctl *ctl, const char *path, json_t *body) {
  struct err err;
  json_t *begun = NULL;
  json_object_del(body, "dry_run");
  int code = api_call(ctl, "POST", path, body, &begun, &err) < 0 || await_volumes(ctl, begun, &err) < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  if (code == CTL_OK && ctl->output == CTL_JSON)
    ctl_print_json(ctl, begun);
  else if (code == CTL_OK)
    view_say(stdout, "recreating member %s of %s%s%s", ctl->argv[1], ctl->argv[0], *json_text(begun, "node") ? " on " : "", json_text(begun, "node"));
  json_decref(begun);
  return code;
}

int cmd_member_replace(struct ctl *ctl) {
  char path[512];
  struct err err;
  uint32_t member = member_parse(ctl->argv[1]);
  if (!member)
    return ctl_usage(ctl, "%s: expected a member number from `orcactl ps`", ctl->argv[1]);
  if (api_service_path(ctl->argv[0], "/members/replace", "", path, &err) < 0)
    return ctl_fail(ctl, &err);
  json_t *plan = NULL;
  json_t *body =
      json_pack("{s:i, s:s*, s:b, s:b}", "member", (int)member, "node", ctl_value(ctl, "node"), "force", ctl_flag(ctl, "force"), "dry_run", 1);
  int code = !body                                                ? ctl_usage(ctl, "--node is not UTF-8")
             : api_call(ctl, "POST", path, body, &plan, &err) < 0 ? ctl_fail(ctl, &err)
                                                                  : confirm(ctl, plan);
  if (code == CTL_OK)
    code = replace(ctl, path, body);
  json_decref(plan);
  json_decref(body);
  return code;
}
