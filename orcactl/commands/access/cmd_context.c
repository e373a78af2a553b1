/* context list, use, rm. */
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/terminal/table.h"
#include "orcactl/views/view.h"

static void row(struct table *t, const json_t *context) {
  table_cell(t, TABLE_GREEN, json_flag(context, "current") ? "*" : "");
  table_cell(t, TABLE_PLAIN, json_text(context, "name"));
  table_cell(t, TABLE_PLAIN, json_text(context, "url"));
}

int cmd_context_list(struct ctl *ctl) {
  static const struct table_form form = {row, {"", "CONTEXT", "URL"}, .whole = "CONTEXT,URL"};
  struct err err;
  json_t *all = context_all(&err), *one;
  const char *name;
  if (!all)
    return ctl_fail(ctl, &err);
  json_t *list = json_array();
  json_object_foreach(json_object_get(all, "contexts"), name, one) {
    bool current = strcmp(name, json_text(all, "current")) == 0;
    json_array_append_new(list, json_pack("{s:s,s:s,s:b}", "name", name, "url", json_text(one, "url"), "current", current));
  }
  if (ctl->output != CTL_JSON)
    view_table(ctl, &form, list, "No contexts. Run `orcactl login HOST` to connect to a cluster, or `orcactl setup` to create one.\n");
  ctl_print_done(ctl, "contexts", list);
  json_decref(all);
  return CTL_OK;
}

int cmd_context_use(struct ctl *ctl) {
  struct err err;
  if (context_use(ctl->argv[0], &err) < 0)
    return ctl_fail(ctl, &err);
  ctl_say(ctl, "%s is the current context\n", ctl->argv[0]);
  ctl_print_done(ctl, "current", json_string(ctl->argv[0]));
  return CTL_OK;
}

int cmd_context_rm(struct ctl *ctl) {
  struct err err;
  if (context_remove(ctl->argv[0], &err) < 0)
    return ctl_fail(ctl, &err);
  ctl_say(ctl, "Deleted context %s. Its token remains valid until you revoke it with `orcactl token rm`.\n", ctl->argv[0]);
  json_t *left = context_all(&err);
  if (ctl->output != CTL_JSON && *json_text(left, "current"))
    printf("The current context is %s\n", json_text(left, "current"));
  json_decref(left);
  ctl_print_done(ctl, "removed", json_pack("[s]", ctl->argv[0]));
  return CTL_OK;
}
