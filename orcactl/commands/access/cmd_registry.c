/* registry login, list, logout. */
#include <stdio.h>

#include "common/crypto/crypto.h"
#include "common/http/http.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/registry_client.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/prompt.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define PASSWORD_MAX ((size_t)16 << 10)

/* "/api/v1/registries" + tail + "?project=P" */
static int registries_path(const struct ctl *ctl, const char *name, char out[1024], struct err *err) {
  const char *project = ctl_value(ctl, "project");
  char at[400] = "", of[200] = "";
  if ((name && http_escape(name, at, sizeof at) < 0) || (project && http_escape(project, of, sizeof of) < 0))
    return err_set(err, ERR_INVALID, "the registry or project name is too long");
  snprintf(out, 1024, "/api/v1/registries%s%s%s%s", name ? "/" : "", at, project ? "?project=" : "", of);
  return 0;
}

/* From this machine: a master that tried it would let a project's token send requests to every address that the master reaches. Nodes may reach a
 * registry that this machine doesn't, so only a refusal counts. The API refuses what is no host, and empty values. */
static int try_login(const char *name, const char *user, const char *password, struct err *err) {
  char host[IMAGE_REF_HOST_MAX];
  struct registry registry;
  if (!image_ref_registry_host(name, host) || !*user || !*password)
    return 0;
  registry_init(&registry, host, user, password);
  enum registry_verdict verdict = registry_try_login(&registry, err);
  crypto_wipe(registry.token, sizeof registry.token);
  if (verdict == REGISTRY_UNKNOWN)
    view_say(stderr, "warning: failed to verify the credentials from this machine: %s", err->msg);
  if (verdict != REGISTRY_REFUSES)
    return 0;
  return err_set(err, ERR_UNPROCESSABLE, "%s rejected the username or password, so nothing was saved; use --no-verify to skip this check", host);
}

static void warn_if_temporary(const json_t *registry) {
  if (*json_text(registry, "expires"))
    view_say(stderr, "warning: this registry issues temporary passwords, and this one expires by %s: run this command on a schedule to renew it",
             json_text(registry, "expires"));
}

int cmd_registry_login(struct ctl *ctl) {
  struct err err;
  struct buf password = BUF_INIT(PASSWORD_MAX);
  char path[1024], prompt[256];
  json_t *body = NULL, *reply = NULL;
  if (!ctl_value(ctl, "username"))
    return ctl_usage(ctl, "specify the registry username with -u USER");
  if (ctl_value(ctl, "project") && !*ctl_value(ctl, "project"))
    return ctl_usage(ctl, "--project is empty: specify a project, or omit the option for all projects");
  snprintf(prompt, sizeof prompt, "Password for %.80s at %.80s (input is not shown): ", ctl_value(ctl, "username"), ctl->argv[0]);
  int rc = registries_path(ctl, NULL, path, &err);
  if (rc == 0)
    rc = prompt_hidden(prompt, &password, &err);
  if (rc == 0 && !(body = json_pack("{s:s, s:s, s:s}", "host", ctl->argv[0], "username", ctl_value(ctl, "username"), "password", buf_str(&password))))
    rc = err_set(&err, ERR_INVALID, "the host, username and password must be valid UTF-8");
  if (rc == 0 && ctl_value(ctl, "expires") && json_object_set_new(body, "expires", json_string(ctl_value(ctl, "expires"))) < 0)
    rc = err_set(&err, ERR_INVALID, "--expires must be a time or a duration, such as 720h");
  if (rc == 0 && !ctl_flag(ctl, "no-verify"))
    rc = try_login(ctl->argv[0], ctl_value(ctl, "username"), buf_str(&password), &err);
  if (rc == 0)
    rc = api_call(ctl, "POST", path, body, &reply, &err);
  int code = rc == 0 ? CTL_OK : ctl_fail(ctl, &err);
  if (rc == 0 && ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else if (rc == 0)
    printf("%s: credentials saved\n", CLEAN(json_text(json_object_get(reply, "registry"), "host")));
  if (rc == 0 && !ctl_value(ctl, "expires"))
    warn_if_temporary(json_object_get(reply, "registry"));
  json_decref(reply);
  json_decref(body);
  buf_wipe(&password);
  return code;
}

static void row(struct table *t, const json_t *one) {
  const char *project = json_text(one, "project");
  table_cell(t, TABLE_PLAIN, json_text(one, "host"));
  table_cell(t, TABLE_PLAIN, *project ? project : "(all)");
  table_cell(t, TABLE_PLAIN, json_text(one, "username"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(one, "updated")));
  table_cell(t, TABLE_PLAIN, json_text(one, "updated_by"));
  table_cell(t, TABLE_PLAIN, json_text(one, "expires"));
}

int cmd_registry_list(struct ctl *ctl) {
  static const struct table_form form = {row, {"REGISTRY", "PROJECT", "USER", "AGE", "BY", "EXPIRES"}, .minor = "BY,AGE"};
  return view_list(ctl, "/api/v1/registries", "registries", &form, NULL);
}

int cmd_registry_logout(struct ctl *ctl) {
  struct err err;
  char path[1024];
  if (registries_path(ctl, ctl->argv[0], path, &err) < 0 || api_call(ctl, "DELETE", path, NULL, NULL, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    ctl_print_done(ctl, "removed", json_pack("[s]", ctl->argv[0]));
  else
    printf("%s: credentials deleted\n", CLEAN(ctl->argv[0]));
  return CTL_OK;
}
