/* orcactl checkpoint list | rm, and rollback --with-data. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/data/operation_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define TEXT_MAX 8192u
#define ID_MAX 32u

static const struct api_collection checkpoints = {"/api/v1/checkpoints", "a valid checkpoint ID"};

static void row(struct table *t, const json_t *checkpoint) {
  AUTO_BUF struct buf volumes = BUF_INIT(TEXT_MAX), revisions = BUF_INIT(TEXT_MAX);
  view_join(json_object_get(checkpoint, "volumes"), &volumes);
  json_each(member, json_object_get(checkpoint, "services")) {
    const char *slash = strchr(json_text(member, "service"), '/');
    if (slash && json_int(member, "revision"))
      buf_printf(&revisions, "%s%s:%lld", revisions.len ? "," : "", slash + 1, json_int(member, "revision"));
  }

  table_cell(t, TABLE_PLAIN, json_text(checkpoint, "id"));
  table_cell(t, TABLE_PLAIN, json_text(checkpoint, "project"));
  table_cell(t, TABLE_PLAIN, json_text(checkpoint, "kind"));
  table_cell(t, view_status_color(json_text(checkpoint, "state")), json_text(checkpoint, "state"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(checkpoint, "time")));
  table_cell(t, TABLE_PLAIN, json_int(checkpoint, "bytes") ? BYTES(json_int(checkpoint, "bytes")) : "-");
  table_cell(t, TABLE_PLAIN, buf_str(&volumes));
  table_cell(t, TABLE_PLAIN, buf_str(&revisions));
  table_cell(t, TABLE_PLAIN, json_text(checkpoint, "error"));
}

int cmd_checkpoint_list(struct ctl *ctl) {
  static const struct table_form form = {
      row, {"ID", "PROJECT", "KIND", "STATE", "AGE", "SIZE", "VOLUMES", "REVISIONS", "MESSAGE"}, .minor = "SIZE", .remark = "MESSAGE"};
  const char *project = ctl_value(ctl, "project"), *service = ctl->argc ? ctl->argv[0] : NULL;
  char *slash = service ? strchr(ctl->argv[0], '/') : NULL;
  if (slash) {
    *slash = 0;
    project = service;
    service = slash + 1;
  }

  AUTO_BUF struct buf path = BUF_INIT(TEXT_MAX);
  buf_printf(&path, "%s?", checkpoints.path);
  if ((project && api_add_query(&path, "project", project) < 0) || (service && api_add_query(&path, "service", service) < 0))
    return ctl_usage(ctl, "expected a service as NAME or PROJECT/NAME");
  return view_list(ctl, buf_str(&path), "checkpoints", &form,
                   "No checkpoints. A service with `checkpoint = true` in [service.deploy] takes one before each deploy after its first.\n");
}

int cmd_checkpoint_rm(struct ctl *ctl) {
  int rc = ctl_confirm_arguments(ctl, "Delete checkpoint", "? Its data cannot be restored afterwards.");
  return rc == CTL_OK ? api_for_each(ctl, "DELETE", &checkpoints, "", "removed", "removed") : rc;
}

/* ---- rollback --with-data ---- */

static void print_affected(FILE *to, const json_t *item) {
  const char *name = json_text(item, "service"), *kind = json_flag(item, "job") ? " (job)" : "";
  const char *stopped = json_flag(item, "starts") ? "" : ", and stays stopped";
  long long from = json_int(item, "from"), target = json_int(item, "to");

  if (!target)
    view_say(to, "  %s%s: stays stopped, because none of its revisions matches the restored data", name, kind);
  else if (from == target)
    view_say(to, "  %s%s: keeps revision %lld%s", name, kind, target, stopped);
  else
    view_say(to, "  %s%s: returns from revision %lld to %lld%s", name, kind, from, target, stopped);
}

static void print_plan(FILE *to, const json_t *plan) {
  const json_t *checkpoint = json_object_get(plan, "checkpoint");
  const char *time = json_text(checkpoint, "time");

  view_say(to, "Checkpoint %s is from %.19sZ (%s ago).", json_text(checkpoint, "id"), time, AGE(time));
  view_say(to, "All writes to these volumes since then will be lost:");
  json_each(volume, json_object_get(checkpoint, "volumes")) view_say(to, "  %s/%s", json_text(checkpoint, "project"), json_as_text(volume));

  view_say(to, "These services and jobs will be stopped for the switch:");
  json_each(item, json_object_get(plan, "affected")) print_affected(to, item);
  json_each(text, json_object_get(plan, "uncovered")) view_say(to, "not rolled back: %s", json_as_text(text));
  json_each(note, json_object_get(plan, "notes")) view_say(to, "note: %s", json_as_text(note));
  fflush(to);
}

/* id: NULL selects the default checkpoint. */
static int rollback_path(const char *service, const char *id, bool dry_run, char path[512], struct err *err) {
  if (id && (!*id || strlen(id) > ID_MAX || strspn(id, "0123456789abcdef") != strlen(id)))
    return err_set(err, ERR_INVALID, "%.64s: expected an ID from `orcactl checkpoint list`", id);

  AUTO_FREE char *query = xasprintf("dry_run=%s%s%s", dry_run ? "true" : "false", id ? "&checkpoint=" : "", id ? id : "");
  return api_service_path(service, "/data-rollback", query, path, err);
}

static int run_rollback(struct ctl *ctl, const char *service, const char *id) {
  AUTO_JSON json_t *operation = NULL;
  char path[512];
  struct err err;
  if (rollback_path(service, id, false, path, &err) < 0 || operation_start(ctl, path, NULL, &operation, &err) < 0)
    return ctl_fail(ctl, &err);

  int rc = operation_follow(ctl, json_text(operation, "id"));
  if (rc == CTL_OK)
    ctl_say(ctl, "%s: rolled back to checkpoint %s\n", CLEAN(service), id);
  return rc;
}

int cmd_rollback_with_data(struct ctl *ctl) {
  AUTO_JSON json_t *plan = NULL;
  char path[512];
  struct err err;
  if (rollback_path(ctl->argv[0], ctl_value(ctl, "checkpoint"), true, path, &err) < 0 || api_call(ctl, "POST", path, NULL, &plan, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl_flag(ctl, "dry-run") && ctl->output == CTL_JSON)
    return ctl_print_json(ctl, plan);

  print_plan(ctl->output == CTL_JSON ? stderr : stdout, plan);
  if (ctl_flag(ctl, "dry-run"))
    return CTL_OK;

  int rc = ctl_confirm(ctl, "Roll back code and data? The replaced state is kept for 7 days.");
  if (rc != CTL_OK)
    return rc;
  return run_rollback(ctl, json_text(plan, "service"), json_text(json_object_get(plan, "checkpoint"), "id"));
}
