/* secrets set, list, rm, import, rotate-key. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/envfile/envfile.h"
#include "common/http/http.h"
#include "common/json.h"
#include "common/spec/engines/connection.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/databases/database.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/terminal/prompt.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define VALUE_MAX ((size_t)64 << 10)
#define FILE_MAX ((size_t)1 << 20)

/* "/api/v1/secrets[/NAME][?project=P]" */
static int secrets_path(struct ctl *ctl, const char *name, char out[1024], struct err *err) {
  const char *project = ctl_value(ctl, "project");
  char at[400] = "", of[200] = "";
  if ((name && (!*name || http_escape(name, at, sizeof at) < 0)) || (project && http_escape(project, of, sizeof of) < 0))
    return err_set(err, ERR_INVALID, "the secret or project name is empty or too long");
  const char *scope = project ? "?project=" : ctl_flag(ctl, "cluster") ? "?cluster=true" : "";
  snprintf(out, 1024, "/api/v1/secrets%s%s%s%s", name ? "/" : "", at, scope, of);
  return 0;
}

/* ---- set ---- */

static json_t *value_json(const uint8_t *data, size_t len) {
  if (!memchr(data, 0, len) && pb_utf8_valid((const char *)data, len))
    return json_pack("{s:o}", "value", json_stringn((const char *)data, len));
  char *base64 = xmalloc(CRYPTO_BASE64_LEN(len) + 1);
  crypto_base64(data, len, base64);
  json_t *json = json_pack("{s:s}", "value_base64", base64);
  crypto_wipe(base64, CRYPTO_BASE64_LEN(len));
  free(base64);
  return json;
}

static int read_value(struct ctl *ctl, struct buf *value, struct err *err) {
  if (ctl->argc == 1) {
    char prompt[256];
    snprintf(prompt, sizeof prompt, "Value of %.140s (input is not shown): ", ctl->argv[0]);
    return prompt_value(prompt, value, err);
  }
  fprintf(stderr, "A value passed as an argument is visible in the process list and shell history. Omit VALUE to enter it at a prompt.\n");
  size_t len = strlen(ctl->argv[1]);
  if (buf_add(value, ctl->argv[1], len) < 0)
    return err_set(err, ERR_TOO_LARGE, "the value exceeds the limit of %zu bytes", VALUE_MAX);
  crypto_wipe(ctl->argv[1], len); /* also removes it from /proc/PID/cmdline */
  return 0;
}

static bool is_global(const struct ctl *ctl) {
  return !ctl_value(ctl, "project") && !ctl_flag(ctl, "cluster");
}

/* Refuses an empty project, for example from an unset variable: it would mean all projects. */
static int check_scope(struct ctl *ctl) {
  const char *project = ctl_value(ctl, "project");
  if (project && !*project)
    return ctl_usage(ctl, "--project is empty: specify a project, or use --all-projects");
  if (ctl_flag(ctl, "cluster") && (project || ctl_flag(ctl, "all-projects")))
    return ctl_usage(ctl, "--cluster and %s cannot be combined", project ? "--project" : "--all-projects");
  return project && ctl_flag(ctl, "all-projects") ? ctl_usage(ctl, "--project and --all-projects cannot be combined") : CTL_OK;
}

/* The list only adds detail to the result. If the server refuses it, *ret stays NULL and the change reports its own error. */
static int list_existing(struct ctl *ctl, json_t **ret, struct err *err) {
  return api_call(ctl, "GET", "/api/v1/secrets", NULL, ret, err) < 0 && ctl->unreachable ? -1 : 0;
}

static bool exists_in_scope(const struct ctl *ctl, const json_t *existing, const char *name) {
  const char *project = ctl_value(ctl, "project");
  json_each(one, json_object_get(existing, "secrets")) {
    if (strcmp(json_text(one, "name"), name) == 0 && strcmp(json_text(one, "project"), project ? project : "") == 0 &&
        json_flag(one, "cluster") == ctl_flag(ctl, "cluster"))
      return true;
  }
  return false;
}

static void report_secret(struct ctl *ctl, const json_t *existing, const char *name, const char *result) {
  ctl_say(ctl, "%s: %s%s\n", CLEAN(name), result, is_global(ctl) ? " (global secret)" : "");
  if (!is_global(ctl))
    return;

  bool deleting = ctl->command->run == cmd_secrets_rm;
  json_each(one, json_object_get(existing, "secrets")) {
    const char *project = json_text(one, "project");
    if (*project && strcmp(json_text(one, "name"), name) == 0)
      view_say(stderr, "note: project %s overrides %s and is not affected: to %s its secret, run `orcactl secrets %s %s -p %s`", project, name,
               deleting ? "delete" : "change", deleting ? "rm" : "set", name, project);
  }
}

static bool stores_its_password(const struct database *db) {
  return db->has_members || connection_password_is_stored(engine_by_name(json_text(db->service, "engine")));
}

static void report_outdated(struct ctl *ctl, const json_t *services) {
  json_each(one, services) {
    AUTO(database_close) struct database db = {0};
    struct err err;
    if (database_open(&db, ctl, json_as_text(one), &err) < 0)
      view_say(stderr, "warning: failed to check whether %s is a database: %s", json_as_text(one), err.msg);
    else if (stores_its_password(&db))
      view_say(stderr,
               "warning: a restart does not change the password stored in database %s. If this secret is that password, change it in `orcactl db "
               "shell %s` before you restart anything, or clients will fail to connect.",
               db.id, db.id);
  }

  json_each(one, services) {
    const char *service = CLEAN(json_as_text(one));
    printf("%s still uses the previous value: run `orcactl restart %s` to apply the new one\n", service, service);
  }
}

/* With a mistyped project, creating a secret would look like rotating one. */
static void warn_if_project_is_new(struct ctl *ctl, const json_t *existing) {
  const char *project = ctl_value(ctl, "project");
  if (!project)
    return;

  json_each(one, json_object_get(existing, "secrets")) {
    if (strcmp(json_text(one, "project"), project) == 0)
      return;
  }

  current_project_warn_if_unknown(ctl, project);
}

static int print_change(struct ctl *ctl, const json_t *existing, json_t *reply) {
  bool several = json_array_size(json_object_get(reply, "changed")) + json_array_size(json_object_get(reply, "unchanged")) > 1;
  if (!ctl_value(ctl, "project") && !ctl_flag(ctl, "all-projects") && !ctl_flag(ctl, "cluster"))
    fprintf(stderr, "Services in all projects can read %s. Use `-p PROJECT` to limit access, or --all-projects to hide this warning.\n",
            several ? "these values" : "this value");

  json_each(one, json_object_get(reply, "changed")) {
    const char *name = json_as_text(one);
    json_int_t version = json_int(json_object_get(reply, "versions"), name); /* 0: from an earlier release */
    bool created = existing ? !exists_in_scope(ctl, existing, name) : version == 1;
    const char *action = created ? "created" : "changed";
    AUTO_FREE char *result = version ? xasprintf("%s, version %" JSON_INTEGER_FORMAT, action, version) : xstrdup(action);
    report_secret(ctl, existing, name, result);
  }
  json_each(one, json_object_get(reply, "unchanged")) report_secret(ctl, existing, json_as_text(one), "unchanged: it already has this value");
  if (ctl->output == CTL_JSON)
    return ctl_print_json(ctl, reply);

  if (ctl->command->run == cmd_secrets_set)
    warn_if_project_is_new(ctl, existing);

  report_outdated(ctl, json_object_get(reply, "outdated"));
  return CTL_OK;
}

int cmd_secrets_set(struct ctl *ctl) {
  struct err err;
  struct buf value = BUF_INIT(VALUE_MAX + 2); /* plus a newline */
  char path[1024];
  json_t *body = NULL, *reply = NULL;
  if (check_scope(ctl) != CTL_OK)
    return CTL_USAGE;
  int rc = secrets_path(ctl, ctl->argv[0], path, &err);
  if (rc == 0)
    rc = read_value(ctl, &value, &err);
  if (rc == 0 && value.len > VALUE_MAX)
    rc = err_set(&err, ERR_TOO_LARGE, "the value exceeds the limit of %zu KiB", VALUE_MAX >> 10);
  if (rc == 0)
    body = value_json((const uint8_t *)buf_str(&value), value.len);

  AUTO_JSON json_t *existing = NULL;
  if (rc == 0)
    rc = list_existing(ctl, &existing, &err);
  if (rc == 0)
    rc = api_call(ctl, "PUT", path, body, &reply, &err);
  int code = rc == 0 ? print_change(ctl, existing, reply) : ctl_fail(ctl, &err);
  json_decref(reply);
  json_decref(body);
  buf_wipe(&value);
  return code;
}

/* ---- import ---- */

static int add_pair(void *arg, const char *name, const char *value, size_t len, unsigned line, struct err *err) {
  json_t *text = json_stringn(value, len);
  if (!text)
    return err_set(err, ERR_INVALID, "line %u: the value of %s is not UTF-8: save the file as UTF-8", line, name);
  return json_object_set_new(arg, name, text) < 0 ? err_set(err, ERR_MEMORY, "out of memory") : 0;
}

static int read_file(const char *path, struct buf *to, struct err *err) {
  int fd = strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY), rc = 0;
  if (fd < 0)
    return err_errno(err, errno, "%s", path);
  ssize_t n = buf_reserve(to, to->cap) < 0 ? -1 : 1; /* allocate at once: a growing buffer leaves copies of secrets in memory */
  while (n > 0)
    n = buf_read(to, fd, 4096);
  if (n < 0)
    rc = errno == EFBIG ? err_set(err, ERR_TOO_LARGE, "%s: larger than %zu KiB", path, FILE_MAX >> 10) : err_errno(err, errno, "%s", path);
  if (fd != STDIN_FILENO)
    close(fd);
  return rc;
}

int cmd_secrets_import(struct ctl *ctl) {
  struct err err;
  const char *file = ctl_value(ctl, "file");
  char path[1024];
  if (check_scope(ctl) != CTL_OK)
    return CTL_USAGE;
  if (!file)
    return ctl_usage(ctl, "specify the file to import, such as --file .env");
  json_t *values = json_object(), *body = json_pack("{s:O}", "secrets", values), *reply = NULL;
  struct buf content = BUF_INIT(FILE_MAX + 8192);
  int rc = secrets_path(ctl, NULL, path, &err);
  if (rc == 0)
    rc = read_file(file, &content, &err);
  if (rc == 0 && envfile_parse(buf_str(&content), content.len, add_pair, values, &err) < 0)
    rc = err_context(&err, "%s", file);
  if (rc == 0 && !json_object_size(values))
    rc = err_set(&err, ERR_INVALID, "%s: the file is empty", file);

  AUTO_JSON json_t *existing = NULL;
  if (rc == 0)
    rc = list_existing(ctl, &existing, &err);
  if (rc == 0)
    rc = api_call(ctl, "POST", path, body, &reply, &err);
  int code = rc == 0 ? print_change(ctl, existing, reply) : ctl_fail(ctl, &err);
  json_decref(reply);
  json_decref(values);
  json_decref(body);
  buf_wipe(&content);
  return code;
}

/* ---- list, rm, rotate-key ---- */

static void secrets_row(struct table *t, const json_t *secret) {
  struct buf users = BUF_INIT((size_t)1 << 16);
  view_join(json_object_get(secret, "used_by"), &users);
  table_cell(t, TABLE_PLAIN, json_text(secret, "name"));
  table_cell(t, TABLE_PLAIN, *json_text(secret, "project") ? json_text(secret, "project") : json_flag(secret, "cluster") ? "(cluster)" : "(all)");
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(secret, "version"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(secret, "updated")));
  table_cell(t, TABLE_PLAIN, json_text(secret, "updated_by"));
  table_cell(t, TABLE_PLAIN, users.len ? buf_str(&users) : "-");
  buf_free(&users);
}

const struct table_form secrets_table = {
    secrets_row, {"SECRET", "PROJECT", ">VERSION", ">AGE", "BY", "USED BY"}, .minor = "VERSION,BY,AGE", .whole = "PROJECT"};

int cmd_secrets_list(struct ctl *ctl) {
  struct err err;
  char path[1024];
  return secrets_path(ctl, NULL, path, &err) < 0 ? ctl_fail(ctl, &err) : view_list(ctl, path, "secrets", &secrets_table, "No secrets.\n");
}

int cmd_secrets_rm(struct ctl *ctl) {
  if (check_scope(ctl) != CTL_OK)
    return CTL_USAGE;
  int rc = ctl_confirm_arguments(ctl, is_global(ctl) ? "Delete global secret" : "Delete secret",
                                 "? Running instances keep their copy until they are replaced.");
  if (rc != CTL_OK)
    return rc;

  AUTO_JSON json_t *existing = NULL;
  struct err err;
  if (is_global(ctl) && list_existing(ctl, &existing, &err) < 0)
    rc = ctl_fail(ctl, &err);

  json_t *done = json_array();
  for (int i = 0; i < ctl->argc && rc != CTL_UNREACHABLE; i++) {
    char path[1024];
    if (secrets_path(ctl, ctl->argv[i], path, &err) < 0 || api_call(ctl, "DELETE", path, NULL, NULL, &err) < 0) {
      rc = ctl_fail(ctl, &err);
      continue;
    }
    json_array_append_new(done, json_string(ctl->argv[i]));
    report_secret(ctl, existing, ctl->argv[i], "deleted");
  }
  ctl_print_done(ctl, "removed", done);
  return rc;
}

static void print_rotated(struct ctl *ctl, const json_t *reply) {
  ctl_say(ctl, "Re-encrypted with the new key %s: %lld %s. The old master.key can decrypt only older backups. Create a new backup now.\n",
          CLEAN(json_text(reply, "key_id")), json_int(reply, "resealed"), json_int(reply, "resealed") == 1 ? "secret" : "secrets");
}

int cmd_secrets_rotate_key(struct ctl *ctl) {
  return api_show(ctl, "POST", "/api/v1/secrets/rotate-key", NULL, print_rotated);
}
