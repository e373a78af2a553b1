/* orcactl audit. */
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/event_list.h"

static void print_entry(const struct ctl *ctl, const json_t *e) {
  const char *result = json_text(e, "result");
  bool ok = strcmp(result, "ok") == 0;
  char when[32], count[32] = "";
  event_list_time(e, when);
  if (json_int(e, "count") > 1)
    snprintf(count, sizeof count, " (%lld times)", json_int(e, "count"));
  const char *actor = CLEAN(*json_text(e, "actor") ? json_text(e, "actor") : "-"), *from = CLEAN(json_text(e, "from")),
             *method = CLEAN(json_text(e, "method")), *path = CLEAN(json_text(e, "path")), *target = CLEAN(json_text(e, "target")),
             *said = CLEAN(result), *reason = CLEAN(json_text(e, "reason"));
  printf("%s%s  %-12s  %-15s  %-6s %s%s%s  %s%s%s%s%s\n", ctl->color && !ok ? table_color_code(TABLE_YELLOW) : "", when, actor, from, method, path,
         *target ? "  " : "", target, said, count, *reason ? ": " : "", reason, ctl->color && !ok ? "\033[0m" : "");
}

int cmd_audit(struct ctl *ctl) {
  static const char *const filters[] = {"project", "actor", NULL};
  return event_list_show(ctl, &(struct entries){"/api/v1/audit", "entries", "audit", filters, print_entry, NULL});
}
