#include "orcactl/commands/data/operation_follow.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/json.h"
#include "orcactl/commands/data/backup_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

static const struct api_collection operations = {"/api/v1/operations", "a valid operation ID"};

int operation_request(struct ctl *ctl, const char *id, const char *action, struct err *err) {
  char path[512];
  if (api_item_path(&operations, id, action, path, err) < 0)
    return -1;
  return api_call(ctl, "POST", path, NULL, NULL, err);
}

/* shown: the last printed detail of each step. */
static void print_changes(const json_t *operation, json_t *shown) {
  json_each(step, json_object_get(operation, "steps")) {
    AUTO_FREE char *name = xasprintf("%s %s", json_text(step, "kind"), json_text(step, "subject"));
    const char *detail = json_text(step, "detail");
    if (!*detail || strcmp(json_text(shown, name), detail) == 0)
      continue;

    view_say(stdout, "%s: %s", name, detail);
    json_object_set_new(shown, name, json_string(detail));
  }
  fflush(stdout);
}

static int report_end(struct ctl *ctl, const json_t *operation) {
  const char *state = json_text(operation, "state"), *error = json_text(operation, "error");
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, operation);

  if (strcmp(state, "succeeded") == 0)
    return CTL_OK;
  return ctl_error(ctl, ERR_IO, "operation %s %s%s%s", json_text(operation, "id"), state, *error ? ": " : "", error);
}

int operation_get(struct ctl *ctl, const char *id, json_t **ret, struct err *err) {
  char path[512];
  if (api_item_path(&operations, id, "", path, err) < 0)
    return -1;
  return backup_get(ctl, path, ret, err);
}

int operation_follow_until(struct ctl *ctl, const char *id, int64_t (*blocked_timeout_ms)(const json_t *operation), json_t **ret_blocked) {
  struct err err;
  int64_t last_active = monotonic_ms();

  AUTO_JSON json_t *shown = json_object();
  ctl_set_interrupt_note("the operation continues in the cluster: see `orcactl operations list`");
  for (;; backup_pause()) {
    AUTO_JSON json_t *operation = NULL;
    if (operation_get(ctl, id, &operation, &err) < 0)
      return ctl_fail(ctl, &err);

    if (ctl->output != CTL_JSON)
      print_changes(operation, shown);
    if (*json_text(operation, "ended"))
      return report_end(ctl, operation);

    int64_t timeout_ms = blocked_timeout_ms ? blocked_timeout_ms(operation) : 0;
    if (!timeout_ms) {
      last_active = monotonic_ms();
    } else if (monotonic_ms() - last_active >= timeout_ms) {
      *ret_blocked = TAKE(operation);
      return CTL_OK;
    }
  }
}

int operation_follow(struct ctl *ctl, const char *id) {
  return operation_follow_until(ctl, id, NULL, NULL);
}
