/* orcactl events. */
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/event_list.h"

static void print_event(const struct ctl *ctl, const json_t *e) {
  const char *severity = json_text(e, "severity"), *message = json_text(e, "message");
  const char *color = !ctl->color                      ? ""
                      : strcmp(severity, "error") == 0 ? table_color_code(TABLE_RED)
                      : strcmp(severity, "warn") == 0  ? table_color_code(TABLE_YELLOW)
                                                       : "";
  char when[32], subject[300];
  event_list_time(e, when);
  if (*json_text(e, "instance"))
    snprintf(subject, sizeof subject, "%s", json_text(e, "instance"));
  else if (*json_text(e, "service"))
    snprintf(subject, sizeof subject, "%s/%s", json_text(e, "project"), json_text(e, "service"));
  else
    snprintf(subject, sizeof subject, "%s", json_text(e, "node"));
  struct buf line = BUF_INIT((size_t)1 << 20);
  const char *kind = CLEAN(json_text(e, "kind")), *about = CLEAN(subject), *said = CLEAN(message), *by = CLEAN(json_text(e, "actor"));
  buf_printf(&line, "%s  %-20s  %-20s  %s", when, kind, about, said);
  if (*by)
    buf_printf(&line, " (%s)", by);
  printf("%s%s%s\n", color, buf_str(&line), *color ? "\033[0m" : "");

  buf_free(&line);
}

int cmd_events(struct ctl *ctl) {
  static const char *const filters[] = {"project", "service", "kind", NULL};
  if (ctl->argc && ctl_value(ctl, "service"))
    return ctl_usage(ctl, "specify either --service or NAME, not both");
  return event_list_show(ctl, &(struct entries){"/api/v1/events", "events", "event", filters, print_event, ctl->argc ? ctl->argv[0] : NULL});
}
