/* backup create, list, restore, verify, key. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/commands/restore_volumes.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define POLL_NS 300000000

/* ---- list ---- */

static void backups_row(struct table *t, const json_t *b) {
  const json_t *proof = json_object_get(b, "verify");
  char name[140], proven[40] = "no";
  const char *state = json_text(b, "state");
  bool failed = strcmp(state, "failed") == 0, proof_failed = *json_text(proof, "error") != 0;
  struct buf targets = BUF_INIT(8192);
  snprintf(name, sizeof name, "%s/%s", json_text(b, "project"), json_text(b, "service"));
  if (*json_text(proof, "ended"))
    view_when(json_text(proof, "ended"), proven);
  json_each(target, json_object_get(b, "targets")) if (*json_text(target, "snapshot"))
      buf_printf(&targets, "%s%s", targets.len ? "," : "", json_text(target, "target"));
  table_cell(t, TABLE_PLAIN, json_text(b, "id"));
  table_cell(t, TABLE_PLAIN, name);
  table_cell(t, failed ? TABLE_RED : strcmp(state, "complete") == 0 ? TABLE_GREEN : TABLE_YELLOW, state);
  table_cell(t, TABLE_PLAIN, AGE(json_text(b, "requested")));
  table_cell(t, TABLE_PLAIN, BYTES(json_int(b, "size")));
  table_cell(t, TABLE_PLAIN, BYTES(json_int(b, "added")));
  table_cell(t, proof_failed ? TABLE_RED : TABLE_PLAIN, proof_failed ? "failed" : proven);
  table_cell(t, TABLE_PLAIN, buf_str(&targets));
  table_cell(t, TABLE_PLAIN, failed ? json_text(b, "error") : json_text(proof, "error"));
  buf_free(&targets);
}

const struct table_form backups_table = {
    backups_row, {"ID", "SERVICE", "STATE", "AGE", ">SIZE", ">ADDED", "PROVEN", "TARGETS", "ERROR"}, .minor = "ADDED,TARGETS", .remark = "ERROR"};

/* "/api/v1/backups" with the project of PROJECT/NAME or --project, and for a list the service. *ret_name: the part after the slash, or NULL. */
static int backups_path(const struct ctl *ctl, bool with_service, struct buf *path, const char **ret_name, struct err *err) {
  const char *name = ctl->argc ? ctl->argv[0] : NULL, *slash = name ? strchr(name, '/') : NULL;
  char project[64];
  snprintf(project, sizeof project, "%.*s", slash ? (int)(slash - name) : 0, slash ? name : "");
  *ret_name = slash ? slash + 1 : name;
  buf_add_str(path, "/api/v1/backups");
  if (api_add_query(path, "project", slash ? project : ctl_value(ctl, "project")) < 0 ||
      (with_service && api_add_query(path, "service", *ret_name) < 0) || buf_failed(path))
    return err_set(err, ERR_INVALID, "the name is too long");
  uint8_t *first = memchr(path->data, '&', path->len);
  if (first)
    *first = '?';
  return 0;
}

int cmd_backup_list(struct ctl *ctl) {
  static const char none[] = "No backups. `orcactl backup create NAME` makes one; [backup] in cluster.toml makes them regularly.\n";
  struct buf path = BUF_INIT(1024);
  struct err err;
  const char *name;
  int rc = backups_path(ctl, true, &path, &name, &err) < 0 ? ctl_fail(ctl, &err) : view_list(ctl, buf_str(&path), "backups", &backups_table, none);
  buf_free(&path);
  return rc;
}

/* ---- waiting ---- */

static void pause_shortly(void) {
  nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
}

static void show_progress(const struct ctl *ctl, const json_t *b, char last[400]) {
  const json_t *progress = json_object_get(b, "progress");
  char line[400];
  snprintf(line, sizeof line, "%.300s", CLEAN(*json_text(progress, "step") ? json_text(progress, "step") : "waiting for the node"));
  if (json_int(progress, "percent"))
    snprintf(line + strlen(line), sizeof line - strlen(line), ", %lld %%", json_int(progress, "percent"));
  if (ctl->live && strcmp(line, last) != 0) {
    printf("\r\033[K%.*s", ctl->width > 1 ? (int)ctl->width - 1 : 79, line);
    fflush(stdout);
    snprintf(last, 400, "%s", line);
  }
}

/* Waits until the backup, or its use `key` ("restore", "verify"), has ended. NULL: err. The caller decrefs the last answer. */
static json_t *wait_for_end(struct ctl *ctl, const char *id, const char *key, struct err *err) {
  char path[300], name[200], last[400] = "";
  json_t *b;
  if (http_escape(id, name, sizeof name) < 0) {
    err_set(err, ERR_INVALID, "not a backup's ID: %.60s", id);
    return NULL;
  }
  snprintf(path, sizeof path, "/api/v1/backups/%s", name);
  ctl_set_interrupt_note("it continues in the cluster: see `orcactl backup list`");
  for (;; pause_shortly()) {
    if (api_call(ctl, "GET", path, NULL, &b, err) < 0) {
      if (ctl->unreachable || err->code == ERR_UNAVAILABLE)
        continue; /* a restart of the master: the work is begun again */
      return NULL;
    }
    if (*json_text(key ? json_object_get(b, key) : b, "ended"))
      break;
    show_progress(ctl, b, last);
    json_decref(b);
  }
  if (ctl->live)
    fputs("\r\033[K", stdout);
  return b;
}

/* Prints how it ended. Takes b. */
static int print_end(struct ctl *ctl, json_t *b, const char *key, const char *said) {
  const json_t *ended = key ? json_object_get(b, key) : b;
  int rc = CTL_OK;
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, b);
  if (*json_text(ended, "error")) {
    rc = ctl_error(ctl, ERR_IO, "%s: %.450s", json_text(b, "id"), json_text(ended, "error"));
  } else if (ctl->output != CTL_JSON) {
    printf("%s: %s (%s)\n", json_text(b, "id"), said, BYTES(json_int(b, "size")));
  }
  json_decref(b);
  return rc;
}

static int follow(struct ctl *ctl, const char *id, const char *key, const char *said) {
  struct err err;
  json_t *b = wait_for_end(ctl, id, key, &err);
  return b ? print_end(ctl, b, key, said) : ctl_fail(ctl, &err);
}

/* ---- create, verify ---- */

int cmd_backup_create(struct ctl *ctl) {
  struct buf path = BUF_INIT(1024);
  struct err err;
  const char *name;
  int rc = backups_path(ctl, false, &path, &name, &err);
  json_t *body = json_pack("{s:s}", "service", name), *b = NULL;
  if (rc == 0)
    rc = api_call(ctl, "POST", buf_str(&path), body, &b, &err);
  json_decref(body);
  buf_free(&path);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  rc = follow(ctl, json_text(b, "id"), NULL, "complete");
  json_decref(b);
  return rc;
}

static int request_use(struct ctl *ctl, const char *id, const char *what, const json_t *body, struct err *err) {
  char path[300], name[200];
  if (http_escape(id, name, sizeof name) < 0)
    return err_set(err, ERR_INVALID, "not a backup's ID: %.60s", id);
  snprintf(path, sizeof path, "/api/v1/backups/%s/%s", name, what);
  return api_call(ctl, "POST", path, body, NULL, err);
}

int cmd_backup_verify(struct ctl *ctl) {
  struct err err;
  if (request_use(ctl, ctl->argv[0], "verify", NULL, &err) < 0)
    return ctl_fail(ctl, &err);
  return follow(ctl, ctl->argv[0], "verify", "every byte was read, and the restored files are the same");
}

/* ---- restore ---- */

/* Returns whether the service runs; its path is written to `path`. */
static bool service_runs(struct ctl *ctl, const json_t *b, char name[140], size_t *ret_instances) {
  char path[512];
  struct err err;
  json_t *service;
  snprintf(name, 140, "%s/%s", json_text(b, "project"), json_text(b, "service"));
  *ret_instances = 0;
  if (api_service_path(name, "", "", path, &err) < 0 || api_call(ctl, "GET", path, NULL, &service, &err) < 0)
    return false;
  *ret_instances = json_array_size(json_object_get(service, "instances"));
  bool stopped = json_flag(json_object_get(service, "service"), "stopped");
  json_decref(service);
  return !stopped;
}

static int change_service(struct ctl *ctl, const char *name, const char *verb, struct err *err) {
  char path[512];
  return api_service_path(name, verb, "", path, err) < 0 ? -1 : api_call(ctl, "POST", path, NULL, NULL, err);
}

static int stop_service(struct ctl *ctl, const json_t *b, const char *name, struct err *err) {
  char again[140];
  size_t instances = 1;
  if (change_service(ctl, name, "/stop", err) < 0)
    return -1;
  for (; instances; pause_shortly())
    service_runs(ctl, b, again, &instances);
  return 0;
}

static int restore(struct ctl *ctl, const char *id, const json_t *b, const json_t *body) {
  char name[140], question[400];
  size_t instances;
  struct err err;
  bool in_place = !ctl_value(ctl, "to"), runs = service_runs(ctl, b, name, &instances) && in_place;
  if (in_place) {
    snprintf(question, sizeof question, "%s%s%seplace the content of its volumes by that of %s?", runs ? "Stop " : "For ", name, runs ? ", r" : ": r",
             WHEN(json_text(b, "ended")));
    int rc = ctl_confirm(ctl, question);
    if (rc != CTL_OK)
      return rc;
  }
  if ((runs && stop_service(ctl, b, name, &err) < 0) || request_use(ctl, id, "restore", body, &err) < 0) {
    int rc = ctl_fail(ctl, &err);
    if (runs)
      fprintf(stderr, "orcactl: %s is stopped, with its content as it was: `orcactl start %s`\n", name, name);
    return rc;
  }
  int rc = follow(ctl, id, "restore", "restored");
  if (rc != CTL_OK && runs)
    fprintf(stderr, "orcactl: %s stays stopped: `orcactl start %s` starts it\n", name, name);
  if (rc == CTL_OK && runs && change_service(ctl, name, "/start", &err) < 0)
    return ctl_fail(ctl, &err);
  return rc;
}

static int restore_one(struct ctl *ctl) {
  char path[300], name[200];
  struct err err;
  json_t *b;
  if (http_escape(ctl->argv[0], name, sizeof name) < 0)
    return ctl_usage(ctl, "not a backup's ID");
  snprintf(path, sizeof path, "/api/v1/backups/%s", name);
  if (api_call(ctl, "GET", path, NULL, &b, &err) < 0)
    return ctl_fail(ctl, &err);
  json_t *body = json_object();
  if (ctl_value(ctl, "to"))
    json_object_set_new(body, "to", json_string(ctl_value(ctl, "to")));
  if (ctl_value(ctl, "volume"))
    json_object_set_new(body, "volume", json_string(ctl_value(ctl, "volume")));
  int rc = restore(ctl, ctl->argv[0], b, body);
  json_decref(body);
  json_decref(b);
  return rc;
}

int restore_volumes(struct ctl *ctl) {
  struct err err;
  json_t *reply, *b;
  const char *service;
  size_t i;
  int worst = CTL_OK;
  if (api_call(ctl, "GET", "/api/v1/backups", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  json_t *newest = json_object(), *body = json_object();
  json_array_foreach(json_object_get(reply, "backups"), i, b) {
    char name[140];
    snprintf(name, sizeof name, "%s/%s", json_text(b, "project"), json_text(b, "service"));
    if (strcmp(json_text(b, "state"), "complete") == 0 && strcmp(name, "_/cluster") != 0)
      json_object_set(newest, name, b); /* they come oldest first */
  }
  json_object_foreach(newest, service, b) {
    int rc = restore(ctl, json_text(b, "id"), b, body);
    worst = rc == CTL_OK ? worst : rc;
  }
  if (!json_object_size(newest) && ctl->output != CTL_JSON)
    printf("There are no backups of volumes.\n");
  json_decref(reply);
  json_decref(newest);
  json_decref(body);
  return worst;
}

int cmd_backup_restore(struct ctl *ctl) {
  if (ctl_flag(ctl, "all") != !ctl->argc)
    return ctl_usage(ctl, "name one backup, or give --all");
  return ctl->argc ? restore_one(ctl) : restore_volumes(ctl);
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
  printf("This key opens the backups of the cluster's state and keys. It is not shown again: keep it outside of the cluster.\n"
         "On an empty machine: orcactl restore-cluster TARGET\n");
  char id[200];
  snprintf(id, sizeof id, "%s", json_text(reply, "backup"));
  json_decref(reply);
  return follow(ctl, id, NULL, "the state and the keys are saved");
}
