/* orcactl login: creates a context for another cluster. The CA is verified by its hash; the token is read without echo, or approved in a browser.
 * Both are tested before they are saved. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/commands/access/personal_token.h"
#include "orcactl/connect/ca_pin.h"
#include "orcactl/connect/server_address.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/prompt.h"
#include "orcactl/terminal/text.h"

/* Derives the context's name from the host: "10.0.0.1" → "10-0-0-1". */
static void name_of(const char *host, char out[64]) {
  size_t n = 0;
  for (; *host && n < 63; host++) {
    char c = (char)tolower((unsigned char)*host);
    if (isalnum((unsigned char)c))
      out[n++] = c;
    else if (n && out[n - 1] != '-')
      out[n++] = '-';
  }
  while (n && out[n - 1] == '-')
    n--;
  out[n] = 0;
}

static int accept_ca(struct ctl *ctl, const struct server_address *place, const char *expected, struct context *c, int *code, struct err *err) {
  char *pem = NULL, hash[65], question[512];
  if (!expected && (ctl->yes || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))) {
    *code = ctl_usage(ctl,
                      "cannot verify the certificate of %.100s: log in to orca.DOMAIN if the cluster has a domain, or pass --ca-hash with the hash "
                      "that `orcactl keys show` prints on a master",
                      place->host);
    return -1;
  }
  if (ca_pin_fetch(place->host, place->port, expected, &pem, hash, err) < 0)
    return -1;
  if (!expected) {
    snprintf(question, sizeof question,
             "The CA of %.100s has the SHA-256 hash %s.\n"
             "Does it match the hash that `orcactl init` printed on the master? If not, the connection may be intercepted.",
             place->host, hash);
    *code = ctl_confirm(ctl, question);
  }
  int rc = *code != CTL_OK ? -1 : strlen(pem) < sizeof c->ca ? 0 : err_set(err, ERR_TOO_LARGE, "the CA's certificate is too large");
  if (rc == 0)
    memcpy(c->ca, pem, strlen(pem) + 1);
  free(pem);
  return rc;
}

/* On a terminal, the token may stay empty. */
static int read_token(struct context *c, struct err *err) {
  bool is_optional = isatty(STDIN_FILENO);
  if (is_optional)
    fputs("Press Enter to log in with a browser, or paste an API token.\n", stderr);

  struct buf text = BUF_INIT(1024);
  int rc = prompt_hidden("Token (input is not shown): ", &text, err);
  size_t len = rc == 0 ? strcspn(buf_str(&text), "\r\n") : 0;
  while (len && buf_str(&text)[len - 1] == ' ')
    len--;
  if (rc == 0 && ((!len && !is_optional) || len >= sizeof c->token))
    rc = err_set(err, ERR_INVALID, len ? "the token is too long" : "no token was given: pass one on stdin, or use --web to log in with a browser");
  for (size_t i = 0; rc == 0 && i < len; i++)
    if (buf_str(&text)[i] <= ' ' || buf_str(&text)[i] >= 0x7f)
      rc = err_set(err, ERR_INVALID, "the token contains invalid characters");
  if (rc == 0) {
    memcpy(c->token, buf_str(&text), len);
    c->token[len] = 0;
  }
  buf_wipe(&text);
  return rc;
}

/* 1: the user declined; *code is the exit code. */
static int make_context(struct ctl *ctl, const struct server_address *place, const char *expected, struct context *c, int *code, struct err *err) {
  if (ctl->context_name)
    snprintf(c->name, sizeof c->name, "%s", ctl->context_name);
  else
    name_of(place->host, c->name);
  if (!spec_name_valid(c->name) || (ctl->context_name && strcmp(c->name, ctl->context_name) != 0))
    return err_set(err, ERR_INVALID, "invalid context name: %s (choose another with --context NAME)",
                   ctl->context_name ? ctl->context_name : c->name);
  server_address_url(place, c->url);
  struct context there;
  if (context_load(c->name, &there, NULL) == 0) {
    char question[700];
    if (strcmp(there.url, c->url) != 0) {
      snprintf(question, sizeof question, "Context %s points to %s. Change it to %s?", c->name, there.url, c->url);
      *code = ctl_confirm(ctl, question);
    }
    context_free(&there);
    if (*code != CTL_OK)
      return 1;
  }
  if (place->tls && !place->is_public && accept_ca(ctl, place, expected, c, code, err) < 0)
    return *code != CTL_OK ? 1 : -1;
  return ctl_flag(ctl, "web") ? 0 : read_token(c, err);
}

static int log_in_with_browser(struct ctl *ctl, struct context *c, char user[64], struct err *err) {
  char hostname[HOST_NAME_MAX + 1] = "", device[64] = "";
  if (gethostname(hostname, sizeof hostname - 1) == 0)
    name_of(hostname, device);
  if (personal_token_obtain(ctl, spec_name_valid(device) ? device : "cli", err) < 0)
    return -1;

  AUTO_JSON json_t *session = NULL;
  if (api_call(ctl, "GET", "/api/v1/session", NULL, &session, err) < 0)
    return -1;

  ctl_say(ctl, "Approved by %s.\n", CLEAN(json_text(session, "name")));
  snprintf(user, 64, "%s", json_text(session, "name"));
  memcpy(c->token, ctl->context.token, sizeof c->token);
  return 0;
}

/* A token that cannot be read or checked may still be valid. */
static bool may_overwrite_token(const struct ctl *ctl, const struct context *login) {
  AUTO(api_end) struct ctl saved = {.command = ctl->command, .has_context = true};
  struct err err;
  if (context_load(login->name, &saved.context, &err) < 0)
    return false;
  if (strcmp(saved.context.token, login->token) == 0)
    return true;
  if (strcmp(saved.context.url, login->url) != 0)
    return false;

  return api_call(&saved, "GET", "/api/v1/cluster/info", NULL, NULL, &err) < 0 && err.code == ERR_UNAUTHENTICATED;
}

static int save_login(const struct ctl *ctl, const struct context *login, struct err *err) {
  char name[64];
  int kept = may_overwrite_token(ctl, login) ? 0 : context_set_aside(login->name, name, err);
  if (kept < 0)
    return -1;
  if (kept)
    fprintf(stderr, "Saved the previous token as context %s. To switch back, run `orcactl context use %s`.\n", name, name);

  return context_save(login, true, err);
}

/* Replaces the user's previous personal token. If that were kept as another context, the user would stay logged in after `orcactl logout`. */
static int save_browser_login(const struct ctl *ctl, const struct context *login, const char *user, struct err *err) {
  AUTO(api_end) struct ctl saved = {.command = ctl->command, .has_context = true};
  if (context_load(login->name, &saved.context, err) < 0 || strcmp(saved.context.url, login->url) != 0)
    return save_login(ctl, login, err);

  AUTO_JSON json_t *session = NULL;
  bool is_personal = api_call(&saved, "GET", "/api/v1/session", NULL, &session, err) == 0 && *json_text(session, "personal_token");
  if (!is_personal || strcmp(json_text(session, "name"), user) != 0)
    return save_login(ctl, login, err);

  if (context_save(login, true, err) < 0)
    return -1;
  if (personal_token_revoke(&saved, session))
    ctl_say(ctl, "Revoked your previous token %s.\n", CLEAN(json_text(session, "personal_token")));
  return 0;
}

int cmd_login(struct ctl *ctl) {
  char digits[65], user[64] = "";
  const char *hash = server_ca_hash(ctl_value(ctl, "ca-hash"), digits);
  struct context context = {0};
  struct server_address place;
  struct err err, not_public = {0};
  json_t *info = NULL;
  int code = CTL_OK;
  int rc = server_address_parse(ctl->argv[0], hash != NULL, &place, &err);
  if (rc == 0 && !hash)
    server_address_find_public(&place, &not_public);
  if (rc == 0)
    rc = make_context(ctl, &place, hash, &context, &code, &err);
  if (rc == 0) {
    ctl->context = context;
    ctl->has_context = true;
  }
  if (rc == 0 && !*context.token)
    rc = log_in_with_browser(ctl, &context, user, &err);
  if (rc == 0)
    rc = api_call(ctl, "GET", "/api/v1/cluster/info", NULL, &info, &err);
  if (rc == 0)
    rc = *user ? save_browser_login(ctl, &context, user, &err) : save_login(ctl, &context, &err);
  if (rc == 0) {
    ctl_say(ctl, "Logged in to cluster %s at %s. The current context is %s.\n",
            CLEAN(*json_text(info, "name") ? json_text(info, "name") : json_text(info, "id")), context.url, context.name);
    ctl_print_done(ctl, "current", json_string(context.name));
  } else if (rc < 0) {
    code = ctl_fail(ctl, &err);
    if (not_public.code != ERR_NONE)
      fprintf(stderr, "%s\n", not_public.msg);
    if (code == CTL_UNREACHABLE)
      fprintf(stderr, "Check `listen` and `tls` under `[api]` in cluster.toml. Remote connections require both.\n");
  }
  json_decref(info);
  context_free(&context);
  return code;
}
