/* orcactl build: starts a build of a service's image, and shows what builds have said. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/commands/services/build_follow.h"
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

static const struct table_form builds = {row, {">BUILD", "STATE", "COMMIT", "NODE", "AGE", "BY", "REMARK"}, .remark = "REMARK"};

int cmd_build(struct ctl *ctl) {
  char path[512];
  struct err err;
  json_t *reply;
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
  return ctl_flag(ctl, "no-wait") ? CTL_OK : build_follow(ctl, ctl->argv[0], number, true);
}
