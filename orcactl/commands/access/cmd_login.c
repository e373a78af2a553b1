/* orcactl login: creates a context for another cluster. The CA is verified by its hash; the token is read without echo. Both are tested before they
 * are saved. */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/connect/ca_pin.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/prompt.h"
#include "orcactl/terminal/text.h"

#define PORT_API 6880
#define PORT_HTTPS 443

struct place {
  char host[254];
  uint16_t port;
  bool tls;
  bool is_name, port_given;
  bool is_public; /* it has a public certificate: there is nothing to pin */
};

static bool is_loopback(const char *host) {
  struct in_addr v4;
  struct in6_addr v6;
  if (inet_pton(AF_INET, host, &v4) == 1)
    return (ntohl(v4.s_addr) >> 24) == 127;
  return strcmp(host, "localhost") == 0 || (inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6));
}

static int parse_port(const char *text, uint16_t *ret) {
  unsigned long port = strspn(text, "0123456789") == strlen(text) && strlen(text) < 6 ? strtoul(text, NULL, 10) : 0;
  *ret = (uint16_t)port;
  return port && port <= 65535 ? 0 : -1;
}

/* Parses [http://|https://]HOST[:PORT]. Default: https, or http for this machine. */
static int parse_place(const char *text, bool pinned, struct place *ret, struct err *err) {
  bool http = strncmp(text, "http://", 7) == 0, https = strncmp(text, "https://", 8) == 0;
  const char *p = text + (http ? 7 : https ? 8 : 0);
  bool bracket = *p == '[';
  size_t len = bracket ? strcspn(++p, "]") : strcspn(p, ":/");
  const char *after = p + len + (bracket && p[len] == ']');
  const char *colon = strchr(p, ':');
  if (!bracket && colon && strchr(colon + 1, ':')) { /* an IPv6 address without brackets can't have a port */
    len = strcspn(p, "/");
    after = p + len;
  }
  *ret = (struct place){.port = PORT_API};
  if (!len || len >= sizeof ret->host || (bracket && p[len] != ']') ||
      strspn(p, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-:") < len)
    return err_set(err, ERR_INVALID, "not a host: %.100s (HOST or HOST:PORT)", text);
  memcpy(ret->host, p, len);
  size_t rest = strlen(after);
  char tail[16] = "";
  if (rest && after[rest - 1] == '/')
    rest--;
  if (rest >= sizeof tail)
    return err_set(err, ERR_INVALID, "not a port: %.20s", after);
  memcpy(tail, after, rest);
  if (*tail && (*tail != ':' || parse_port(tail + 1, &ret->port) < 0))
    return err_set(err, ERR_INVALID, "not a port: %s", tail);
  struct in6_addr any;
  ret->port_given = *tail;
  ret->is_name = inet_pton(AF_INET, ret->host, &any) != 1 && inet_pton(AF_INET6, ret->host, &any) != 1;
  ret->tls = https || (!http && (pinned || !is_loopback(ret->host)));
  if (!ret->tls && !is_loopback(ret->host))
    return err_set(err, ERR_INVALID, "%s is not this machine: the token would be sent unencrypted. Use https:// for other machines", ret->host);
  return 0;
}

/* orca.DOMAIN serves the API on the port of HTTPS, with a public certificate. A name with a port may have one, too. ret_why: why it has none. */
static void find_public(struct place *place, struct err *ret_why) {
  bool named_for_api = strncasecmp(place->host, "orca.", 5) == 0;
  uint16_t port = place->port_given ? place->port : PORT_HTTPS;
  *ret_why = (struct err){0};
  if (!place->tls || !place->is_name || (!place->port_given && !named_for_api) || ca_check_public(place->host, port, ret_why) < 0)
    return;
  place->port = port;
  place->is_public = true;
}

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

static int accept_ca(struct ctl *ctl, const struct place *place, const char *expected, struct context *c, int *code, struct err *err) {
  char *pem = NULL, hash[65], question[512];
  if (!expected && (ctl->yes || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))) {
    *code = ctl_usage(
        ctl, "the CA of %.100s must be confirmed by its hash, not by --yes: give --ca-hash sha256:…, which `orcactl init` printed on the master.",
        place->host);
    return -1;
  }
  if (ca_pin_fetch(place->host, place->port, expected, &pem, hash, err) < 0)
    return -1;
  if (!expected) {
    snprintf(question, sizeof question,
             "The CA of %.100s has the SHA-256 %s.\nDoes it match the hash that `orcactl init` printed on the master? If not, the connection may be "
             "intercepted.",
             place->host, hash);
    *code = ctl_confirm(ctl, question);
  }
  int rc = *code != CTL_OK ? -1 : strlen(pem) < sizeof c->ca ? 0 : err_set(err, ERR_TOO_LARGE, "the CA's certificate is too large");
  if (rc == 0)
    memcpy(c->ca, pem, strlen(pem) + 1);
  free(pem);
  return rc;
}

static int read_token(struct context *c, struct err *err) {
  struct buf text = BUF_INIT(1024);
  int rc = prompt_hidden("Token (input is not shown): ", &text, err);
  size_t len = rc == 0 ? strcspn(buf_str(&text), "\r\n") : 0;
  while (len && buf_str(&text)[len - 1] == ' ')
    len--;
  if (rc == 0 && (!len || len >= sizeof c->token))
    rc = err_set(err, ERR_INVALID, len ? "the token is too long" : "no token was given");
  for (size_t i = 0; rc == 0 && i < len; i++)
    if (buf_str(&text)[i] <= ' ' || buf_str(&text)[i] >= 0x7f)
      rc = err_set(err, ERR_INVALID, "not a token: it contains invalid characters");
  if (rc == 0) {
    memcpy(c->token, buf_str(&text), len);
    c->token[len] = 0;
  }
  buf_wipe(&text);
  return rc;
}

/* 1: the user declined; *code is the exit code. */
static int make_context(struct ctl *ctl, const struct place *place, const char *expected, struct context *c, int *code, struct err *err) {
  if (ctl->context_name)
    snprintf(c->name, sizeof c->name, "%s", ctl->context_name);
  else
    name_of(place->host, c->name);
  if (!spec_name_valid(c->name) || (ctl->context_name && strcmp(c->name, ctl->context_name) != 0))
    return err_set(err, ERR_INVALID, "not a context's name: %s (--context NAME gives another one)", ctl->context_name ? ctl->context_name : c->name);
  snprintf(c->url, sizeof c->url, strchr(place->host, ':') ? "http%s://[%s]:%u" : "http%s://%s:%u", place->tls ? "s" : "", place->host,
           (unsigned)place->port);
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
  return read_token(c, err);
}

/* Accepts the format of `openssl x509 -fingerprint`: 32 bytes separated by colons. False: another format. */
static bool without_colons(const char *text, char out[65]) {
  if (strlen(text) != 95)
    return false;
  for (size_t i = 0, n = 0; i < 95; i++)
    if (i % 3 == 2 && text[i] != ':')
      return false;
    else if (i % 3 != 2)
      out[n++] = text[i];
  out[64] = 0;
  return true;
}

int cmd_login(struct ctl *ctl) {
  const char *hash = ctl_value(ctl, "ca-hash");
  struct context context = {0};
  struct place place;
  struct err err, not_public = {0};
  json_t *info = NULL;
  int code = CTL_OK;
  char plain[65];
  if (hash && strncmp(hash, "sha256:", 7) == 0)
    hash += 7;
  if (hash && without_colons(hash, plain))
    hash = plain;
  int rc = parse_place(ctl->argv[0], hash != NULL, &place, &err);
  if (rc == 0 && !hash)
    find_public(&place, &not_public);
  if (rc == 0)
    rc = make_context(ctl, &place, hash, &context, &code, &err);
  if (rc == 0) {
    ctl->context = context;
    ctl->has_context = true;
    rc = api_call(ctl, "GET", "/api/v1/cluster/info", NULL, &info, &err);
  }
  if (rc == 0)
    rc = context_save(&context, true, &err);
  if (rc == 0) {
    ctl_say(ctl, "Logged in to cluster %s at %s. Context %s is the current one.\n",
            CLEAN(*json_text(info, "name") ? json_text(info, "name") : json_text(info, "id")), context.url, context.name);
    ctl_print_done(ctl, "current", json_string(context.name));
  } else if (rc < 0) {
    code = ctl_fail(ctl, &err);
    if (not_public.code != ERR_NONE)
      fprintf(stderr, "%s\n", not_public.msg);
    if (code == CTL_UNREACHABLE)
      fprintf(stderr, "`[api]` of the cluster's cluster.toml says where it listens: `listen`, and `tls` away from the master.\n");
  }
  json_decref(info);
  context_free(&context);
  return code;
}
