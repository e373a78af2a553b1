#include "orcactl/commands/data/recovery.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/data/backup_follow.h"
#include "orcactl/commands/data/operation_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define PATH "/api/v1/recovery"
#define CONTINUE "run `orcactl backup restore --all` to continue"
#define BLOCKED_MS 10000  /* an instance is also pending briefly before it is scheduled */
#define STARTING_MS 75000 /* a crash loop needs several restarts to show */

int recovery_read(struct ctl *ctl, bool *ret_open, json_t **ret_failed, struct err *err) {
  json_t *state = NULL;
  /* A master of an earlier release holds nothing, and a token for some projects ends no hold. */
  if (api_call(ctl, "GET", PATH, NULL, &state, err) < 0 && err->code != ERR_NOT_FOUND && err->code != ERR_DENIED)
    return -1;
  *ret_open = json_flag(state, "held") || *json_text(state, "operation") || json_array_size(json_object_get(state, "restores"));
  *ret_failed = json_array_size(json_object_get(state, "failed")) ? json_incref(json_object_get(state, "failed")) : NULL;
  json_decref(state);
  return 0;
}

/* What was wrong at the last scan may have been repaired. */
static int scan_again(struct ctl *ctl, struct err *err) {
  json_t *state, *body = json_object();
  int rc = backup_get(ctl, PATH, &state, err);
  if (rc == 0 && json_array_size(json_object_get(state, "problems")))
    rc = api_call(ctl, "POST", "/api/v1/backup-scan", body, NULL, err);
  if (rc == 0)
    json_decref(state);
  json_decref(body);
  return rc;
}

/* NULL: err. */
static json_t *wait_for_plan(struct ctl *ctl, struct err *err) {
  char shown[200] = "";
  for (json_t *state;; json_decref(state), backup_pause()) {
    if (backup_get(ctl, PATH, &state, err) < 0)
      return NULL;
    const char *what = json_text(state, "waits_for");
    if (!*what)
      return state;
    if (strncmp(what, shown, sizeof shown - 1) != 0)
      ctl_say(ctl, "Waiting for %s\n", CLEAN(what));
    fflush(stdout);
    snprintf(shown, sizeof shown, "%s", what);
  }
}

/* A directory that cannot be read may have data. */
static bool is_missing_or_empty(const char *path) {
  DIR *directory = opendir(path);
  if (!directory)
    return errno == ENOENT;

  bool empty = true;
  errno = 0;
  for (const struct dirent *entry; empty && (entry = readdir(directory));)
    empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 || strcmp(entry->d_name, "lost+found") == 0;
  empty = empty && !errno;
  closedir(directory);
  return empty;
}

/* A new server takes the lost master's name, so the cluster cannot tell that its host paths are gone. */
static int report_lost_paths(struct ctl *ctl, const char *local_node, struct err *err) {
  AUTO_JSON json_t *plan = wait_for_plan(ctl, err);
  if (!plan)
    return -1;

  json_each(one, json_object_get(plan, "kept_host_paths")) {
    if (strcmp(json_text(one, "node"), local_node) != 0 || !is_missing_or_empty(json_text(one, "path")))
      continue;

    AUTO_JSON json_t *body = json_pack("{s:s}", "volume", json_text(one, "volume"));
    if (api_call(ctl, "POST", PATH "/lost-path", body, NULL, err) < 0)
      return -1;
  }
  return 0;
}

static void volume_row(struct table *t, const json_t *v) {
  const char *action = json_text(v, "action"), *node = json_text(v, "node"), *volume = json_text(v, "volume"), *from = json_text(v, "from");
  const json_t *unlisted = json_object_get(v, "unlisted_nodes");
  table_cell(t, TABLE_PLAIN, volume);
  if (*json_text(v, "newer_backup"))
    table_cellf(t, TABLE_RED, "unavailable until you choose: the copy on %s may be outdated, because another node has since created backup %s", node,
                json_text(v, "newer_backup"));
  else if (*json_text(v, "also_used_on"))
    table_cellf(t, TABLE_RED, "unavailable until you choose: the copy on %s may be outdated, because %s uses another copy", node,
                json_text(v, "also_used_on"));
  else if (*json_text(v, "later_active_on"))
    table_cellf(t, TABLE_RED, "unavailable until you choose: the copy on %s may be outdated, because %s has since had the active copy", node,
                json_text(v, "later_active_on"));
  else if (json_flag(v, "undecided"))
    table_cellf(t, TABLE_RED,
                "unavailable until you choose: an idle copy on %s may have the newest data. Run `orcactl status` afterward for the options", node);
  else if (json_flag(v, "unverified"))
    table_cellf(t, TABLE_YELLOW, "NOT verified: its driver's storage%s%s is used as it is, and may be empty", *node ? " on " : "", node);
  else if (strcmp(action, "keep") == 0 && json_array_size(unlisted))
    table_cellf(t, TABLE_YELLOW, "kept on %s, but %s%s may have a newer copy", node, json_as_text(json_array_get(unlisted, 0)),
                json_array_size(unlisted) > 1 ? " and other nodes" : "");
  else if (strcmp(action, "keep") == 0)
    table_cellf(t, TABLE_GREEN, "kept%s%s", *node ? " on " : "", node);
  else if (strcmp(action, "restore") == 0)
    table_cellf(t, *json_text(v, "incomplete") ? TABLE_YELLOW : TABLE_PLAIN, "restored from %s, taken %.10s %.8s UTC (%s)%s%s",
                json_text(v, "backup"), from, strlen(from) > 11 ? from + 11 : "", WHEN(from), *json_text(v, "incomplete") ? "; " : "",
                json_text(v, "incomplete"));
  else if (strcmp(action, "anew") == 0)
    table_cellf(t, TABLE_YELLOW, "recreated by the restore of %s: loaded from its dump, or empty if it has none", json_text(v, "backup"));
  else if (strcmp(action, "archive") == 0)
    table_cellf(t, TABLE_PLAIN, "restored from the archive %s", json_text(v, "archive"));
  else if (strcmp(action, "replica") == 0)
    table_cellf(t, TABLE_YELLOW, "another member has the database: run `orcactl member replace %s %lld` to copy it", json_text(v, "database"),
                json_int(v, "member"));
  else if (strcmp(action, "wait") == 0)
    table_cellf(t, TABLE_YELLOW, "waiting for its node, %s", node);
  else
    table_cellf(t, TABLE_RED, "no backup: unavailable until its node returns or you run `orcactl volume reset %s`", volume);
}

static void print_state_age(const json_t *plan) {
  const char *saved = json_text(plan, "state_saved");
  if (strlen(saved) > 11)
    view_say(stdout, "The cluster's state is from %.10s %.8s UTC (%s). Repeat any later deploys and secret changes.", saved, saved + 11, WHEN(saved));

  const char *newer = json_text(plan, "newer_state_saved");
  if (strlen(newer) > 11)
    view_say(stdout, "Warning: a cluster backup from %.10s %.8s UTC (%s) is newer than this state. Repeat the changes in between.", newer, newer + 11,
             WHEN(newer));

  view_say(stdout, "After the restore, the infra repository and application repositories deploy any commit that is newer than the state, "
                   "including its release command. Revert any bad commit first.");
}

static void print_images(const json_t *plan) {
  json_each(image, json_object_get(plan, "images")) {
    if (json_flag(image, "available"))
      view_say(stdout, "The image of %s is available.", json_text(image, "service"));
    else
      view_say(stdout, "The image of %s is lost: run %s", json_text(image, "service"), json_text(image, "remedy"));
  }
}

static void print_unsaved_host_paths(const json_t *plan, const char *local_node) {
  json_each(one, json_object_get(plan, "unsaved_host_paths")) {
    const char *path = json_text(one, "path"), *node = json_text(one, "node"), *service = json_text(one, "service");
    bool is_local = local_node && strcmp(node, local_node) == 0;

    if (is_local && access(path, F_OK) < 0 && errno == ENOENT)
      view_say(stdout, "Warning: the host path %s on %s is missing and has no backup. %s cannot start until you mount or create it.", path, node,
               service);
    else
      view_say(stdout, "The host path %s on %s has no backup. Check that it contains the data for %s.", path, node, service);
  }
}

static void print_unlisted_nodes(const json_t *plan) {
  json_each(node, json_object_get(plan, "unlisted_nodes")) {
    view_say(stdout,
             "Warning: node %s has not listed its volumes. If it has newer copies, this plan starts their services on older data. "
             "Check Docker, its volume plugins and orca-agent on that node.",
             json_as_text(node));
  }
}

/* A lost target has one problem per repository. The list is sorted, and these problems start with "TARGET: ". */
static void print_problems(const json_t *problems) {
  for (size_t first = 0, next; first < json_array_size(problems); first = next) {
    const char *text = json_as_text(json_array_get(problems, first));
    const char *colon = strstr(text, ": ");

    next = first + 1;
    while (colon && strncmp(text, json_as_text(json_array_get(problems, next)), (size_t)(colon - text) + 2) == 0)
      next++;

    view_say(stdout, "Backups may be missing from the plan: %s", text);
    if (next - first > 1)
      view_say(stdout, "  and %zu more errors for this target: run `orcactl backup scan` to list them", next - first - 1);
  }
}

static void print_skipped_loads(const json_t *volumes) {
  bool has_choice = false, has_load = false;
  json_each(one, volumes) {
    has_choice |= json_flag(one, "undecided");
    has_load |= strcmp(json_text(one, "action"), "anew") == 0;
  }

  if (has_choice && has_load)
    view_say(stdout, "A service's dump is not loaded if one of its volumes needs your choice. Its recreated volumes then stay empty.");
}

/* Not cut to the terminal's width: nothing of it may be missed. */
static void print_plan(struct ctl *ctl, const json_t *plan, const char *local_node) {
  static const struct table_form form = {volume_row, .heads = {"VOLUME", "PLAN"}};
  struct buf text = BUF_INIT((size_t)16 << 20);
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, plan);
    return;
  }
  print_state_age(plan);
  print_images(plan);
  print_unsaved_host_paths(plan, local_node);
  json_each(one, json_object_get(plan, "kept_host_paths")) {
    view_say(stdout, "The host path %s on %s will not be modified. If its data is missing, run `orcactl backup restore %s` afterward.",
             json_text(one, "path"), json_text(one, "node"), json_text(one, "service"));
  }
  json_each(one, json_object_get(plan, "volumes")) {
    if (*json_text(one, "restore_warning"))
      view_say(stdout, "Warning: %s will be restored from %s, but %s", json_text(one, "volume"), json_text(one, "backup"),
               json_text(one, "restore_warning"));
  }
  json_each(one, json_object_get(plan, "unused_backups")) {
    view_say(stdout, "Skipping a newer backup of %s: %s. To use it afterward, run `orcactl backup restore %s`", json_text(one, "volume"),
             json_text(one, "reason"), json_text(one, "backup"));
  }
  json_each(node, json_object_get(plan, "silent_nodes")) view_say(stdout, "Node %s is not responding.", json_as_text(node));
  print_unlisted_nodes(plan);
  print_problems(json_object_get(plan, "problems"));
  struct table table = table_of(&form, json_object_get(plan, "volumes"), false);
  table_print(&table, 0, ctl->color, &text);
  fputs(table.count ? buf_str(&text) : "There are no volumes.\n", stdout);
  print_skipped_loads(json_object_get(plan, "volumes"));
  fflush(stdout);
  table_free(&table);
  buf_free(&text);
}

/* *ret: the answer with the restores that have begun. */
static int release(struct ctl *ctl, const json_t *plan, const char *local_node, json_t **ret) {
  struct err err;
  json_t *restores = json_object_get(plan, "restores");
  json_t *unlisted = json_object_get(plan, "unlisted_nodes");
  print_plan(ctl, plan, local_node);

  if (json_array_size(unlisted) && !ctl_flag(ctl, "force"))
    return ctl_error(ctl, ERR_CONFLICT,
                     "the cluster remains on hold, because node %.63s may have newer data: repair the node, then run "
                     "`orcactl backup restore --all`. To continue without that data, add --force",
                     json_as_text(json_array_get(unlisted, 0)));

  int rc = ctl_confirm(ctl, "Apply this plan and start the services?");
  if (rc != CTL_OK) {
    fputs("The cluster remains on hold: " CONTINUE ".\n", stderr);
    return rc;
  }

  json_t *body = json_pack("{s:O?}", "restores", restores);
  if (json_array_size(unlisted)) /* earlier releases reject this key */
    json_object_set(body, "ignore_nodes", unlisted);

  rc = api_call(ctl, "POST", PATH, body, ret, &err) < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  json_decref(body);
  return rc;
}

/* Masters of earlier releases have no operations, and only restore volumes. */
static int follow_restores(struct ctl *ctl, const json_t *state) {
  int worst = CTL_OK;
  json_each(id, json_object_get(state, "restores")) {
    int rc = backup_follow(ctl, json_as_text(id), "restore", "restored");
    worst = rc == CTL_OK ? worst : rc;
  }

  if (worst == CTL_OK)
    ctl_say(ctl, "The volumes are restored. Run `orcactl status` to check that the services are ready.\n");
  else
    fputs("Some restores failed. Fix the errors, then retry with `orcactl backup restore PROJECT/NAME`.\n", stderr);
  return worst;
}

/* Services may depend on a blocked one, so only steps that restore data count as progress. */
static bool is_blocked(const json_t *operation) {
  bool blocked = false;
  json_each(step, json_object_get(operation, "steps")) {
    if (json_flag(step, "blocked"))
      blocked = true;
    else if (strcmp(json_text(step, "state"), "running") == 0 && strcmp(json_text(step, "kind"), "service") != 0)
      return false;
  }
  return blocked;
}

/* The wait for starting services is limited, because they may need a blocked one. */
static int64_t blocked_timeout_ms(const json_t *operation) {
  if (!is_blocked(operation))
    return 0;

  bool starting = false;
  json_each(step, json_object_get(operation, "steps")) {
    if (strcmp(json_text(step, "state"), "failed") == 0)
      return BLOCKED_MS;
    starting |= strncmp(json_text(step, "detail"), "starting", strlen("starting")) == 0;
  }
  return starting ? STARTING_MS : BLOCKED_MS;
}

/* Returns whether the operation has steps of this kind. */
static bool print_warnings(const json_t *operation, const char *kind) {
  bool found = false;
  fflush(stdout);

  json_each(step, json_object_get(operation, "steps")) {
    if (strcmp(json_text(step, "kind"), kind) != 0)
      continue;

    view_say(stderr, "warning: %s %s", json_text(step, "subject"), json_text(step, "detail"));
    found = true;
  }
  return found;
}

/* Scripts add the other servers after this command, so waiting for them is not a failure. */
static int report_blocked(struct ctl *ctl, const json_t *operation) {
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, operation);

  int rc = CTL_OK;
  print_warnings(operation, "mismatch");
  print_warnings(operation, "unverified");
  view_say(stderr, "The recovery is NOT finished. These steps remain:");
  json_each(step, json_object_get(operation, "steps")) {
    const char *state = json_text(step, "state");
    if (strcmp(state, "succeeded") != 0)
      view_say(stderr, "  %s %s: %s", json_text(step, "kind"), json_text(step, "subject"), json_text(step, "detail"));
    if (strcmp(state, "failed") == 0)
      rc = CTL_FAILED;
  }

  if (rc != CTL_OK)
    view_say(stderr, "Some steps failed. A service that depends on a waiting service recovers once that dependency starts.");
  view_say(stderr, "The recovery continues in the cluster. Add the missing servers, then run `orcactl operations follow %s`",
           json_text(operation, "id"));
  return rc;
}

static int report_success(struct ctl *ctl, const char *id) {
  AUTO_JSON json_t *operation = NULL;
  struct err err;
  if (operation_get(ctl, id, &operation, &err) < 0)
    return ctl_fail(ctl, &err);

  bool has_stopped = print_warnings(operation, "rollback");
  bool has_mismatch = print_warnings(operation, "mismatch");
  bool has_unverified = print_warnings(operation, "unverified");
  ctl_say(ctl, "The cluster is running, and all %s are ready%s.%s\n", has_stopped ? "other services" : "services",
          has_mismatch ? ", but some data may not match the deployed code: see the warnings" : "",
          has_unverified ? " Some volumes were NOT verified and may be empty: see the warnings." : "");
  return CTL_OK;
}

static int follow(struct ctl *ctl, const json_t *state) {
  const char *id = json_text(state, "operation");
  if (!*id)
    return follow_restores(ctl, state);

  AUTO_JSON json_t *blocked = NULL;
  int rc = operation_follow_until(ctl, id, blocked_timeout_ms, &blocked);
  if (blocked)
    return report_blocked(ctl, blocked);

  if (rc == CTL_OK)
    return report_success(ctl, id);

  AUTO_JSON json_t *operation = NULL;
  struct err err;
  if (operation_get(ctl, id, &operation, &err) == 0) { /* otherwise the connection error was already reported */
    print_warnings(operation, "mismatch");
    print_warnings(operation, "unverified");
  }

  view_say(stderr, "Some steps did not finish. Fix the errors, then run `orcactl operations retry %s`.", id);
  return rc;
}

int recovery_check_not_failed(struct ctl *ctl, struct err *err) {
  AUTO_JSON json_t *state = NULL;
  if (backup_get(ctl, PATH, &state, err) < 0)
    return -1;

  const char *id = json_text(state, "operation");
  if (!*id)
    return 0;

  AUTO_JSON json_t *operation = NULL;
  if (operation_get(ctl, id, &operation, err) < 0)
    return -1;
  if (strcmp(json_text(operation, "state"), "failed") != 0)
    return 0;

  return err_set(err, ERR_CONFLICT,
                 "nothing was restored: a failed recovery is still open. Run `orcactl operations retry %s` or `orcactl operations cancel %s`. After "
                 "that, --all replaces the volumes of every service",
                 id, id);
}

int recovery_continue(struct ctl *ctl, const char *local_node) {
  struct err err;
  ctl_set_interrupt_note("run `orcactl status` to see how to continue the recovery");
  if (scan_again(ctl, &err) < 0)
    return ctl_fail(ctl, &err);
  if (local_node && report_lost_paths(ctl, local_node, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *plan = wait_for_plan(ctl, &err);
  if (!plan)
    return ctl_fail(ctl, &err);

  if (json_flag(plan, "held")) {
    AUTO_JSON json_t *begun = NULL;
    int rc = release(ctl, plan, local_node, &begun);
    return rc == CTL_OK ? follow(ctl, begun) : rc;
  }

  const char *id = json_text(plan, "operation");
  ctl_say(ctl, "Resuming the recovery. Only missing data will be restored.\n");
  if (*id && operation_request(ctl, id, "/retry", &err) < 0)
    return ctl_fail(ctl, &err);
  return follow(ctl, plan);
}
