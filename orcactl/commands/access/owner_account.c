#include "orcactl/commands/access/owner_account.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/commands/access/browser.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define SETUP_TOKEN_PREFIX "setup-"

static const char *owner_name(const struct ctl *ctl) {
  if (ctl_value(ctl, "user"))
    return ctl_value(ctl, "user");

  const char *local = getenv(getenv("SUDO_USER") ? "SUDO_USER" : "USER");
  bool is_personal = local && spec_name_valid(local) && strcmp(local, "root") != 0 && strcmp(local, "admin") != 0;
  return is_personal ? local : "owner";
}

static int create(struct ctl *ctl, struct err *err) {
  AUTO_JSON json_t *session = NULL;
  if (api_call(ctl, "GET", "/api/v1/session", NULL, &session, err) < 0)
    return -1;
  if (strncmp(json_text(session, "name"), SETUP_TOKEN_PREFIX, strlen(SETUP_TOKEN_PREFIX)) != 0)
    return 0;

  AUTO_JSON json_t *body = allocated(json_pack("{s:s, s:s, s:b}", "name", owner_name(ctl), "role", "admin", "adopt_token", true));
  int rc = api_call(ctl, "POST", "/api/v1/users", body, NULL, err);
  return rc < 0 && err->code != ERR_NOT_FOUND ? -1 : 0; /* earlier releases have no users */
}

void owner_account_create(struct ctl *ctl) {
  struct err err;
  if (create(ctl, &err) == 0)
    return;

  view_say(stderr, "warning: no user account was created: %s", err.msg);
  view_say(stderr, "To use an existing account, run `orcactl login`. To create one, run `orcactl user invite NAME --role admin --me`.");
}

/* The link is renewed, because the first one may be from an interrupted run, or from before the domain had a certificate. */
static int print_invitation(struct ctl *ctl, struct err *err) {
  AUTO_JSON json_t *account = NULL;
  if (api_call(ctl, "GET", "/api/v1/account", NULL, &account, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1;

  const json_t *user = json_object_get(account, "user");
  if (!json_is_object(user) || strcmp(json_text(user, "state"), "active") == 0)
    return 0;

  AUTO_FREE char *path = xasprintf("/api/v1/users/%s/reset", json_text(user, "name"));
  AUTO_JSON json_t *body = allocated(json_object());
  AUTO_JSON json_t *response = NULL;
  if (api_call(ctl, "POST", path, body, &response, err) < 0)
    return -1;

  AUTO_FREE char *link = browser_invitation_link(ctl, response);
  view_say(stdout, "Create a passkey or password for your account, %s, within three days:", json_text(user, "name"));
  view_say(stdout, "%s", link);
  return 0;
}

void owner_account_print_invitation(struct ctl *ctl) {
  struct err err;
  if (print_invitation(ctl, &err) < 0)
    view_say(stderr, "warning: failed to create an invitation link (%s): run `orcactl user reset NAME`", err.msg);
}
