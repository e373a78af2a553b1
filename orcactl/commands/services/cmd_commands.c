/* orcactl commands: the results of the entries of commands.toml. */
#include "orcactl/commands/services/cmd_commands.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define COMMANDS_PATH "/api/v1/commands"
#define POLL_NS 300000000
#define LOST_MAX_S 1200 /* an entry may reboot the only master */

static bool is_in_state(const json_t *command, const char *state) {
  return strcmp(json_text(command, "state"), state) == 0;
}

static bool has_finished(const json_t *command) {
  return *json_text(command, "ended") != 0;
}

static enum table_color state_color(const json_t *command) {
  if (is_in_state(command, "succeeded"))
    return TABLE_GREEN;
  return is_in_state(command, "failed") ? TABLE_RED : TABLE_YELLOW;
}

static void row(struct table *t, const json_t *command) {
  table_cell(t, TABLE_PLAIN, json_text(command, "id"));
  table_cell(t, TABLE_PLAIN, json_text(command, "action"));
  table_cell(t, TABLE_PLAIN, json_text(command, "target"));
  table_cell(t, state_color(command), json_text(command, "state"));
  table_cell(t, TABLE_PLAIN, json_text(command, "by"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(command, "accepted")));
  table_cell(t, TABLE_PLAIN, json_text(command, "message"));
}

int cmd_commands(struct ctl *ctl) {
  static const struct table_form form = {row, {"ID", "ACTION", "TARGET", "STATE", "BY", "AGE", "MESSAGE"}, .minor = "AGE,BY", .remark = "MESSAGE"};
  const char *project = ctl_value(ctl, "project");

  char escaped[200] = "";
  if (project && http_escape(project, escaped, sizeof escaped) < 0)
    return ctl_usage(ctl, "--project is too long");

  AUTO_FREE char *path = xasprintf(COMMANDS_PATH "%s%s", project ? "?project=" : "", escaped);
  return view_list(ctl, path, "commands", &form, "No entries of commands.toml have been deployed.\n");
}

/* ---- after a deploy ---- */

static json_t *find_record(const json_t *records, const json_t *command) {
  json_each(record, records) {
    if (strcmp(json_text(record, "id"), json_text(command, "id")) == 0 && strcmp(json_text(record, "project"), json_text(command, "project")) == 0)
      return record;
  }
  return NULL;
}

/* Returns whether all have finished. */
static bool update(const struct ctl *ctl, const json_t *commands, const json_t *records) {
  bool finished = true;
  json_each(command, commands) {
    json_t *record = find_record(records, command);
    bool is_news = record && !is_in_state(record, json_text(command, "state"));
    is_news |= record && strcmp(json_text(record, "message"), json_text(command, "message")) != 0;

    json_object_update(command, record);
    finished &= has_finished(command);
    if (is_news && *json_text(command, "message") && ctl->output != CTL_JSON)
      view_say(stdout, "command %s  %s: %s", json_text(command, "id"), json_text(command, "state"), json_text(command, "message"));
  }
  fflush(stdout);
  return finished;
}

static int wait_for_all(struct ctl *ctl, const json_t *commands, struct err *err) {
  for (time_t reached = time(NULL);;) {
    AUTO_JSON json_t *reply = NULL;
    if (api_call(ctl, "GET", COMMANDS_PATH, NULL, &reply, err) == 0) {
      if (update(ctl, commands, json_object_get(reply, "commands")))
        return 0;
      reached = time(NULL);
    } else if (!(ctl->unreachable || err->code == ERR_UNAVAILABLE || err->code == ERR_NO_LEADER) || time(NULL) - reached > LOST_MAX_S) {
      return -1;
    }
    nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
  }
}

bool commands_follow(struct ctl *ctl, const json_t *plan) {
  const json_t *commands = json_object_get(plan, "commands");
  if (!json_array_size(commands))
    return true;

  struct err err;
  if (wait_for_all(ctl, commands, &err) < 0) {
    view_say(stderr, "orcactl: failed to follow commands.toml: %s; run `orcactl commands` to see the results", err.msg);
    return false;
  }

  json_each(command, commands) {
    if (!is_in_state(command, "succeeded"))
      return false;
  }
  return true;
}
