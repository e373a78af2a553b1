/* backup restore. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/data/backup_follow.h"
#include "orcactl/commands/data/operation_follow.h"
#include "orcactl/commands/data/recovery.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define BUSY_SECONDS 3600 /* for which a backup of the same volumes is waited for */

static int volume_exists(struct ctl *ctl, const char *project, const char *name, bool *ret, struct err *err) {
  struct buf path = BUF_INIT(1024);
  json_t *reply = NULL;
  buf_add_str(&path, "/api/v1/volumes?size=false");
  int rc = api_add_query(&path, "project", project) < 0 ? err_set(err, ERR_INVALID, "the project name is too long")
                                                        : api_call(ctl, "GET", buf_str(&path), NULL, &reply, err);
  *ret = false;
  json_each(volume, json_object_get(reply, "volumes")) *ret |= strcmp(json_text(volume, "name"), name) == 0;
  json_decref(reply);
  buf_free(&path);
  return rc;
}

/* *ret_asked: the user has agreed that content is replaced. */
static int confirm(struct ctl *ctl, const json_t *b, bool *ret_asked) {
  const char *to = ctl_value(ctl, "to"), *project = json_text(b, "project"), *gap = json_text(b, "incomplete"), *slot = json_text(b, "slot");
  char what[300], question[900];
  struct err err;
  *ret_asked = !json_flag(b, "by_command"); /* the server refuses these, and says what to do */
  if (to && *ret_asked && volume_exists(ctl, project, to, ret_asked, &err) < 0)
    return ctl_fail(ctl, &err);
  if (to)
    snprintf(what, sizeof what, "volume %.63s/%.64s", project, to);
  else
    snprintf(what, sizeof what, "the volumes of %.63s/%.63s%s%.63s", project, json_text(b, "service"),
             json_int(b, "member") ? ", member "
             : *slot               ? " on "
                                   : "",
             slot);
  snprintf(question, sizeof question, "Replace the contents of %s with backup %.160s from %s%s%.200s? The affected services will be stopped briefly.",
           what, json_text(b, "id"), WHEN(json_text(b, "ended")), *gap ? ", even though " : "", gap);
  return *ret_asked ? ctl_confirm(ctl, question) : CTL_OK;
}

static int request(struct ctl *ctl, const char *id, const json_t *body, struct err *err) {
  char path[512];
  if (backup_path(id, "/restore", path, err) < 0)
    return -1;
  for (int waited = 0; api_call(ctl, "POST", path, body, NULL, err) < 0; waited++, sleep(1)) {
    if (err->code != ERR_BUSY || waited == BUSY_SECONDS)
      return -1;
    if (!waited)
      view_say(stderr, "%s: waiting: %s", id, err->msg);
  }
  return 0;
}

static void warn(const json_t *b) {
  if (*json_text(b, "restore_warning"))
    view_say(stderr, "Warning: %s: %s", json_text(b, "id"), json_text(b, "restore_warning"));
}

static int restore_confirmed(struct ctl *ctl, const json_t *b, bool stop) {
  static const char *const options[] = {"to", "volume", "node"};
  struct err err;
  int rc = CTL_OK;
  json_t *body = json_pack("{s:b}", "stop", stop);
  for (size_t i = 0; i < sizeof options / sizeof *options; i++)
    if (ctl_value(ctl, options[i]) && json_object_set_new(body, options[i], json_string(ctl_value(ctl, options[i]))) < 0)
      rc = ctl_usage(ctl, "--%s is not UTF-8", options[i]);
  if (rc == CTL_OK)
    rc = request(ctl, json_text(b, "id"), body, &err) < 0 ? ctl_fail(ctl, &err) : backup_follow(ctl, json_text(b, "id"), "restore", "restored");
  json_decref(body);
  return rc;
}

static int restore(struct ctl *ctl, const json_t *b) {
  bool asked;
  warn(b);

  int rc = confirm(ctl, b, &asked);
  return rc == CTL_OK ? restore_confirmed(ctl, b, asked) : rc;
}

static int restore_by_id(struct ctl *ctl) {
  char path[512];
  struct err err;
  json_t *b;
  if (backup_path(ctl->argv[0], "", path, &err) < 0)
    return ctl_usage(ctl, "invalid backup ID");
  if (api_call(ctl, "GET", path, NULL, &b, &err) < 0)
    return ctl_fail(ctl, &err);
  int rc = restore(ctl, b);
  json_decref(b);
  return rc;
}

static bool is_among(const json_t *b, const json_t *services) {
  json_each(one, services) {
    if (strcmp(json_text(one, "project"), json_text(b, "project")) == 0 && strcmp(json_text(one, "service"), json_text(b, "service")) == 0 &&
        strcmp(json_text(one, "slot"), json_text(b, "slot")) == 0)
      return true;
  }
  return false;
}

/* Of a per-node service there is one for each node, and --node chooses among them. */
static json_t *newest_of(const struct ctl *ctl, const json_t *backups, const json_t *only) {
  const char *node = ctl_value(ctl, "to") ? NULL : ctl_value(ctl, "node");
  json_t *list = json_array();
  json_each(b, backups) {
    const char *slot = json_text(b, "slot");
    if (json_flag(b, "newest") && json_flag(b, "by_command") && !ctl->argc && !only)
      view_say(stderr, "Skipping %s/%s: the service manages its own restores", json_text(b, "project"), json_text(b, "service"));
    else if (json_flag(b, "newest") && strcmp(json_text(b, "project"), "_") != 0 &&
             !(node && *slot && !json_int(b, "member") && strcmp(slot, node) != 0) && (!only || is_among(b, only)))
      json_array_append(list, b);
  }
  return list;
}

/* ---- several backups ---- */

/* The step of a restore that was refused has no result in the backup's record. */
static void print_restore(void *arg, const json_t *step) {
  struct ctl *ctl = arg;
  const char *id = json_text(step, "subject");
  if (operation_has_state(step, "cancelled"))
    return;

  char path[512];
  struct err err;
  AUTO_JSON json_t *b = NULL;
  bool is_known = backup_path(id, "", path, &err) == 0 && backup_get(ctl, path, &b, &err) == 0;
  const char *error = json_text(json_object_get(b, "restore"), "error");
  if (is_known && (operation_has_state(step, "succeeded") || (*error && strcmp(error, json_text(step, "detail")) == 0)))
    backup_follow(ctl, id, "restore", "restored");
  else
    view_say(stderr, "%s: %s", id, json_text(step, "detail"));
}

static void print_progress(void *arg, const json_t *step) {
  const struct ctl *ctl = arg;
  if (ctl->output != CTL_JSON)
    view_say(stderr, "%s: %s", json_text(step, "subject"), json_text(step, "detail"));
}

static int follow_restores(struct ctl *ctl, const json_t *started) {
  const struct operation_watch watch = {.step_changed = print_progress, .step_ended = print_restore, .arg = ctl};
  AUTO_JSON json_t *operation = NULL;
  struct err err;
  if (operation_wait(ctl, json_text(started, "id"), &watch, &operation, &err) < 0)
    return ctl_fail(ctl, &err);
  return operation_has_state(operation, "succeeded") ? CTL_OK : operation_report_failure(ctl, operation);
}

/* Services are compared instead of backups, because a restored service may have a newer backup by now. */
static bool restores_services_of(const json_t *operation, const json_t *backups) {
  json_each(b, backups) {
    AUTO_FREE char *prefix = xasprintf("%s.%s.", json_text(b, "project"), json_text(b, "service"));
    bool found = false;
    json_each(step, json_object_get(operation, "steps")) found |= strncmp(json_text(step, "subject"), prefix, strlen(prefix)) == 0;
    if (!found)
      return false;
  }
  return true;
}

static int restore_one_by_one(struct ctl *ctl, const json_t *backups, bool is_confirmed) {
  if (json_array_size(backups) > 1)
    ctl_set_interrupt_note("a restore in progress continues, but the remaining backups are not restored: run this command again");

  int worst = CTL_OK;
  json_each(b, backups) {
    int rc = is_confirmed ? restore_confirmed(ctl, b, true) : restore(ctl, b);
    worst = rc == CTL_OK ? worst : rc;
  }
  return worst;
}

static int start_restores(struct ctl *ctl, const json_t *backups) {
  static const char path[] = "/api/v1/backup-restore";
  AUTO_JSON json_t *ids = allocated(json_array());
  json_each(b, backups) json_array_append(ids, json_object_get(b, "id"));

  struct err err;
  AUTO_JSON json_t *body = allocated(json_pack("{s:O}", "backups", ids));
  AUTO_JSON json_t *started = NULL;
  int rc = ctl->argc ? api_call(ctl, "POST", path, body, &started, &err) : operation_start(ctl, path, body, &started, &err);
  if (rc == 0)
    return follow_restores(ctl, started);

  /* One service can also be restored where no operation can start: on an earlier release, or during another restore in its project. */
  if (!ctl->argc || (err.code != ERR_CONFLICT && err.code != ERR_NOT_FOUND))
    return ctl_fail(ctl, &err);

  view_say(stderr, "note: restoring the backups one by one; keep this command running");
  return restore_one_by_one(ctl, backups, true);
}

/* The operation restores only whole volume backups, in place. */
static bool fits_operation(const struct ctl *ctl, const json_t *backups) {
  json_each(b, backups) {
    if (json_flag(b, "by_command"))
      return false;
  }
  return json_array_size(backups) > 1 && !ctl_value(ctl, "volume") && !ctl_value(ctl, "node");
}

static int restore_together(struct ctl *ctl, const json_t *backups) {
  struct err err;
  AUTO_JSON json_t *operations = NULL;
  if (!ctl->argc && operations_of_kind(ctl, "restore-backups", &operations, &err) < 0)
    return ctl_fail(ctl, &err);

  json_each(operation, operations) {
    if (operation_has_state(operation, "running") && restores_services_of(operation, backups)) {
      operation_say_attached(operation);
      return follow_restores(ctl, operation);
    }
  }

  int declined = CTL_OK;
  AUTO_JSON json_t *confirmed = allocated(json_array());
  json_each(b, backups) {
    bool asked;
    warn(b);
    int code = confirm(ctl, b, &asked);
    if (code == CTL_OK)
      json_array_append(confirmed, b);
    else
      declined = code;
  }
  if (!json_array_size(confirmed))
    return declined;

  int code = start_restores(ctl, confirmed);
  return code == CTL_OK ? declined : code;
}

/* Of the service that the argument names, or of all. only: of these services; NULL: of any. */
static int restore_newest(struct ctl *ctl, const json_t *only) {
  struct buf path = BUF_INIT(1024);
  struct err err;
  const char *name;
  json_t *reply = NULL;
  bool listed = backup_list_path(ctl, true, &path, &name, &err) == 0 && api_call(ctl, "GET", buf_str(&path), NULL, &reply, &err) == 0;
  json_t *newest = newest_of(ctl, json_object_get(reply, "backups"), only);
  int worst = listed ? CTL_OK : ctl_fail(ctl, &err);
  if (listed && !json_array_size(newest) && ctl->argc)
    worst = ctl_error(
        ctl, ERR_CONFLICT,
        "%.130s has no complete backup: run `orcactl backup list` to see incomplete ones, or `orcactl backup scan %.130s` to search the targets",
        ctl->argv[0], ctl->argv[0]);
  else if (listed && !json_array_size(newest))
    ctl_say(ctl, "No volume backups found.\n");
  else if (json_array_size(newest) > 1 && json_int(json_array_get(newest, json_array_size(newest) - 1), "member") &&
           (ctl_value(ctl, "to") || ctl_value(ctl, "node")))
    worst = ctl_usage(ctl, "each member is backed up separately: specify a backup ID");
  else if (json_array_size(newest) > 1 && ctl_value(ctl, "to"))
    worst = ctl_usage(ctl, "each node is backed up separately: specify a backup ID with --to");
  else if (listed && (!ctl->argc || fits_operation(ctl, newest)))
    worst = restore_together(ctl, newest);
  else if (listed)
    worst = restore_one_by_one(ctl, newest, false);
  json_decref(newest);
  json_decref(reply);
  buf_free(&path);
  return worst;
}

/* A target that could not be read at first may have newer backups. One that still can't be read is named, and the others may do. */
static int restore_failed(struct ctl *ctl, const json_t *failed) {
  struct err err;
  json_t *body = json_object();
  ctl_say(ctl, "Restoring only the volumes that are still missing.\n");
  int rc = api_call(ctl, "POST", "/api/v1/backup-scan", body, NULL, &err) < 0 ? ctl_fail(ctl, &err) : backup_follow_scan(ctl);
  json_decref(body);
  return rc == CTL_OK || rc == CTL_FAILED ? restore_newest(ctl, failed) : rc;
}

int cmd_backup_restore(struct ctl *ctl) {
  struct err err;
  json_t *failed;
  bool recovering;
  if (ctl_flag(ctl, "all") != !ctl->argc)
    return ctl_usage(ctl, "specify a backup ID, a service or --all");
  if (ctl->argc && ctl_flag(ctl, "force"))
    return ctl_usage(ctl, "--force requires --all");
  if (ctl->argc)
    return strchr(ctl->argv[0], '/') ? restore_newest(ctl, NULL) : restore_by_id(ctl);
  if (ctl_value(ctl, "to") || ctl_value(ctl, "volume") || ctl_value(ctl, "node"))
    return ctl_usage(ctl, "--to, --volume and --node cannot be combined with --all");
  if (recovery_read(ctl, &recovering, &failed, &err) < 0)
    return ctl_fail(ctl, &err);

  /* Without a recovery, --all replaces the volumes of every service. */
  if (!recovering && ctl_flag(ctl, "force")) {
    json_decref(failed);
    return ctl_usage(ctl, "--force applies only to a recovery plan, and the cluster is not on hold");
  }

  /* With no failed restore to repeat, a retry could report success without restoring anything. */
  if (recovering && !failed && recovery_check_not_failed(ctl, &err) < 0)
    return ctl_fail(ctl, &err);

  int rc = recovering ? recovery_continue(ctl, NULL) : failed ? restore_failed(ctl, failed) : restore_newest(ctl, NULL);
  json_decref(failed);
  return rc;
}
