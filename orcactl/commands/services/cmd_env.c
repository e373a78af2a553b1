/* orcactl env create | data | list | rm. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/http/http.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/commands/data/backup_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/views/view.h"

#define LOOK_EVERY_NS 300000000
#define RECONNECT_SECS 120
#define WAIT_SECS 3600 /* builds and rollouts have limits of their own */

static void row(struct table *t, const json_t *e) {
  const char *state = json_text(e, "state");
  bool runs = strcmp(state, "running") == 0;
  table_cell(t, TABLE_PLAIN, json_text(e, "name"));
  table_cell(t, TABLE_PLAIN, json_text(e, "from"));
  table_cell(t, strcmp(state, "failed") == 0 ? TABLE_RED : runs ? TABLE_GREEN : TABLE_PLAIN, state);
  table_cell(t, TABLE_PLAIN, json_text(e, "address"));
  table_cell(t, TABLE_PLAIN, json_text(e, "branch"));
  table_cell(t, TABLE_PLAIN, WHEN(json_text(e, "expires")));

  const json_t *data = json_object_get(e, "data");
  AUTO_FREE char *age = data ? xasprintf("masked data from %s", WHEN(json_text(data, "time"))) : xstrdup("");
  table_cell(t, TABLE_PLAIN, runs ? age : json_text(e, "message"));
}

int cmd_env_list(struct ctl *ctl) {
  static const struct table_form form = {row, {"NAME", "FROM", "STATE", "URL", "BRANCH", "EXPIRES", "MESSAGE"}, .whole = "URL", .remark = "MESSAGE"};
  if (ctl->alias && ctl->tty && ctl->output != CTL_JSON)
    fputs("note: this command lists previews; to see a service's environment variables, run `orcactl inspect NAME`\n", stderr);

  return view_list(ctl, "/api/v1/environments", "environments", &form, NULL);
}

/* The preview of this name, which the caller decrefs. NULL: there is none. *ret_failed: the list can't be read. */
static json_t *find(struct ctl *ctl, const char *name, bool *ret_failed, struct err *err) {
  json_t *reply, *found = NULL;
  *ret_failed = backup_get_until(ctl, "/api/v1/environments", time(NULL) + RECONNECT_SECS, &reply, err) < 0;
  if (*ret_failed)
    return NULL;
  json_each(e, json_object_get(reply, "environments")) if (strcmp(json_text(e, "name"), name) == 0) found = json_incref(e);
  json_decref(reply);
  return found;
}

static void print_data(const json_t *preview) {
  AUTO_FREE char *output = xstrdup(json_text(preview, "masking_output"));
  for (char *rest = output, *line; (line = strsep(&rest, "\n"));)
    if (*line)
      view_say(stderr, "  %s", line);

  const json_t *data = json_object_get(preview, "data");
  if (!json_flag(data, "ready"))
    return;

  view_say(stdout, "The data is from %.19sZ (%s).", json_text(data, "time"), WHEN(json_text(data, "time")));
  json_each(volume, json_object_get(data, "volumes")) {
    view_say(stdout, "  %s: copied", json_as_text(volume));
  }
  json_each(volume, json_object_get(data, "empty_volumes")) {
    view_say(stdout, "  %s: not copied (%s)", json_text(volume, "name"), json_text(volume, "reason"));
  }
}

/* Waits until the preview is running, has failed or has been removed. It reconnects if the API server restarts. */
static int wait_for(struct ctl *ctl, const char *name, bool gone) {
  time_t until = time(NULL) + WAIT_SECS;
  char said[400] = "";
  for (;;) {
    struct err err;
    bool failed;
    AUTO_JSON json_t *e = find(ctl, name, &failed, &err);
    if (failed)
      return ctl_fail(ctl, &err);
    const char *state = json_text(e, "state"), *message = json_text(e, "message");
    if (gone && *json_text(e, "unreachable_node"))
      return ctl_error(ctl, ERR_CONFLICT, "%s: %s. The removal then finishes automatically: see `orcactl preview list`", name, message);

    bool runs = strcmp(state, "running") == 0, broken = strcmp(state, "failed") == 0, over = !e || time(NULL) > until || (!gone && (runs || broken));
    if (over && ctl->output == CTL_JSON && e) {
      ctl_print_json(ctl, e);
    } else if (over && gone) {
      view_say(stdout,
               e ? "%s is still being removed: run `orcactl preview list` to check its status" : "%s was removed, including its secrets and volumes",
               name);
    } else if (over && runs) {
      view_say(stdout, *json_text(e, "address") ? "%s is running at %s" : "%s is running", name, json_text(e, "address"));
    } else if (over) {
      view_say(stderr, "orcactl: %s: %s", name, e ? message : "the preview was removed before it started");
    } else if (!gone && strcmp(said, message) != 0 && ctl->output != CTL_JSON) {
      snprintf(said, sizeof said, "%.390s", message);
      view_say(stdout, "%s", message);
      fflush(stdout);
    }
    if (over && !gone && ctl->output != CTL_JSON)
      print_data(e);
    if (over)
      return gone || runs ? CTL_OK : CTL_FAILED;
    nanosleep(&(struct timespec){.tv_nsec = LOOK_EVERY_NS}, NULL);
  }
}

int cmd_env_create(struct ctl *ctl) {
  static const char *const options[] = {"from", "branch", "ttl"};
  if (!ctl_value(ctl, "from"))
    ctl_set_option(ctl, "from", current_project_if_deployed(ctl));

  struct err err;
  json_t *reply, *body = json_pack("{s:s}", "name", ctl->argv[0]);
  for (size_t i = 0; i < sizeof options / sizeof *options; i++)
    if (ctl_value(ctl, options[i]))
      json_object_set_new(body, options[i], json_string(ctl_value(ctl, options[i])));
  if (ctl_flag(ctl, "with-data"))
    json_object_set_new(body, "with_data", json_true());

  int rc = api_call(ctl, "POST", "/api/v1/environments", body, &reply, &err);
  json_decref(body);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  json_decref(reply);
  ctl_set_interrupt_note("the preview is still being created: run `orcactl preview list` to check its status");
  return ctl_flag(ctl, "no-wait") ? CTL_OK : wait_for(ctl, ctl->argv[0], false);
}

static const char *describe_access(const char *access) {
  if (strcmp(access, "team") == 0)
    return "enabled, and require the team login";
  return strcmp(access, "public") == 0 ? "enabled, and may be public" : "disabled";
}

int cmd_env_data(struct ctl *ctl) {
  const char *project = ctl_value(ctl, "project") ? ctl_value(ctl, "project") : current_project_if_deployed(ctl);
  if (!project || !spec_name_valid(project))
    return ctl_usage(ctl, "specify a project with --project");

  const char *access = ctl->argc ? ctl->argv[0] : NULL;
  if (access && strcmp(access, "off") != 0 && strcmp(access, "team") != 0 && strcmp(access, "public") != 0)
    return ctl_usage(ctl, "%s: expected off, team or public", access);

  AUTO_FREE char *path = xasprintf("/api/v1/projects/%s/preview-data", project);
  AUTO_JSON json_t *body = access ? allocated(json_pack("{s:s}", "access", access)) : NULL;
  AUTO_JSON json_t *reply = NULL;
  struct err err;
  if (api_call(ctl, body ? "PUT" : "GET", path, body, &reply, &err) < 0)
    return ctl_fail(ctl, &err);

  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else
    view_say(stdout, "%s: previews with data are %s", project, describe_access(json_text(reply, "access")));
  return CTL_OK;
}

int cmd_env_rm(struct ctl *ctl) {
  struct err err;
  char path[300] = "/api/v1/environments/", question[200];
  if (http_escape(ctl->argv[0], path + strlen(path), sizeof path - strlen(path)) < 0)
    return ctl_usage(ctl, "%s: the name is too long", ctl->argv[0]);
  snprintf(question, sizeof question, "Delete preview %.100s and its data?", ctl->argv[0]);
  int rc = ctl->yes ? CTL_OK : ctl_confirm(ctl, question);
  if (rc != CTL_OK)
    return rc;
  if (api_call(ctl, "DELETE", path, NULL, NULL, &err) < 0)
    return ctl_fail(ctl, &err);

  ctl_set_interrupt_note("the preview is still being removed: run `orcactl preview list` to check its status");
  return wait_for(ctl, ctl->argv[0], true);
}
