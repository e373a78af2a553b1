/* orcactl whoami | logout. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/access/personal_token.h"
#include "orcactl/connect/environment_context.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

int cmd_whoami(struct ctl *ctl) {
  AUTO_JSON json_t *session = NULL;
  struct err err;
  if (api_call(ctl, "GET", "/api/v1/session", NULL, &session, &err) < 0)
    return ctl_fail(ctl, &err);

  json_object_set_new(session, "context", json_string(ctl->context.from_environment ? "" : ctl->context.name));
  json_object_set_new(session, "url", json_string(ctl->context.url));
  if (ctl->output == CTL_JSON)
    return ctl_print_json(ctl, session);

  AUTO_BUF struct buf projects = BUF_INIT((size_t)1 << 16);
  view_join(json_object_get(session, "projects"), &projects);
  view_line("Name", json_text(session, "name"));
  view_line("Token", json_text(session, "personal_token"));
  view_line("Role", json_text(session, "role"));
  view_line("Projects", projects.len ? buf_str(&projects) : "(all)");
  view_line("Context", json_text(session, "context"));
  view_line("URL", ctl->context.url);
  return CTL_OK;
}

/* The cluster stores only hashes, so this may be the last usable admin token even if others are listed. session is NULL if it is unknown. */
static int confirm_logout(struct ctl *ctl, const json_t *session) {
  const char *role = json_text(session, "role"), *name = ctl->context.name;
  if (strcmp(role, "viewer") == 0 || strcmp(role, "deployer") == 0)
    return CTL_OK;

  bool is_personal = *json_text(session, "personal_token");
  if (is_personal && json_array_size(json_object_get(session, "projects")))
    return CTL_OK;
  if (is_personal)
    return ctl_confirm(ctl, "To log in again, you will need your passkey or password. Revoke your personal token?");
  if (*ctl->context.node)
    return ctl_error(ctl, ERR_CONFLICT,
                     "context %s was created with this master and may hold the only admin token: save another one from `orcactl token create --name "
                     "NAME --role admin`, then run `orcactl context rm %s`",
                     name, name);

  AUTO_FREE char *question = xasprintf("Context %s may hold the cluster's only admin token, which cannot be displayed again. Delete it?", name);
  return ctl_confirm(ctl, question);
}

static const char *token_name(const json_t *session) {
  return json_text(session, *json_text(session, "personal_token") ? "personal_token" : "name");
}

static int report_logout(struct ctl *ctl, const json_t *session, bool revoked) {
  struct err err;
  AUTO_JSON json_t *contexts = context_all(&err);
  if (!contexts)
    return ctl_fail(ctl, &err);

  const char *current = json_text(contexts, "current"), *token = token_name(session);
  AUTO_JSON json_t *result =
      allocated(json_pack("{s:[s], s:s, s:b, s:s}", "removed", ctl->context.name, "token_name", token, "revoked", revoked, "current", current));
  if (ctl->output == CTL_JSON)
    return ctl_print_json(ctl, result);

  view_say(stdout, "Logged out of %s and deleted context %s.", ctl->context.url, ctl->context.name);
  if (revoked)
    view_say(stdout, "Revoked your personal token %s.", token);
  else if (session)
    view_say(stdout, "The token is still valid. An admin can revoke it with `orcactl token rm %s`.", token);
  else
    puts("Logging out does not revoke the token. An admin can revoke it with `orcactl token rm NAME`.");
  if (*current)
    view_say(stdout, "The current context is %s, where you are still logged in. Run `orcactl whoami` to see your role.", current);

  const char *name;
  json_t *other;
  json_object_foreach(json_object_get(contexts, "contexts"), name, other) {
    if (strcmp(json_text(other, "url"), ctl->context.url) == 0)
      view_say(stdout, "Context %s also has a token for this cluster. To delete it, run `orcactl logout --context %s`.", name, name);
  }

  return CTL_OK;
}

int cmd_logout(struct ctl *ctl) {
  if (!ctl->context_name && environment_context_is_set())
    return ctl_usage(ctl, "the credentials come from the environment: unset ORCA_URL and ORCA_TOKEN, or specify a saved context with --context");

  unsetenv("ORCA_TOKEN"); /* the confirmation depends on the role of the saved token */

  AUTO_JSON json_t *session = NULL;
  struct err err;
  if (api_call(ctl, "GET", "/api/v1/session", NULL, &session, &err) < 0) {
    if (!ctl->has_context)
      return ctl_fail(ctl, &err);
    view_say(stderr, "warning: failed to check the token: %s", err.msg);
  }

  bool is_rejected = !session && err.code == ERR_UNAUTHENTICATED && !*ctl->context.node;
  int code = is_rejected ? CTL_OK : confirm_logout(ctl, session);
  if (code != CTL_OK)
    return code;

  bool revoked = personal_token_revoke(ctl, session);
  if (context_remove(ctl->context.name, &err) < 0)
    return ctl_fail(ctl, &err);
  return report_logout(ctl, session, revoked);
}
