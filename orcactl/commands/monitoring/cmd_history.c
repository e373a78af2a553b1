#include <string.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

static void row(struct table *t, const json_t *r) {
  const char *state = json_text(r, "state");
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(r, "number"));
  bool gave_up = strcmp(state, "failed") == 0 || strcmp(state, "rolled back") == 0;
  table_cell(t, strcmp(state, "running") == 0 ? TABLE_GREEN : gave_up ? TABLE_RED : TABLE_PLAIN, state);
  table_cellf(t, TABLE_PLAIN, "%.19sZ", json_text(r, "created"));
  table_cell(t, TABLE_PLAIN, json_text(r, "created_by"));
  view_image_cell(t, r);
  const json_t *rollout = json_object_get(r, "rollout");
  if (json_is_object(rollout))
    table_cellf(t, json_int(rollout, "failed") ? TABLE_RED : TABLE_PLAIN, "%lld, %lld failed", json_int(rollout, "requests"),
                json_int(rollout, "failed"));
  else
    table_cell(t, TABLE_PLAIN, "");
  table_cell(t, TABLE_DIM, json_text(r, "changes"));
  if (t->wide)
    table_cell(t, TABLE_PLAIN, json_text(r, "resolved"));
}

int cmd_history(struct ctl *ctl) {
  static const struct table_form form = {row,
                                         {">REVISION", "STATE", "CREATED", "BY", "IMAGE", "ROLLOUT REQUESTS", "CHANGED", "+RESOLVED"},
                                         .minor = "RESOLVED,BY,ROLLOUT REQUESTS,CREATED",
                                         .whole = "STATE,BY",
                                         .remark = "CHANGED"};
  char path[512];
  struct err err;
  return api_service_path(ctl->argv[0], "/history", "", path, &err) < 0 ? ctl_fail(ctl, &err) : view_list(ctl, path, "revisions", &form, NULL);
}
