/* orcactl user. `invite` and `reset` print only the link to stdout. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/access/browser.h"
#include "orcactl/commands/access/project_list.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

static const struct api_collection users = {"/api/v1/users", "a valid username"};

static int call_user(struct ctl *ctl, const char *method, const char *tail, const json_t *body, json_t **ret, struct err *err) {
  char path[512];
  if (api_item_path(&users, ctl->argv[0], tail, path, err) < 0)
    return -1;
  return api_call(ctl, method, path, body, ret, err);
}

/* Returns the request body for the options that were given, or NULL. */
static json_t *read_options(const struct ctl *ctl, struct err *err) {
  AUTO_JSON json_t *body = json_pack("{s:s*, s:s*}", "role", ctl_value(ctl, "role"), "expires", ctl_value(ctl, "expires"));
  AUTO_JSON json_t *projects = project_list_read(ctl);
  const char *factor = ctl_value(ctl, "second-factor");
  if (!body) {
    err_set(err, ERR_INVALID, "--role and --expires must be valid UTF-8");
    return NULL;
  }
  if (factor && strcmp(factor, "required") != 0 && strcmp(factor, "optional") != 0) {
    err_set(err, ERR_INVALID, "--second-factor must be `required` or `optional`");
    return NULL;
  }
  if (ctl_value(ctl, "project") && !json_array_size(projects)) { /* an empty list would grant all projects */
    err_set(err, ERR_INVALID, "--project requires a project name");
    return NULL;
  }

  if (factor)
    json_object_set_new(body, "require_second_factor", json_boolean(strcmp(factor, "required") == 0));
  if (json_array_size(projects) || ctl_flag(ctl, "all-projects"))
    json_object_set(body, "projects", projects);
  return TAKE(body);
}

static const char *projects_of(const json_t *user, struct buf *text) {
  view_join(json_object_get(user, "projects"), text);
  return text->len ? buf_str(text) : "all projects";
}

static void warn_of_remaining_tokens(const struct ctl *ctl, const json_t *response) {
  json_each(token, json_object_get(response, "remaining_tokens")) {
    view_say(stderr, "warning: a token that %s created is still valid: revoke it with `orcactl token rm %s`", ctl->argv[0], json_as_text(token));
  }
}

/* ---- invitations ---- */

static int print_invitation(struct ctl *ctl, json_t *response) {
  AUTO_FREE char *link = browser_invitation_link(ctl, response);
  if (ctl->output == CTL_JSON) {
    json_object_set_new(response, "url", json_string(link));
    return ctl_print_json(ctl, response);
  }

  const json_t *user = json_object_get(response, "user");
  AUTO_BUF struct buf projects = BUF_INIT((size_t)1 << 16);
  view_say(stderr, "Invited %s as %s for %s. This link works once, and expires on %.10s:", json_text(user, "name"), json_text(user, "role"),
           projects_of(user, &projects), json_text(user, "invitation_expires"));
  fflush(stderr);
  view_say(stdout, "%s", link);
  fflush(stdout);

  if (strstr(link, "://127.") || strstr(link, "://localhost"))
    view_say(stderr, "note: this URL works only on this machine. For a colleague, replace everything before `/#` with the web UI's public URL.");
  return CTL_OK;
}

int cmd_user_invite(struct ctl *ctl) {
  if (!ctl_value(ctl, "role"))
    return ctl_usage(ctl, "specify --role admin|deployer|viewer");

  struct err err;
  AUTO_JSON json_t *body = read_options(ctl, &err);
  if (!body)
    return ctl_usage(ctl, "%s", err.msg);
  if (json_object_set_new(body, "name", json_string(ctl->argv[0])) < 0)
    return ctl_usage(ctl, "the name must be valid UTF-8");
  json_object_set_new(body, "adopt_token", json_boolean(ctl_flag(ctl, "me")));

  AUTO_JSON json_t *response = NULL;
  if (api_call(ctl, "POST", users.path, body, &response, &err) < 0)
    return ctl_fail(ctl, &err);

  int code = print_invitation(ctl, response);
  project_list_warn_if_unknown(ctl);
  return code;
}

int cmd_user_reset(struct ctl *ctl) {
  struct err err;
  AUTO_JSON json_t *body = read_options(ctl, &err);
  if (!body)
    return ctl_usage(ctl, "%s", err.msg);

  int code = ctl_confirm_arguments(ctl, "Delete the password, passkeys, sessions and personal tokens of", ", and create a new invitation?");
  if (code != CTL_OK)
    return code;

  AUTO_JSON json_t *response = NULL;
  if (call_user(ctl, "POST", "/reset", body, &response, &err) < 0)
    return ctl_fail(ctl, &err);

  warn_of_remaining_tokens(ctl, response);
  if (json_flag(json_object_get(response, "user"), "yours"))
    view_say(stderr, "note: the token that ran this command is still valid. To revoke it, run `orcactl logout`.");
  return print_invitation(ctl, response);
}

/* ---- existing users ---- */

static const char *second_factor(const json_t *user) {
  return json_flag(user, "require_second_factor") ? "required" : "optional";
}

static const char *login_methods(const json_t *user) {
  bool has_passkey = json_array_size(json_object_get(user, "passkeys")) > 0;
  if (json_flag(user, "totp"))
    return has_passkey ? "passkey,password+totp" : "password+totp";
  if (json_flag(user, "password"))
    return has_passkey ? "passkey,password" : "password";
  return has_passkey ? "passkey" : "-";
}

static void add_row(struct table *t, const json_t *user) {
  AUTO_BUF struct buf projects = BUF_INIT((size_t)1 << 16);
  view_join(json_object_get(user, "projects"), &projects);

  table_cellf(t, TABLE_PLAIN, "%s%s", json_text(user, "name"), json_flag(user, "yours") ? " *" : "");
  table_cell(t, TABLE_PLAIN, json_text(user, "role"));
  table_cell(t, TABLE_PLAIN, projects.len ? buf_str(&projects) : "(all)");
  table_cell(t, TABLE_PLAIN, json_text(user, "state"));
  table_cell(t, TABLE_PLAIN, login_methods(user));
  table_cell(t, TABLE_PLAIN, second_factor(user));
  table_cell(t, TABLE_PLAIN, AGE(json_text(user, "last_login")));
}

int cmd_user_list(struct ctl *ctl) {
  static const struct table_form form = {
      add_row, {"USER", "ROLE", "PROJECTS", "STATE", "LOGIN", "SECOND FACTOR", ">LAST LOGIN"}, .minor = "LAST LOGIN"};
  return view_list(ctl, users.path, "users", &form, "No users. To add one, run `orcactl user invite NAME --role ROLE`.");
}

int cmd_user_update(struct ctl *ctl) {
  struct err err;
  AUTO_JSON json_t *body = read_options(ctl, &err);
  if (!body)
    return ctl_usage(ctl, "%s", err.msg);
  if (!json_object_size(body))
    return ctl_usage(ctl, "specify --role, --project, --all-projects or --second-factor");
  if (ctl_flag(ctl, "all-projects") && ctl_value(ctl, "project"))
    return ctl_usage(ctl, "--project and --all-projects cannot be combined");

  AUTO_JSON json_t *response = NULL;
  if (call_user(ctl, "PUT", "", body, &response, &err) < 0)
    return ctl_fail(ctl, &err);

  project_list_warn_if_unknown(ctl);
  if (ctl->output == CTL_JSON)
    return ctl_print_json(ctl, response);

  const json_t *user = json_object_get(response, "user");
  AUTO_BUF struct buf projects = BUF_INIT((size_t)1 << 16);
  view_say(stdout, "%s: %s for %s, second factor %s", ctl->argv[0], json_text(user, "role"), projects_of(user, &projects), second_factor(user));
  return CTL_OK;
}

int cmd_user_rm(struct ctl *ctl) {
  int code = ctl_confirm_arguments(ctl, "Remove user", ", with all sessions and personal tokens?");
  if (code != CTL_OK)
    return code;

  struct err err;
  AUTO_JSON json_t *response = NULL;
  if (call_user(ctl, "DELETE", "", NULL, &response, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    return ctl_print_json(ctl, response);

  view_say(stdout, "%s: removed", ctl->argv[0]);
  warn_of_remaining_tokens(ctl, response);
  return CTL_OK;
}
