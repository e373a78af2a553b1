#include "orca-proxy/routing/rules.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/buf.h"
#include "common/bus/pb.h"
#include "common/spec/team_auth.h"

static bool has_rules(const Model__ProxyRules *p) {
  return p && (PB_GET(p, sticky, false) || p->rate_limit || p->basic_auth || p->n_allow || p->n_headers || PB_GET(p, maintenance, false) ||
               p->n_error_pages || p->has_max_header || PB_GET(p, compress, false) || p->forward_auth || p->n_rewrites || p->n_redirects ||
               p->client_ca || p->queue || p->breaker || PB_GET(p, security_headers, false) || PB_GET(p, request_ids, false) ||
               PB_GET(p, proxy_protocol, false) || PB_GET(p, buffer_requests, false) || PB_GET(p, protocol, 0));
}

static struct path_rule *path_rules(Model__PathRule *const *list, size_t count, unsigned *ret_count) {
  struct path_rule *rules = calloc(count + 1, sizeof *rules);
  for (size_t i = 0; rules && i < count; i++)
    rules[(*ret_count)++] = path_rule_make(PB_STR(list[i]->from), PB_STR(list[i]->to), PB_GET(list[i], status, 302));
  return rules;
}

static char *header_fields(const Model__ProxyRules *p, size_t *ret_len) {
  struct buf text = BUF_INIT(HEAD_MAX);
  for (size_t i = 0; i < p->n_headers; i++)
    if (*PB_STR(p->headers[i]->value) && !strpbrk(p->headers[i]->value, "\r\n"))
      buf_printf(&text, "%s: %s\r\n", PB_STR(p->headers[i]->key), p->headers[i]->value);
  char *copy = buf_failed(&text) ? NULL : strdup(buf_str(&text));
  *ret_len = text.len;
  buf_free(&text);
  return copy;
}

static char *cookie_name(const char *service) {
  char *name;
  if (asprintf(&name, "orca.%s", service) < 0)
    return NULL;
  for (char *c = name; *c; c++)
    if (*c == '/')
      *c = '.';
  return name;
}

int rules_new(const Model__ProxyRules *from, const char *service, struct rules **ret) {
  *ret = NULL;
  if (!has_rules(from))
    return 0;
  struct rules *r = calloc(1, sizeof *r);
  Model__ProxyRules *p = r ? (Model__ProxyRules *)(void *)pb_clone(&from->base) : NULL;
  if (!p) {
    free(r);
    return -1;
  }
  r->from = p;
  r->team = team_auth_is_on(p);
  r->forward_auth = forward_auth_url(p);
  r->allow = calloc(p->n_allow + 1, sizeof *r->allow);
  for (size_t i = 0; r->allow && i < p->n_allow; i++)
    r->allow_count += cidr_parse(p->allow[i], &r->allow[r->allow_count]);
  r->redirects = path_rules(p->redirects, p->n_redirects, &r->redirect_count);
  r->rewrites = path_rules(p->rewrites, p->n_rewrites, &r->rewrite_count);
  r->fields = header_fields(p, &r->fields_len);
  r->cookie = PB_GET(p, sticky, false) ? cookie_name(service) : NULL;
  if (p->rate_limit)
    r->rate = rate_parse(p->rate_limit, PB_GET(p, rate_burst, 0));
  if (p->breaker)
    r->breaker = (struct breaker_rule){PB_GET(p->breaker, errors_percent, 50), (uint32_t)PB_GET(p->breaker, open_ms, 10000)};
  if (p->queue) {
    r->queue_size = PB_GET(p->queue, size, 100);
    r->queue_ms = (int64_t)PB_GET(p->queue, timeout_ms, 5000);
  }
  r->max_header = PB_GET(p, max_header, HEAD_MAX);
  if (!r->allow || !r->redirects || !r->rewrites || !r->fields || (PB_GET(p, sticky, false) && !r->cookie)) {
    rules_free(r);
    return -1;
  }
  *ret = r;
  return 0;
}

void rules_free(struct rules *r) {
  if (!r)
    return;
  model__proxy_rules__free_unpacked(r->from, NULL);
  free(r->allow);
  free(r->redirects);
  free(r->rewrites);
  free(r->fields);
  free(r->cookie);
  free(r);
}

struct span rules_page(const struct rules *r, unsigned status) {
  const char *page = status == 503 && PB_GET(r->from, maintenance, false) ? r->from->maintenance_page : NULL;
  for (size_t i = 0; !page && i < r->from->n_error_pages; i++)
    if (strtoul(PB_STR(r->from->error_pages[i]->key), NULL, 10) == status)
      page = r->from->error_pages[i]->value;
  return (struct span){(const uint8_t *)page, page ? strlen(page) : 0};
}

/* ---- answers ---- */

/* CGI, PHP and WSGI make the same variable of X-User and X_User. */
static bool is_same_variable(struct span field, const char *name) {
  size_t i = 0;
  for (; i < field.len && name[i]; i++)
    if ((field.at[i] == '_' ? '-' : tolower(field.at[i])) != (name[i] == '_' ? '-' : tolower((unsigned char)name[i])))
      return false;
  return i == field.len && !name[i];
}

bool rules_drop_field(struct head *h, const char *name) {
  bool found = false;
  for (unsigned i = 0; i < h->count; i++)
    if (is_same_variable(h->fields[i].name, name))
      h->fields[i].named_by_connection = found = true;
  return found;
}

static bool has_field(const struct head *h, const char *name) {
  size_t len = strlen(name);
  for (unsigned i = 0; i < h->count; i++)
    if (!h->fields[i].named_by_connection && h->fields[i].name.len == len && strncasecmp((const char *)h->fields[i].name.at, name, len) == 0)
      return true;
  return false;
}

static bool is_written(const struct rules *r, const char *name) {
  for (size_t i = 0; i < r->from->n_headers; i++)
    if (strcasecmp(PB_STR(r->from->headers[i]->key), name) == 0)
      return true;
  return false;
}

size_t rules_answer_fields(const struct rules *r, struct head *h, bool https, char *out, size_t cap) {
  static const struct {
    const char *name, *value;
    bool https;
  } safe[] = {{"X-Content-Type-Options", "nosniff", false},
              {"X-Frame-Options", "SAMEORIGIN", false},
              {"Referrer-Policy", "strict-origin-when-cross-origin", false},
              {"Strict-Transport-Security", "max-age=31536000", true}};
  size_t len = 0;
  for (size_t i = 0; i < r->from->n_headers; i++)
    rules_drop_field(h, PB_STR(r->from->headers[i]->key));
  if (r->fields_len <= cap) {
    memcpy(out, r->fields, r->fields_len);
    len = r->fields_len;
  }
  for (size_t i = 0; PB_GET(r->from, security_headers, false) && i < sizeof safe / sizeof *safe; i++) {
    if ((safe[i].https && !https) || has_field(h, safe[i].name) || is_written(r, safe[i].name))
      continue;
    int n = snprintf(out + len, cap - len, "%s: %s\r\n", safe[i].name, safe[i].value);
    if (n > 0 && (size_t)n < cap - len)
      len += (size_t)n;
  }
  return len;
}

/* ---- requests ---- */

static bool address_of(struct span s, uint8_t out[16]) {
  char text[64];
  struct cidr one;
  if (s.len > 2 && s.at[0] == '[' && s.at[s.len - 1] == ']')
    s = (struct span){s.at + 1, s.len - 2};
  if (!s.len || s.len >= sizeof text || memchr(s.at, '/', s.len))
    return false;
  memcpy(text, s.at, s.len);
  text[s.len] = 0;
  if (!cidr_parse(text, &one))
    return false;
  memcpy(out, one.addr, sizeof one.addr);
  return true;
}

/* From the last address on, which the nearest proxy has added, to the first that is no trusted proxy's. */
void rules_client_address(const struct head *h, const struct cidr *trusted, unsigned trusted_count, const uint8_t peer[16], uint8_t out[16]) {
  memcpy(out, peer, 16);
  if (!trusted_count || !cidr_has(trusted, trusted_count, peer))
    return;
  for (unsigned i = h->count; i-- > 0;) {
    if (h->fields[i].id != FIELD_X_FORWARDED_FOR)
      continue;
    struct span list = h->fields[i].value;
    while (list.len) {
      size_t from = list.len;
      while (from && list.at[from - 1] != ',')
        from--;
      struct span one = {list.at + from, list.len - from};
      for (; one.len && one.at[0] == ' '; one.len--)
        one.at++;
      while (one.len && one.at[one.len - 1] == ' ')
        one.len--;
      uint8_t addr[16];
      if (!address_of(one, addr))
        return;
      memcpy(out, addr, 16);
      if (!cidr_has(trusted, trusted_count, addr))
        return;
      list.len = from ? from - 1 : 0;
    }
  }
}
