#include "orcactl/commands/access/personal_token.h"

#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "orcactl/commands/access/browser.h"
#include "orcactl/core/api.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/views/view.h"

#define ROUTE "/api/v1/session/cli"
#define PREFIX "orca_"
#define TOKEN_LETTERS 52

static int request_login(struct ctl *ctl, const char *device, json_t **ret, struct err *err) {
  char *token = ctl->context.token;
  memcpy(token, PREFIX, sizeof PREFIX);
  if (crypto_random_id(token + strlen(PREFIX), TOKEN_LETTERS, err) < 0)
    return -1;

  uint8_t hash[32];
  char hex[65];
  crypto_sha256(token, strlen(token), hash);
  crypto_hex(hash, sizeof hash, hex);

  AUTO_JSON json_t *body = allocated(json_pack("{s:s, s:s}", "hash", hex, "device", device));
  int rc = api_call(ctl, "POST", ROUTE, body, ret, err);
  if (rc < 0 && err->code == ERR_UNAUTHENTICATED)
    return err_set(err, ERR_UNSUPPORTED, "the master's version does not support browser logins: log in with a token");
  return rc;
}

/* A browser may not exit until its window is closed, so it is detached. */
static void start_browser(const char *url) {
  const char *browser = browser_find();
  struct err err;
  unsetenv("ORCA_TOKEN");
  if (browser && run_program_into((const char *const[]){"setsid", "-f", browser, url, NULL}, STDERR_FILENO, &err) < 0)
    view_say(stderr, "warning: failed to start a browser (%s): open the link manually", err.msg);
}

/* Errors are retried, because a master may restart while the user logs in. */
static int wait_for_approval(struct ctl *ctl, time_t deadline, struct err *err) {
  for (;;) {
    bool is_last = time(NULL) > deadline;
    AUTO_JSON json_t *status = NULL;
    int rc = api_call(ctl, "GET", ROUTE, NULL, &status, err);
    if (json_flag(status, "approved"))
      return 0;
    if (is_last)
      return rc < 0 ? -1 : err_set(err, ERR_TIMEOUT, "the login was not approved in time: run `orcactl login` again");

    sleep(1);
  }
}

int personal_token_obtain(struct ctl *ctl, const char *device, struct err *err) {
  AUTO_JSON json_t *login = NULL;
  if (request_login(ctl, device, &login, err) < 0)
    return -1;

  AUTO_FREE char *url = xasprintf("%s/#/cli-login/%s", browser_base_url(ctl, login), json_text(login, "ticket"));
  if (browser_check_url(url, err) < 0)
    return -1;

  view_say(stderr, "Open this link, and enter the code %s:", json_text(login, "code"));
  view_say(stderr, "%s", url);
  fflush(stderr);
  start_browser(url);
  return wait_for_approval(ctl, time(NULL) + json_int(login, "expires_in"), err);
}

bool personal_token_revoke(struct ctl *ctl, const json_t *session) {
  static const struct api_collection tokens = {"/api/v1/account/tokens", "a valid token name"};
  const char *name = json_text(session, "personal_token");
  if (!*name)
    return false;

  char path[512];
  struct err err;
  if (api_item_path(&tokens, name, "", path, &err) == 0 && api_call(ctl, "DELETE", path, NULL, NULL, &err) == 0)
    return true;

  view_say(stderr, "warning: failed to revoke the token: %s", err.msg);
  return false;
}
