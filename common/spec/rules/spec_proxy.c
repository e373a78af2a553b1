/* Values of [service.proxy]: their checks, and texts that stand in files. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cidr.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/team_auth.h"

#define DIGITS "0123456789"

/* "100/s", "5/m", "1000/h". */
const char *spec_check_rate(const char *s) {
  size_t digits = strspn(s, DIGITS);
  bool ok =
      digits > 0 && digits < 7 && strspn(s, "0") < digits && s[digits] == '/' && strchr("smh", s[digits + 1]) && s[digits + 1] && !s[digits + 2];
  return ok ? NULL : "must be a number of requests per second, minute or hour, like \"100/s\", \"5/m\" or \"1000/h\"";
}

static bool is_bcrypt(const char *s, size_t len) {
  return len == 60 && s[0] == '$' && s[1] == '2' && strchr("aby", s[2]) && s[3] == '$' && strspn(s + 4, DIGITS) == 2 && s[6] == '$' &&
         strncmp(s + 4, "04", 2) >= 0 && strncmp(s + 4, "14", 2) <= 0; /* 2^14 rounds take a second */
}

/* Lines or comma-separated entries of USER:BCRYPT, as htpasswd -B writes them; or one reference to a secret that holds them. */
const char *spec_check_basic_auth(const char *s) {
  static const char wrong[] = "must be USER:HASH with a bcrypt hash from `htpasswd -nB USER`, or \"${secrets.NAME}\"";
  if (strncmp(s, "${secrets.", 10) == 0)
    return strchr(s, '}') && !strchr(s, '}')[1] ? NULL : wrong;
  while (*s) {
    size_t len = strcspn(s, ",\n");
    const char *colon = memchr(s, ':', len);
    if (!colon || colon == s || !is_bcrypt(colon + 1, len - (size_t)(colon + 1 - s)))
      return wrong;
    s += len;
    s += strspn(s, ",\n ");
    if (!*s)
      return NULL;
  }
  return wrong;
}

const char *spec_check_error_status(const char *s) {
  return strspn(s, DIGITS) == 3 && !s[3] && (s[0] == '4' || s[0] == '5') ? NULL : "must be a status from 400 to 599";
}

const char *spec_check_http_url(const char *s) {
  size_t host = strncmp(s, "http://", 7) == 0 ? strcspn(s + 7, "/?#@ ") : 0;
  for (const char *c = s; *c; c++)
    if ((unsigned char)*c <= ' ' || *c == 0x7f)
      return "must not contain spaces";
  return host && strlen(s) <= 1024 && (!s[7 + host] || s[7 + host] == '/') ? NULL : "must be a URL like \"http://auth:9000/verify\"";
}

/* Fields that frame a message, which the proxy writes itself. */
const char *spec_check_answer_header(const char *s) {
  const char *why = spec_check_header_name(s);
  return why && strncmp(why, "is a header", 11) == 0 ? "is a header that the proxy sets itself" : why;
}

static size_t stars(const char *s) {
  size_t n = 0;
  for (; *s; s++)
    n += *s == '*';
  return n;
}

static const char *wrong_pattern(const char *s, bool may_have_host) {
  const char *path = may_have_host && strncmp(s, "https://", 8) == 0 ? s + 8 : may_have_host && strncmp(s, "http://", 7) == 0 ? s + 7 : s;
  for (const char *c = s; *c; c++)
    if ((unsigned char)*c <= ' ' || *c == 0x7f || *c == '"' || *c == '<' || *c == '>' || *c == '\\')
      return "must not contain spaces, quotes or backslashes";
  if (!may_have_host && strpbrk(s, "?#"))
    return "must be a path without a query";
  if (stars(s) > 1 || (stars(s) && s[strlen(s) - 1] != '*'))
    return "may contain * only as the last character";
  if (path != s)
    path = strchr(path, '/');
  if (!path || *path != '/')
    return may_have_host ? "must be a path like \"/old/*\", or a URL like \"https://www.example.com/*\"" : "must be a path like \"/old/*\"";
  return strlen(s) > 2048 ? "must not be longer than 2048 bytes" : NULL;
}

const char *spec_check_path_pattern(const char *s) {
  return wrong_pattern(s, false);
}

const char *spec_check_address_pattern(const char *s) {
  return wrong_pattern(s, true);
}

void spec_finish_path_rule(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__PathRule *rule = target;
  if (rule->from && rule->to && stars(rule->to) > stars(rule->from))
    spec_fault(r, table, "`to` can contain * only if `from` does");
  if (rule->status && rule->status != 301 && rule->status != 302 && rule->status != 303 && rule->status != 307 && rule->status != 308)
    spec_fault(r, table, "status must be 301, 302, 303, 307 or 308");
}

void spec_finish_proxy(struct spec_reader *r, const struct toml_value *table, void *target) {
  Model__ProxyRules *p = target;
  if (p->rate_burst && !p->rate_limit)
    spec_fault(r, table, "`rate_burst` requires `rate_limit`");
  if (p->n_forward_auth_headers && !p->forward_auth)
    spec_fault(r, table, "`forward_auth_headers` requires `forward_auth`");
  if (p->maintenance_page && !p->has_maintenance)
    spec_fault(r, table, "`maintenance_page` requires `maintenance = true`, or false to keep the page for later");

  if (p->auth == MODEL__PROXY_AUTH__PROXY_AUTH_TEAM)
    team_auth_turn_on(&p);
}

const char *spec_check_fallback(const char *s) {
  static const char wrong[] = "must be an http:// URL with an IP address, like \"http://192.0.2.10:80\"";
  char host[64];
  struct cidr one;
  if (strncmp(s, "http://", 7) != 0)
    return wrong;
  s += 7;
  bool brackets = *s == '[';
  size_t len = brackets ? strcspn(s, "]") : strcspn(s, ":");
  if (len >= sizeof host || (brackets && !s[len]))
    return wrong;
  snprintf(host, sizeof host, "%.*s", (int)(len - brackets), s + brackets);
  s += len + brackets;
  bool port = !*s || (*s == ':' && strspn(s + 1, DIGITS) == strlen(s + 1) && s[1] && strlen(s) < 7 && strtoul(s + 1, NULL, 10) - 1 < 65535);
  return port && !strchr(host, '/') && cidr_parse(host, &one) ? NULL : wrong;
}

const char *spec_check_client_ca(const char *s) {
  return *s == '.' || strstr(s, "-----BEGIN CERTIFICATE-----") ? NULL : "must be a PEM file in the infra directory, or inline PEM";
}

/* Of grpc in probes: "shop.Stock". */
const char *spec_check_grpc_service(const char *s) {
  return strlen(s) <= 100 && strspn(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-/") == strlen(s)
             ? NULL
             : "must be the name of a gRPC service, like \"shop.Stock\"";
}

/* ---- texts in files ---- */

static bool is_path(const char *s) {
  return s[0] == '/' || (s[0] == '.' && (s[1] == '/' || (s[1] == '.' && s[2] == '/')));
}

/* The content of a file, in which nothing is a reference. NULL after a fault. */
static char *load(struct spec_reader *r, const struct toml_value *at, const char *path) {
  struct buf content = BUF_INIT(SPEC_TEXT_FILE_MAX), text = BUF_INIT(2 * SPEC_TEXT_FILE_MAX);
  struct err err;
  char *copy = NULL;
  if (!r->load) {
    spec_fault(r, at, "must be inline content: only orcactl resolves file names");
    return NULL;
  }
  if (r->load(r, path, &content, &err) < 0) {
    spec_fault(r, at, "%s: %s", path, err.msg);
  } else if (memchr(buf_str(&content), 0, content.len)) {
    spec_fault(r, at, "%s: not a text file", path);
  } else {
    for (const char *c = buf_str(&content); *c; c++) {
      if (c[0] == '$' && c[1] == '{')
        buf_add_byte(&text, '$');
      buf_add_byte(&text, (uint8_t)*c);
    }
    copy = xstrdup(buf_str(&text));
  }
  buf_free(&content);
  buf_free(&text);
  return copy;
}

void spec_read_text_file(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  const char *text = spec_read_string(r, key, value);
  char **to = spec_field(target, spec_key_descriptor(((ProtobufCMessage *)target)->descriptor, key));
  char *copy = text && is_path(text) ? load(r, value, text) : text ? xstrdup(text) : NULL;
  const char *wrong = copy && key->check ? key->check(copy) : NULL;
  if (wrong)
    spec_fault(r, value, "%s", wrong);
  if (!copy || wrong) {
    free(copy);
    return;
  }
  free(*to);
  *to = copy;
}

/* A folder with 502.html, 503.html …, or a table of texts or files by status. */
void spec_read_error_pages(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  char path[1024], status[8];
  size_t found = 0;
  if (value->type == TOML_TABLE) {
    struct spec_key plain = *key;
    plain.read = NULL;
    spec_read_key(r, &plain, value, &spec_proxy_table, target);
    Model__ProxyRules *rules = target;
    for (size_t i = 0; i < rules->n_error_pages; i++) {
      Model__Pair *page = rules->error_pages[i];
      char *copy = is_path(page->value) ? load(r, value, page->value) : NULL;
      if (copy) {
        free(page->value);
        page->value = copy;
      }
    }
    return;
  }
  struct spec_key text = *key;
  text.check = NULL;
  const char *folder = spec_read_string(r, &text, value);
  if (!folder)
    return;
  for (unsigned n = 400; n < 600 && r->load; n++) {
    struct buf content = BUF_INIT(SPEC_TEXT_FILE_MAX);
    struct err err;
    snprintf(path, sizeof path, "%.900s/%u.html", folder, n);
    snprintf(status, sizeof status, "%u", n);
    int rc = r->load(r, path, &content, &err);
    buf_free(&content);
    if (rc < 0 && err.code == ERR_NOT_FOUND)
      continue;
    char *copy = load(r, value, path);
    if (copy)
      spec_pairs_add(target, "error_pages", status, copy);
    free(copy);
    found++;
  }
  if (!r->load)
    spec_fault(r, value, "must be a table that maps status codes to pages: only orcactl resolves directory names");
  else if (!found)
    spec_fault(r, value, "%s contains no error pages, such as 502.html", folder);
}
