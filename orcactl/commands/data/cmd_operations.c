/* orcactl operations list | follow | cancel | retry. */
#include "common/json.h"
#include "orcactl/commands/data/operation_follow.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static void row(struct table *t, const json_t *operation) {
  const json_t *progress = json_object_get(operation, "progress");

  table_cell(t, TABLE_PLAIN, json_text(operation, "id"));
  table_cell(t, TABLE_PLAIN, json_text(operation, "kind"));
  table_cell(t, TABLE_PLAIN, json_text(operation, "subject"));
  table_cell(t, view_status_color(json_text(operation, "state")), json_text(operation, "state"));
  table_cell(t, TABLE_PLAIN, json_text(operation, "phase"));
  table_cellf(t, TABLE_PLAIN, "%lld/%lld", json_int(progress, "done"), json_int(progress, "total"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(operation, "created")));
  table_cell(t, TABLE_PLAIN, json_text(operation, "by"));
  table_cell(t, TABLE_PLAIN, *json_text(operation, "error") ? json_text(operation, "error") : json_text(progress, "detail"));
}

int cmd_operations_list(struct ctl *ctl) {
  static const struct table_form form = {
      row, {"ID", "KIND", "SUBJECT", "STATE", "PHASE", "STEPS", "AGE", "BY", "DETAIL"}, .minor = "BY", .remark = "DETAIL"};
  return view_list(ctl, "/api/v1/operations", "operations", &form, "No operations.\n");
}

int cmd_operations_follow(struct ctl *ctl) {
  return operation_follow(ctl, ctl->argv[0]);
}

int cmd_operations_cancel(struct ctl *ctl) {
  struct err err;
  if (operation_request(ctl, ctl->argv[0], "/cancel", &err) < 0)
    return ctl_fail(ctl, &err);

  ctl_say(ctl, "%s: cancellation requested\n", CLEAN(ctl->argv[0]));
  ctl_print_done(ctl, "cancel_requested", json_string(ctl->argv[0]));
  return CTL_OK;
}

int cmd_operations_retry(struct ctl *ctl) {
  struct err err;
  if (operation_request(ctl, ctl->argv[0], "/retry", &err) < 0)
    return ctl_fail(ctl, &err);
  return operation_follow(ctl, ctl->argv[0]);
}
