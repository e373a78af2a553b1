/* orcactl volume list | inspect | move | reset | revert | failover | rename | rm. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/http/http.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orcactl/commands/data/checkpoint_warning.h"
#include "orcactl/commands/data/cmd_volume.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"
#include "common/cleanup.h"

#define SERVICES_STARTING "Services that were using the volume are starting. Run `orcactl status --watch` to follow them.\n"
#define PATH_SIZE 700
#define POLL_US 200000
#define POLLS_STOPPING 600   /* two minutes */
#define POLLS_UNANSWERED 300 /* a minute without a master */

/* "/api/v1/volumes/NAME" + tail + "?project=P", from the first argument. false: the usage error has been printed. */
static bool volume_path(struct ctl *ctl, const char *tail, char out[PATH_SIZE]) {
  const char *name = ctl->argv[0], *slash = strchr(name, '/');
  char volume[400], project[200], scope[64];
  snprintf(scope, sizeof scope, "%.*s", slash ? (int)(slash - name) : 0, name);
  const char *of = slash ? scope : ctl_value(ctl, "project");
  if (!of || !*of)
    return !ctl_usage(ctl, "%s: specify the volume as PROJECT/VOLUME", name);
  if (http_escape(slash ? slash + 1 : name, volume, sizeof volume) < 0 || http_escape(of, project, sizeof project) < 0)
    return !ctl_usage(ctl, "%s: the name is too long", name);
  snprintf(out, PATH_SIZE, "/api/v1/volumes/%s%.20s?project=%s", volume, tail, project);
  return true;
}

/* ---- list and inspect ---- */

static const char *size_text(const json_t *of, char out[16]) {
  if (!json_is_integer(json_object_get(of, "size")))
    return "-";

  return text_bytes((uint64_t)json_int(of, "size"), out);
}

static void add_users(const json_t *volume, struct buf *to) {
  static const char *const kinds[] = {"services", "jobs"};
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
    json_each(user, json_object_get(volume, kinds[i])) buf_printf(to, "%s%s", to->len ? ", " : "", json_as_text(user));
}

/* "n2, 3m ago" */
static void standby_cell(struct table *t, const json_t *standby) {
  char when[32];
  enum table_color color = *json_text(standby, "problem") ? TABLE_RED : TABLE_PLAIN;
  if (*json_text(standby, "node"))
    table_cellf(t, color, "%s, %s", json_text(standby, "node"), view_when(json_text(standby, "time"), when));
  else
    table_cell(t, color, json_is_object(standby) ? "none yet" : "");
}

static void row(struct table *t, const json_t *v) {
  char size[16], when[32];
  struct buf users = BUF_INIT(8192);
  const json_t *backup = json_object_get(v, "last_backup");
  const char *state = json_text(v, "state"), *slot = json_text(v, "slot");
  bool old = json_flag(v, "old") || (!*state && !json_flag(v, "in_use")), ready = !*state || strcmp(state, "ready") == 0;
  if (!old)
    add_users(v, &users);
  table_cellf(t, TABLE_PLAIN, "%s/%s%s%s", json_text(v, "project"), json_text(v, "name"), *slot ? "@" : "", slot);
  table_cell(t, TABLE_PLAIN, *json_text(v, "node") ? json_text(v, "node") : "-");
  table_cell(t,
             old                          ? TABLE_DIM
             : strcmp(state, "lost") == 0 ? TABLE_RED
                                          : TABLE_PLAIN,
             old         ? "old"
             : !ready    ? state
             : users.len ? "in use"
                         : "unused");
  table_cell(t, TABLE_PLAIN, buf_str(&users));
  table_cell(t, TABLE_PLAIN, size_text(v, size));
  if (!old && json_is_object(backup))
    table_cellf(t, TABLE_PLAIN, "%s%s", view_when(json_text(backup, "time"), when), json_flag(backup, "by_command") ? ", self-managed" : "");
  else
    table_cell(t, TABLE_PLAIN, old ? "" : "none");
  standby_cell(t, old ? NULL : json_object_get(v, "standby"));
  buf_free(&users);
}

int cmd_volume_list(struct ctl *ctl) {
  static const struct table_form form = {row, .heads = {"VOLUME", "NODE", "COPY", "SERVICES", "SIZE", "BACKUP", "STANDBY"}};
  char path[300] = "/api/v1/volumes?size=true", escaped[200];
  if (ctl_value(ctl, "project") && http_escape(ctl_value(ctl, "project"), escaped, sizeof escaped) == 0)
    snprintf(path, sizeof path, "/api/v1/volumes?size=true&project=%s", escaped);
  return view_list(ctl, path, "volumes", &form, NULL);
}

static void copy_row(struct table *t, const json_t *copy) {
  char size[16], when[32];
  table_cellf(t, TABLE_PLAIN, "%lld", (long long)json_int(copy, "number"));
  table_cell(t, TABLE_PLAIN, json_text(copy, "role"));
  table_cell(t, TABLE_PLAIN, json_text(copy, "node"));
  table_cell(t, TABLE_PLAIN, size_text(copy, size));
  table_cell(t, TABLE_PLAIN, view_when(json_text(copy, "since"), when));
  table_cell(t, TABLE_PLAIN, view_when(json_text(copy, "expires"), when));
  table_cell(t, TABLE_PLAIN, json_text(copy, "origin"));
  table_cell(t, TABLE_DIM, json_text(copy, "docker_name"));
}

static void print_operation(const char *name, const json_t *op) {
  char text[1000], when[32];
  const char *error = json_text(op, "error");
  const char *phase = *json_text(op, "ended") ? "completed" : json_text(op, "phase");
  const char *preposition = strcmp(json_text(op, "kind"), "move") == 0 ? "to" : "on";

  text_format_elided(text, sizeof text, "%s %s %s, requested by %s %s: %s%s", json_text(op, "kind"), preposition, json_text(op, "node"),
                     json_text(op, "by"), view_when(json_text(op, "requested"), when), *error ? "failed: " : phase, error);
  if (json_is_object(op))
    view_line(name, text);
}

static void print_standby(const json_t *standby) {
  char text[400], when[32], size[16];
  if (!json_is_object(standby))
    return;
  snprintf(text, sizeof text, "on %.63s, synced %s (%s sent, service paused for %.1f s)", json_text(standby, "node"),
           view_when(json_text(standby, "time"), when), text_bytes((uint64_t)json_int(standby, "bytes"), size),
           (double)json_int(standby, "pause_ms") / 1000);
  view_line("standby", *json_text(standby, "node") ? text : "none yet");
  view_line("problem", json_text(standby, *json_text(standby, "problem") ? "problem" : "error"));
}

static void print_volume(struct ctl *ctl, const json_t *v) {
  static const struct table_form form = {copy_row, .heads = {"COPY", "ROLE", "NODE", "SIZE", "SINCE", "EXPIRES", "ORIGIN", "DOCKER VOLUME"}};
  const json_t *backup = json_object_get(v, "last_backup");
  char text[400], when[32];
  struct buf users = BUF_INIT(8192);
  add_users(v, &users);
  snprintf(text, sizeof text, "%s/%s%s%s", json_text(v, "project"), json_text(v, "name"), *json_text(v, "slot") ? "@" : "", json_text(v, "slot"));
  view_line("volume", text);
  view_line("id", json_text(v, "id"));
  text_format_elided(text, sizeof text, "%s%s%s", json_text(v, "state"), *json_text(v, "reason") ? ": " : "", json_text(v, "reason"));
  view_line("state", text);
  if (*json_text(v, "seed_note"))
    view_line("sync", json_text(v, "seed_note"));
  if (*json_text(v, "seed_kept"))
    view_line("kept files", json_text(v, "seed_kept"));
  view_line("node", json_text(v, "node"));
  view_line("storage", json_text(v, "storage"));
  view_line("used by", users.len ? buf_str(&users) : "nothing");
  snprintf(text, sizeof text, "%s, %s", json_text(backup, "id"), view_when(json_text(backup, "time"), when));
  view_line("backup", json_is_object(backup) ? text : "none");
  print_standby(json_object_get(v, "standby"));
  print_operation("held by", json_object_get(v, "operation"));
  print_operation("last change", json_object_get(v, "last_operation"));
  putchar('\n');
  view_table(ctl, &form, json_object_get(v, "copies"), "No copies.");
  buf_free(&users);
}

int cmd_volume_inspect(struct ctl *ctl) {
  char path[PATH_SIZE], sized[PATH_SIZE + 16];
  if (!volume_path(ctl, "", path))
    return CTL_USAGE;
  snprintf(sized, sizeof sized, "%s&size=true", path);
  return api_show(ctl, "GET", sized, NULL, print_volume);
}

/* ---- reset, revert, failover, rename, rm ---- */

json_t *volume_await_operation(struct ctl *ctl, const char *path, const char *id, struct err *err) {
  for (unsigned unanswered = 0; unanswered < POLLS_UNANSWERED; usleep(POLL_US)) {
    json_t *volume;
    bool answered = api_call(ctl, "GET", path, NULL, &volume, err) == 0;
    unanswered = answered ? 0 : ctl->unreachable || err->code == ERR_UNAVAILABLE ? unanswered + 1 : POLLS_UNANSWERED;
    if (!answered)
      continue;
    const json_t *last = json_object_get(volume, "last_operation");
    bool ended = strcmp(json_text(last, "id"), id) == 0, runs = strcmp(json_text(json_object_get(volume, "operation"), "id"), id) == 0;
    if (ended && !*json_text(last, "error"))
      return volume;
    if (!runs)
      unanswered = POLLS_UNANSWERED;
    err_set(err, ERR_INTERNAL, "%s",
            ended ? json_text(last, "error") : "another operation has changed the volume: run `orcactl volume inspect` to see its state");
    json_decref(volume);
  }
  return NULL;
}

static void add_names(struct buf *to, const char *before, const json_t *names, const char *after) {
  if (!json_array_size(names))
    return;
  buf_add_str(to, before);
  view_join(names, to);
  buf_add_str(to, after);
}

/* Takes the body. */
static int switch_copy(struct ctl *ctl, const char *verb, json_t *body, const char *result) {
  char path[PATH_SIZE], change[PATH_SIZE];
  struct err err;
  AUTO_JSON json_t *begun = NULL;
  json_t *volume = NULL;
  bool named = volume_path(ctl, "", path) && volume_path(ctl, verb, change);
  if (named && api_call(ctl, "POST", change, body, &begun, &err) == 0)
    volume = volume_await_operation(ctl, path, json_text(begun, "operation"), &err);
  json_decref(body);
  if (!volume)
    return named ? ctl_fail(ctl, &err) : CTL_USAGE;

  AUTO_BUF struct buf linked = BUF_INIT(16384);
  add_names(&linked, ", together with ", json_object_get(begun, "linked_volumes"), "");
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, volume);
  else
    view_say(stdout, "%s %s on %s%s", ctl->argv[0], result, *json_text(volume, "node") ? json_text(volume, "node") : "every node", buf_str(&linked));
  json_decref(volume);
  return CTL_OK;
}

int cmd_volume_reset(struct ctl *ctl) {
  int code = ctl_confirm_arguments(ctl, "Stop the services that use", " and restart them on an empty volume?");
  if (code != CTL_OK)
    return code;
  return switch_copy(ctl, "/reset", json_pack("{s:s*}", "node", ctl_value(ctl, "node")), "was reset");
}

static json_int_t copy_number(const char *text) {
  return strlen(text) < 10 && strspn(text, "0123456789") == strlen(text) ? strtol(text, NULL, 10) : 0;
}

int cmd_volume_revert(struct ctl *ctl) {
  json_int_t copy = ctl->argc > 1 ? copy_number(ctl->argv[1]) : 0;
  if (ctl->argc > 1 && !copy)
    return ctl_usage(ctl, "%s: expected a copy number from `orcactl volume inspect`", ctl->argv[1]);
  return switch_copy(ctl, "/revert", copy ? json_pack("{s:I}", "copy", copy) : json_object(), "was reverted to its old copy");
}

/* Also with --yes it says what is given up. */
static int confirm_failover(struct ctl *ctl, const json_t *volume) {
  char age[16];
  const json_t *standby = json_object_get(volume, "standby");
  struct buf text = BUF_INIT(16384);
  text_age(json_int(standby, "age_ms") / 1000, age);
  buf_printf(&text, "The standby copy of %s on %s is %s old: data written after %s will be lost", ctl->argv[0], json_text(standby, "node"), age,
             json_text(standby, "time"));
  add_names(&text, ", including in ", json_object_get(standby, "with"), "");
  add_names(&text, ". All data in ", json_object_get(standby, "without"), " will be lost");
  view_say(stderr, "%s.", buf_str(&text));
  buf_free(&text);
  return ctl_confirm_arguments(ctl, "Start the services that use", " on the standby copy?");
}

/* Nobody is asked to confirm what would be refused. */
static int check_failover(struct ctl *ctl, json_t **ret_volume, struct err *err) {
  char path[PATH_SIZE], change[PATH_SIZE];
  json_t *body = json_pack("{s:b, s:b}", "allow_empty", ctl_flag(ctl, "allow-empty"), "dry_run", 1), *reply = NULL;
  volume_path(ctl, "", path);
  volume_path(ctl, "/failover", change);
  int rc = api_call(ctl, "POST", change, body, &reply, err) < 0 ? -1 : api_call(ctl, "GET", path, NULL, ret_volume, err);
  json_decref(body);
  json_decref(reply);
  return rc;
}

int cmd_volume_failover(struct ctl *ctl) {
  char path[PATH_SIZE];
  struct err err;
  json_t *volume;
  if (!volume_path(ctl, "", path))
    return CTL_USAGE;
  if (check_failover(ctl, &volume, &err) < 0)
    return ctl_fail(ctl, &err);
  int code = confirm_failover(ctl, volume);
  json_decref(volume);
  if (code != CTL_OK)
    return code;

  code = switch_copy(ctl, "/failover", json_pack("{s:b}", "allow_empty", ctl_flag(ctl, "allow-empty")), "failed over to its standby copy");
  if (code == CTL_OK && ctl->output != CTL_JSON)
    fputs(SERVICES_STARTING, stdout);
  return code;
}

/* Requires that volume_path() has accepted the argument. */
static int warn_of_checkpoints(struct ctl *ctl, const char *consequence, struct err *err) {
  const char *argument = ctl->argv[0], *slash = strchr(argument, '/'), *name = slash ? slash + 1 : argument;
  AUTO_FREE char *project = slash ? xstrndup(argument, (size_t)(slash - argument)) : xstrdup(ctl_value(ctl, "project"));
  AUTO_FREE char *volume = xstrndup(name, strcspn(name, "@"));
  return checkpoint_warning(ctl, project, volume, consequence, err);
}

static void print_renamed(struct ctl *ctl, const json_t *reply) {
  view_say(stdout, "%s was renamed to %s", ctl->argv[0], json_text(reply, "volume"));
}

int cmd_volume_rename(struct ctl *ctl) {
  char path[PATH_SIZE];
  if (!volume_path(ctl, "/rename", path))
    return CTL_USAGE;
  const char *to = ctl->argv[1], *project = strstr(path, "?project=") + strlen("?project=");
  json_t *name = strchr(to, '/') ? json_string(to) : json_sprintf("%s/%s", project, to);
  AUTO_JSON json_t *body = json_pack("{s:o, s:b}", "to", name, "replace", ctl_flag(ctl, "replace"));
  AUTO_JSON json_t *reply = NULL;
  struct err err;
  if (warn_of_checkpoints(ctl, "these checkpoints may need this volume under its current name", &err) < 0)
    return ctl_fail(ctl, &err);

  /* `orcactl stop` returns before the containers have exited. */
  for (unsigned polls = 0; api_call(ctl, "POST", path, body, &reply, &err) < 0; polls++) {
    if (err.code != ERR_CONFLICT || !strstr(err.msg, "is still stopping") || polls == POLLS_STOPPING)
      return ctl_fail(ctl, &err);
    if (!polls)
      fputs("Waiting for the volume's services to stop.\n", stderr);

    json_decref(TAKE(reply));
    usleep(POLL_US);
  }

  if (ctl->output == CTL_JSON)
    return ctl_print_json(ctl, reply);
  print_renamed(ctl, reply);
  return CTL_OK;
}

static void print_removed(struct ctl *ctl, const json_t *reply) {
  view_say(stdout, "%s: %s", json_text(reply, "removed"), ctl_value(ctl, "copy") ? "old copy removed" : "removed, including all copies");
}

int cmd_volume_rm(struct ctl *ctl) {
  char path[PATH_SIZE], whole[PATH_SIZE + 32];
  const char *copy = ctl_value(ctl, "copy");
  if (copy && !copy_number(copy))
    return ctl_usage(ctl, "--copy: expected the number of an old copy from `orcactl volume inspect`");
  if (!volume_path(ctl, "", path))
    return CTL_USAGE;
  snprintf(whole, sizeof whole, "%s%s%.10s", path, copy ? "&copy=" : "", copy ? copy : "");

  struct err err;
  if (!copy && warn_of_checkpoints(ctl, "these checkpoints contain this volume, and may become unusable", &err) < 0)
    return ctl_fail(ctl, &err);

  int code = ctl_confirm_arguments(ctl, copy ? "Delete this old copy of" : "Delete all data in", "?");
  return code != CTL_OK ? code : api_show(ctl, "DELETE", whole, NULL, print_removed);
}

/* ---- move ---- */

struct moving {
  struct ctl *ctl;
  bool done;
  char error[700];
};

static bool on_event(void *arg, const char *event, const char *data) {
  struct moving *m = arg;
  json_t *json = json_loads(data, 0, NULL);
  if (strcmp(event, "step") == 0 && m->ctl->output != CTL_JSON) {
    printf("%s\n", CLEAN(json_text(json, "step")));
    fflush(stdout);
  } else if (strcmp(event, "done") == 0) {
    m->done = true;
    if (m->ctl->output == CTL_JSON)
      ctl_print_json(m->ctl, json);
    else
      printf("moved to %s; stopping the services and the final sync took %.1f s. The old copy is kept on %s for a week.\n" SERVICES_STARTING,
             json_text(json, "to"), (double)json_int(json, "stopped_ms") / 1000, json_text(json, "from"));
  } else if (strcmp(event, "failed") == 0) {
    text_format_elided(m->error, sizeof m->error, "%s", json_text(json, "error"));
  }
  json_decref(json);
  return !m->done && !m->error[0];
}

int cmd_volume_move(struct ctl *ctl) {
  char path[PATH_SIZE], last_id[64] = "";
  struct err err;
  struct moving m = {.ctl = ctl};
  if (!volume_path(ctl, "/move", path))
    return CTL_USAGE;
  json_t *body = json_pack("{s:s}", "node", ctl->argv[1]);
  int rc = api_stream(ctl, "POST", path, body, last_id, on_event, &m, &err);
  json_decref(body);
  if (rc == 0 && m.done)
    return CTL_OK;
  if (rc == 0 && m.error[0])
    err_set(&err, ERR_INTERNAL, "%s: %s; the original copy remains active", ctl->argv[0], m.error);
  else if (rc == 0)
    err_set(&err, ERR_INTERNAL, "%s: the connection was lost before the move finished: run `orcactl volume inspect` to see where the volume is",
            ctl->argv[0]);
  return ctl_fail(ctl, &err);
}
