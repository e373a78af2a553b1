#include "orcactl/commands/data/operation_follow.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/json.h"
#include "orcactl/commands/data/backup_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/views/rehearsal_view.h"
#include "orcactl/views/view.h"

#define INTERRUPT_NOTE "the operation continues in the cluster: see `orcactl operations list`"
#define BEHIND_POLLS 25u

static const struct api_collection operations = {"/api/v1/operations", "a valid operation ID"};

int operation_request(struct ctl *ctl, const char *id, const char *action, struct err *err) {
  char path[512];
  if (api_item_path(&operations, id, action, path, err) < 0)
    return -1;
  return api_call(ctl, "POST", path, NULL, NULL, err);
}

int operation_start(struct ctl *ctl, const char *path, const json_t *body, json_t **ret, struct err *err) {
  ctl_set_interrupt_note(INTERRUPT_NOTE);
  if (api_call(ctl, "POST", path, body, ret, err) == 0)
    return 0;

  if (err->code == ERR_NOT_FOUND && strstr(err->msg, "no such path"))
    return err_set(err, ERR_CONFLICT, "the master runs an earlier release, which cannot run this operation: finish `orcactl update` first");
  return -1;
}

int operations_of_kind(struct ctl *ctl, const char *kind, json_t **ret, struct err *err) {
  AUTO_JSON json_t *reply = NULL;
  bool is_listed = api_call(ctl, "GET", operations.path, NULL, &reply, err) == 0;
  if (!is_listed && err->code != ERR_DENIED && err->code != ERR_NOT_FOUND) /* earlier releases list nothing, or only for admins */
    return -1;

  *ret = allocated(json_array());
  json_each(operation, json_object_get(reply, "operations")) {
    if (strcmp(json_text(operation, "kind"), kind) == 0)
      json_array_append(*ret, operation);
  }
  return 0;
}

bool operation_has_state(const json_t *operation, const char *state) {
  return strcmp(json_text(operation, "state"), state) == 0;
}

int operation_find_running(struct ctl *ctl, const char *kind, const char *subject, json_t **ret, struct err *err) {
  AUTO_JSON json_t *all = NULL;
  if (operations_of_kind(ctl, kind, &all, err) < 0)
    return -1;

  *ret = NULL;
  json_each(operation, all) {
    if (!*ret && operation_has_state(operation, "running") && strcmp(json_text(operation, "subject"), subject) == 0)
      *ret = json_incref(operation);
  }
  return 0;
}

void operation_say_attached(const json_t *operation) {
  view_say(stderr, "Operation %s is already running; following it.", json_text(operation, "id"));
}

int operation_report_failure(struct ctl *ctl, const json_t *operation) {
  const char *error = json_text(operation, "error");
  return ctl_error(ctl, ERR_IO, "operation %s %s%s%s", json_text(operation, "id"), json_text(operation, "state"), *error ? ": " : "", error);
}

static int report_end(struct ctl *ctl, const json_t *operation) {
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, operation);
  else
    rehearsal_print(operation);
  return operation_has_state(operation, "succeeded") ? CTL_OK : operation_report_failure(ctl, operation);
}

int operation_get(struct ctl *ctl, const char *id, json_t **ret, struct err *err) {
  char path[512];
  if (api_item_path(&operations, id, "", path, err) < 0)
    return -1;
  return backup_get(ctl, path, ret, err);
}

/* shown: the last reported state and detail of each step. */
static void report_changes(const struct operation_watch *watch, const json_t *operation, json_t *shown) {
  json_each(step, json_object_get(operation, "steps")) {
    AUTO_FREE char *name = xasprintf("%s %s", json_text(step, "kind"), json_text(step, "subject"));
    const json_t *before = json_object_get(shown, name);
    const char *detail = json_text(step, "detail");
    bool is_news = *detail && strcmp(json_text(before, "detail"), detail) != 0;

    if (watch->progress && is_news)
      view_say(watch->progress, "%s: %s", name, detail);
    if (watch->step_changed && is_news && operation_has_state(step, "running"))
      watch->step_changed(watch->arg, step);
    if (watch->step_ended && !operation_has_state(step, "running") && !operation_has_state(before, json_text(step, "state")))
      watch->step_ended(watch->arg, step);
    json_object_set(shown, name, step);
  }
  fflush(stdout);
}

/* After a failover, a master that is behind may not know the operation yet. */
static int poll_operation(struct ctl *ctl, const char *id, bool exists, json_t **ret, struct err *err) {
  for (unsigned tries = 0; operation_get(ctl, id, ret, err) < 0; tries++, backup_pause())
    if (!exists || err->code != ERR_NOT_FOUND || tries == BEHIND_POLLS)
      return -1;
  return 0;
}

int operation_wait(struct ctl *ctl, const char *id, const struct operation_watch *watch, json_t **ret, struct err *err) {
  int64_t last_active = monotonic_ms();
  AUTO_JSON json_t *shown = allocated(json_object());
  ctl_set_interrupt_note(INTERRUPT_NOTE);

  for (bool exists = false;; exists = true, backup_pause()) {
    AUTO_JSON json_t *operation = NULL;
    if (poll_operation(ctl, id, exists, &operation, err) < 0)
      return -1;
    report_changes(watch, operation, shown);

    int64_t timeout_ms = watch->blocked_timeout_ms ? watch->blocked_timeout_ms(operation) : 0;
    if (!timeout_ms)
      last_active = monotonic_ms();
    if (*json_text(operation, "ended") || (timeout_ms && monotonic_ms() - last_active >= timeout_ms)) {
      *ret = TAKE(operation);
      return 0;
    }
  }
}

int operation_follow_until(struct ctl *ctl, const char *id, int64_t (*blocked_timeout_ms)(const json_t *operation), json_t **ret_blocked) {
  const struct operation_watch watch = {.progress = ctl->output == CTL_JSON ? NULL : stdout, .blocked_timeout_ms = blocked_timeout_ms};
  AUTO_JSON json_t *operation = NULL;
  struct err err;
  if (operation_wait(ctl, id, &watch, &operation, &err) < 0)
    return ctl_fail(ctl, &err);

  if (*json_text(operation, "ended"))
    return report_end(ctl, operation);
  *ret_blocked = TAKE(operation);
  return CTL_OK;
}

int operation_follow(struct ctl *ctl, const char *id) {
  AUTO_JSON json_t *blocked = NULL;
  return operation_follow_until(ctl, id, NULL, &blocked);
}
