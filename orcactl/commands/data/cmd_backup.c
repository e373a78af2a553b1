/* backup create, list, verify, scan, init, key. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/data/backup_follow.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define RUNNING_BACKUP_MINUTES 30 /* a longer wait would hide a stalled backup from a cron job */

/* ---- list ---- */

static void backups_row(struct table *t, const json_t *b) {
  const json_t *proof = json_object_get(b, "verify");
  char name[210], proven[60] = "no";
  const char *state = json_text(b, "state");
  bool failed = strcmp(state, "failed") == 0, proof_failed = *json_text(proof, "error") != 0;
  struct buf targets = BUF_INIT(8192);
  snprintf(name, sizeof name, "%s/%s%s%s", json_text(b, "project"), json_text(b, "service"), *json_text(b, "slot") ? "@" : "", json_text(b, "slot"));
  if (*json_text(proof, "ended"))
    view_when(json_text(proof, "ended"), proven);
  if (strcmp(json_text(proof, "depth"), "files") == 0)
    snprintf(proven + strlen(proven), sizeof proven - strlen(proven), " (files only)");
  else if (*json_text(proof, "note"))
    snprintf(proven + strlen(proven), sizeof proven - strlen(proven), " (partial)");
  json_each(target, json_object_get(b, "targets")) if (*json_text(target, "snapshot"))
      buf_printf(&targets, "%s%s", targets.len ? "," : "", json_text(target, "target"));
  table_cell(t, TABLE_PLAIN, json_text(b, "id"));
  table_cell(t, TABLE_PLAIN, name);
  table_cell(t, failed ? TABLE_RED : strcmp(state, "complete") == 0 ? TABLE_GREEN : TABLE_YELLOW, state);
  table_cell(t, TABLE_PLAIN, AGE(json_text(b, "requested")));
  table_cell(t, TABLE_PLAIN, BYTES(json_int(b, "size")));
  table_cell(t, TABLE_PLAIN, BYTES(json_int(b, "added")));
  table_cell(t, proof_failed ? TABLE_RED : TABLE_PLAIN, proof_failed ? "failed" : proven);
  if (json_flag(b, "by_command"))
    buf_printf(&targets, "self-managed%s%s", *json_text(b, "name") ? ": " : "", json_text(b, "name"));
  table_cell(t, TABLE_PLAIN, buf_str(&targets));
  table_cell(t, TABLE_PLAIN, failed ? json_text(b, "error") : proof_failed ? json_text(proof, "error") : json_text(b, "incomplete"));
  buf_free(&targets);
}

const struct table_form backups_table = {
    backups_row, {"ID", "SERVICE", "STATE", "AGE", ">SIZE", ">ADDED", "VERIFIED", "TARGETS", "ERROR"}, .minor = "ADDED,TARGETS", .remark = "ERROR"};

int cmd_backup_list(struct ctl *ctl) {
  static const char none[] = "No backups. Run `orcactl backup create NAME`, or set a schedule under [backup] in cluster.toml.\n";
  struct buf path = BUF_INIT(1024);
  struct err err;
  const char *name;
  int rc =
      backup_list_path(ctl, true, &path, &name, &err) < 0 ? ctl_fail(ctl, &err) : view_list(ctl, buf_str(&path), "backups", &backups_table, none);
  buf_free(&path);
  return rc;
}

/* ---- create, verify ---- */

static json_t *new_backup_body(const struct ctl *ctl, const char *name) {
  json_t *exclude = json_array();
  for (size_t i = 0; ctl_value_at(ctl, "exclude", i); i++)
    if (json_array_append_new(exclude, json_string(ctl_value_at(ctl, "exclude", i))) < 0)
      json_array_append_new(exclude, json_null()); /* not UTF-8: the server refuses it */
  json_t *body = json_pack("{s:s, s:O*}", "service", name, "exclude", json_array_size(exclude) ? exclude : NULL);
  json_decref(exclude);
  return body;
}

static int wait_for_running_backups(struct ctl *ctl, time_t deadline, struct err *err) {
  AUTO_BUF struct buf path = BUF_INIT(1024);
  const char *name;
  if (backup_list_path(ctl, true, &path, &name, err) < 0)
    return -1;

  for (bool running = true; running; backup_pause()) {
    if (time(NULL) >= deadline)
      return err_set(err, ERR_CONFLICT, "another backup is still in progress after %d minutes: check it with `orcactl backup list`, then retry",
                     RUNNING_BACKUP_MINUTES);

    AUTO_JSON json_t *reply = NULL;
    if (backup_get(ctl, buf_str(&path), &reply, err) < 0)
      return -1;

    running = false;
    json_each(backup, json_object_get(reply, "backups")) running |= !*json_text(backup, "ended");
  }
  return 0;
}

/* A running backup, such as an automatic one, lacks the latest writes, so it cannot replace the requested one. */
static int request_backup(struct ctl *ctl, const char *path, json_t *body, json_t **ret, struct err *err) {
  time_t deadline = time(NULL) + (time_t)RUNNING_BACKUP_MINUTES * 60;
  while (api_call(ctl, "POST", path, body, ret, err) < 0) {
    if (err->code != ERR_CONFLICT || !strstr(err->msg, "is already in progress"))
      return -1;

    view_say(stderr, "note: %s; the new backup starts after it", err->msg);
    if (wait_for_running_backups(ctl, deadline, err) < 0)
      return -1;
  }
  return 0;
}

int cmd_backup_create(struct ctl *ctl) {
  struct buf path = BUF_INIT(1024);
  struct err err;
  const char *name;
  int rc = backup_list_path(ctl, false, &path, &name, &err);
  json_t *body = new_backup_body(ctl, name), *b = NULL;
  if (rc == 0)
    rc = request_backup(ctl, buf_str(&path), body, &b, &err);
  json_decref(body);
  buf_free(&path);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  int worst = backup_follow(ctl, json_text(b, "id"), NULL, "complete");
  json_each(id, json_object_get(b, "others")) {
    rc = backup_follow(ctl, json_as_text(id), NULL, "complete");
    worst = rc == CTL_OK ? worst : rc;
  }
  json_decref(b);
  return worst;
}

static int verify(struct ctl *ctl, const char *id) {
  char path[512];
  struct err err;
  if (backup_path(id, "/verify", path, &err) < 0 || api_call(ctl, "POST", path, NULL, NULL, &err) < 0)
    return ctl_fail(ctl, &err);
  return backup_follow(ctl, id, "verify", "verified; the restored files match the backup");
}

/* A per-node or stateful service has a latest backup for each node or member. */
static int verify_latest(struct ctl *ctl) {
  AUTO_BUF struct buf path = BUF_INIT(1024);
  AUTO_JSON json_t *reply = NULL;
  const char *name;
  struct err err;
  if (backup_list_path(ctl, true, &path, &name, &err) < 0 || api_call(ctl, "GET", buf_str(&path), NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);

  bool found = false;
  int worst = CTL_OK;
  json_each(backup, json_object_get(reply, "backups")) {
    if (!json_flag(backup, "newest"))
      continue;

    int code = verify(ctl, json_text(backup, "id"));
    worst = code == CTL_OK ? worst : code;
    found = true;
  }
  return found ? worst : ctl_error(ctl, ERR_CONFLICT, "%s has no complete backup: run `orcactl backup create %s`", ctl->argv[0], ctl->argv[0]);
}

int cmd_backup_verify(struct ctl *ctl) {
  return strchr(ctl->argv[0], '/') ? verify_latest(ctl) : verify(ctl, ctl->argv[0]);
}

/* ---- targets ---- */

/* Takes the body. ret may be NULL. */
static int post(struct ctl *ctl, const char *path, json_t *body, json_t **ret) {
  struct err err;
  int rc = !body ? ctl_usage(ctl, "an argument is not UTF-8") : api_call(ctl, "POST", path, body, ret, &err) < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  json_decref(body);
  return rc;
}

int cmd_backup_scan(struct ctl *ctl) {
  const char *name = ctl->argc ? ctl->argv[0] : NULL, *slash = name ? strchr(name, '/') : NULL;
  if (name && !slash)
    return ctl_usage(ctl, "specify the service as PROJECT/NAME");
  int rc = post(ctl, "/api/v1/backup-scan",
                slash ? json_pack("{s:s%, s:s}", "project", name, (size_t)(slash - name), "service", slash + 1) : json_object(), NULL);
  if (rc == CTL_OK)
    rc = backup_follow_scan(ctl);
  if (rc == CTL_OK)
    ctl_say(ctl, "Scan complete. Run `orcactl backup list` to see the backups.\n");
  return rc;
}

/* A problem may concern another target, so it does not fail `backup init`. */
static int wait_for_remaining_backups(struct ctl *ctl) {
  struct err err;
  ctl_say(ctl, "Scanning the targets. Backups are listed as missing until the scan finds them.\n");
  fflush(stdout);

  AUTO_JSON json_t *scan = backup_wait_for_scan(ctl, &err);
  if (!scan)
    return ctl_fail(ctl, &err);

  json_each(problem, json_object_get(scan, "problems")) view_say(stderr, "Warning: %s", json_as_text(problem));
  return CTL_OK;
}

int cmd_backup_init(struct ctl *ctl) {
  const char *node = ctl_value(ctl, "node");
  char question[900];
  json_t *reply = NULL;
  snprintf(question, sizeof question, "Initialize %.600s%s%.63s for new backups? Backups that it no longer contains will be marked as missing.",
           ctl->argv[0], node ? " on " : "", node ? node : "");
  int rc = ctl_confirm(ctl, question);
  if (rc == CTL_OK)
    rc = post(ctl, "/api/v1/backup-init", json_pack("{s:s, s:s*}", "target", ctl->argv[0], "node", node), &reply);
  if (rc == CTL_OK)
    rc = wait_for_remaining_backups(ctl);
  if (rc == CTL_OK && ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else if (rc == CTL_OK)
    view_say(stdout, "Initialized %s. Run `orcactl backup list` to see its remaining backups.", json_text(reply, "target"));
  json_decref(reply);
  return rc;
}

/* ---- the key of the cluster's own backups ---- */

int cmd_backup_key(struct ctl *ctl) {
  struct err err;
  json_t *reply;
  if (api_call(ctl, "POST", "/api/v1/backups/key", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, reply);
    json_decref(reply);
    return CTL_OK;
  }
  printf("%s\n\n", json_text(reply, "key"));
  printf("This recovery key decrypts the cluster's backups. It will not be shown again, so store it outside the cluster.\n"
         "To recover, run this command on an empty server: orcactl restore-cluster TARGET\n");
  fflush(stdout); /* the key must be the first line, and survive a kill during the backup */

  char id[200];
  snprintf(id, sizeof id, "%s", json_text(reply, "backup"));
  json_decref(reply);
  return backup_follow(ctl, id, NULL, "backed up the cluster's state and keys");
}
