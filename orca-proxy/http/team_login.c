#include "orca-proxy/http/team_login.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/buf.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-proxy/http/page.h"

#define COOKIE "orca-team"
#define HOST_PREFIX "__Host-" /* browsers accept such a cookie only over HTTPS, and not from a sibling subdomain */
#define LOGIN_SECONDS 1800
#define UNRESERVED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~"

/* ---- cookies ---- */

static bool skip_prefix(struct span *text, const char *prefix) {
  size_t len = strlen(prefix);
  if (text->len < len || memcmp(text->at, prefix, len) != 0)
    return false;

  *text = (struct span){text->at + len, text->len - len};
  return true;
}

static struct span without_indent(struct span text) {
  while (skip_prefix(&text, " ") || skip_prefix(&text, "\t"))
    ;
  return text;
}

/* Removes and returns the text up to the next semicolon. */
static struct span next_cookie(struct span *rest) {
  const uint8_t *semicolon = memchr(rest->at, ';', rest->len);
  struct span cookie = {rest->at, semicolon ? (size_t)(semicolon - rest->at) : rest->len};

  *rest = (struct span){rest->at + cookie.len, rest->len - cookie.len};
  skip_prefix(rest, ";");
  return cookie;
}

/* Includes the web UI's cookies: browsers send them to every port of its host. */
static bool is_login_cookie(struct span cookie) {
  static const char *const starts[] = {"orca=", "orca-login=", COOKIE "=", COOKIE "-"};
  cookie = without_indent(cookie);
  skip_prefix(&cookie, HOST_PREFIX);

  for (size_t i = 0; i < sizeof starts / sizeof *starts; i++)
    if (skip_prefix(&cookie, starts[i]))
      return true;
  return false;
}

/* Returns the number of bytes used in `room`, which is at most the value's length. */
static size_t strip_cookies(struct head_field *field, uint8_t *room) {
  size_t len = 0;
  for (struct span rest = field->value; rest.len;) {
    struct span cookie = next_cookie(&rest);
    if (is_login_cookie(cookie))
      continue;

    if (len)
      room[len++] = ';';
    else
      cookie = without_indent(cookie);
    memcpy(room + len, cookie.at, cookie.len);
    len += cookie.len;
  }

  field->value = (struct span){room, len};
  field->named_by_connection |= !len;
  return len;
}

/* Servers that turn headers into variables read other separators like hyphens. */
static bool is_user_header(struct span name) {
  return name.len == strlen(TEAM_USER_HEADER) && span_begins_nocase(name, "x") && span_is_nocase((struct span){name.at + 2, 4}, "orca") &&
         span_is_nocase((struct span){name.at + 7, 4}, "user");
}

void team_strip_credentials(struct head *h, uint8_t *room) {
  for (struct head_field *field = h->fields; field < h->fields + h->count; field++) {
    bool is_cookie = field->name.len == strlen("cookie") && span_is_nocase(field->name, "cookie");
    if (is_cookie && field->value.len && memmem(field->value.at, field->value.len, "orca", strlen("orca")))
      room += strip_cookies(field, room);
    else if (is_user_header(field->name))
      field->named_by_connection = true;
  }
}

/* ---- requests ---- */

/* Leaves `out` unchanged unless the text has only lowercase hex digits, and fits. */
static void copy_hex(char *out, size_t size, struct span text) {
  if (!text.len || text.len >= size)
    return;
  for (size_t i = 0; i < text.len; i++)
    if (!text.at[i] || !strchr("0123456789abcdef", text.at[i]))
      return;

  memcpy(out, text.at, text.len);
  out[text.len] = 0;
}

/* slot: that of a verifier, or "" for the ticket's cookie. */
static const char *cookie_name(const struct team_request *request, const char *slot, char out[32]) {
  snprintf(out, 32, "%s" COOKIE "%s%.*s", request->https ? HOST_PREFIX : "", *slot ? "-" : "", TEAM_SLOT_LEN, slot);
  return out;
}

static void read_origin(struct team_request *request, const struct target *t) {
  const uint8_t *colon = t->authority.len ? memrchr(t->authority.at, ':', t->authority.len) : NULL;
  struct span port = SPAN("");
  if (colon && t->authority.at[t->authority.len - 1] != ']')
    port = (struct span){colon, (size_t)(t->authority.at + t->authority.len - colon)};
  if (span_is(port, request->https ? ":443" : ":80"))
    port.len = 0;

  snprintf(request->origin, sizeof request->origin, "%s://%s%.*s", request->https ? "https" : "http", t->host, (int)port.len, (const char *)port.at);
}

static void read_path(struct team_request *request, const struct target *t) {
  bool has_path = t->path.at[0] == '/' && t->path.len < sizeof request->path;
  struct span path = has_path ? t->path : SPAN("/");
  memcpy(request->path, path.at, path.len);

  request->path_is_cut = !has_path || path.len + t->query.len >= sizeof request->path;
  if (!request->path_is_cut && t->query.len)
    memcpy(request->path + path.len, t->query.at, t->query.len);
}

static void read_callback(struct team_request *request, const struct head *h, struct span query) {
  if (!skip_prefix(&query, "?code=") || query.len <= TEAM_SLOT_LEN)
    return;

  char name[32];
  copy_hex(request->slot, sizeof request->slot, (struct span){query.at, TEAM_SLOT_LEN});
  copy_hex(request->ticket, sizeof request->ticket, (struct span){query.at + TEAM_SLOT_LEN, query.len - TEAM_SLOT_LEN});
  if (*request->slot)
    copy_hex(request->verifier, sizeof request->verifier, head_cookie(h, cookie_name(request, request->slot, name)));
}

void team_request_read(struct team_request *ret, const struct head *h, const struct target *t, const char *service, bool https) {
  *ret = (struct team_request){.https = https, .is_callback = team_is_callback(t)};
  read_origin(ret, t);
  read_path(ret, t);

  int project_len = (int)strcspn(service, "/");
  snprintf(ret->project, sizeof ret->project, "%.*s", project_len, service);
  snprintf(ret->service, sizeof ret->service, "%s", service + project_len + 1);

  /* Browsers send Sec-Fetch-Mode only over HTTPS. A service worker that relays a navigation sends same-origin. */
  bool is_fetch = span_is(head_named_value(h, "sec-fetch-mode"), "cors");
  ret->is_navigation = span_is(h->method, "GET") && !h->upgrade && !is_fetch && page_is_for_browser(head_value(h, FIELD_ACCEPT));

  char name[32];
  if (ret->is_callback)
    read_callback(ret, h, t->query);
  else
    copy_hex(ret->ticket, sizeof ret->ticket, head_cookie(h, cookie_name(ret, "", name)));
}

bool team_request_is_cross_origin(const struct team_request *request, const struct head *h) {
  struct span origin = head_named_value(h, "origin");

  /* With Referrer-Policy: no-referrer, a page's own forms have the origin "null". */
  return origin.len && !span_is(origin, request->origin) && !span_is(head_named_value(h, "sec-fetch-site"), "same-origin");
}

/* ---- responses ---- */

static void add_encoded(struct buf *out, const char *text, const char *literal) {
  for (; *text; text++)
    if (strchr(literal, *text))
      buf_add_byte(out, (uint8_t)*text);
    else
      buf_printf(out, "%%%02X", (unsigned char)*text);
}

/* SameSite=Strict would withhold the cookie from links on other sites, and from the web UI's redirect. */
static void add_cookie(struct buf *fields, const struct team_request *request, const char *slot, const char *value, int64_t seconds) {
  char name[32];
  buf_printf(fields, "Set-Cookie: %s=%s; Path=/; Max-Age=%" PRId64 "; HttpOnly; SameSite=Lax%s\r\n", cookie_name(request, slot, name), value, seconds,
             request->https ? "; Secure" : "");
}

static void add_login_redirect(struct buf *fields, const struct team_request *request, const char *login_url, const uint8_t random[32]) {
  char verifier[TEAM_CHALLENGE_LEN + 1], challenge[TEAM_CHALLENGE_LEN + 1];
  uint8_t hash[32];
  crypto_hex(random, 32, verifier);
  crypto_sha256(verifier, TEAM_CHALLENGE_LEN, hash);
  crypto_hex(hash, sizeof hash, challenge);
  add_cookie(fields, request, challenge, verifier, LOGIN_SECONDS);

  buf_printf(fields, "Location: %s/#/team-login/%s/%s?challenge=%s&url=", login_url, request->project, request->service, challenge);
  add_encoded(fields, request->origin, UNRESERVED);
  add_encoded(fields, request->path, UNRESERVED);
  buf_add_str(fields, "\r\n");
}

/* Adds the response's headers to `fields`, and returns its status and text. */
static struct page choose_page(const struct team_request *request, const Node__Visitor *visitor, const uint8_t random[32], struct buf *fields) {
  if (!visitor) {
    buf_add_str(fields, "Retry-After: 1\r\n");
    return (struct page){.status = 503, .detail = "the team login is unavailable, because no master could check it: try again"};
  }

  bool allowed = visitor->access == NODE__VISITOR_ACCESS__VISITOR_ALLOWED;
  if (request->is_callback && allowed) {
    add_cookie(fields, request, "", PB_STR(visitor->cookie), visitor->cookie_seconds);
    add_cookie(fields, request, request->slot, "", 0);
    buf_printf(fields, "Location: %s%s\r\n", request->origin, PB_STR(visitor->path));
    return (struct page){.status = 303, .detail = "you are logged in"};
  }
  if (request->is_callback)
    return (struct page){.status = 403,
                         .detail = "this login has expired or was started in another browser: open the site again, with cookies enabled"};

  if (allowed) {
    buf_add_str(fields, TEAM_USER_HEADER ": ");
    add_encoded(fields, PB_STR(visitor->name), UNRESERVED "@+");
    buf_add_str(fields, "\r\n");
    return (struct page){.status = 200, .detail = ""};
  }
  if (!request->is_navigation)
    return (struct page){.status = 401, .detail = "this service requires the team login: open or reload it in a browser"};

  add_login_redirect(fields, request, PB_STR(visitor->login_url), random);
  return (struct page){.status = 302, .detail = "this service requires the team login"};
}

/* Frees `fields`. */
static size_t write_page(const struct team_request *request, struct page page, struct buf *fields, const char *node, uint8_t *out) {
  buf_add_str(fields, "Referrer-Policy: no-referrer\r\n");
  if (page.status < 400) /* page_write() adds it to errors */
    buf_add_str(fields, "Cache-Control: no-store\r\n");

  page.node = node;
  page.fields = buf_str(fields);
  page.accept = request->is_navigation ? SPAN("text/html") : SPAN("");
  size_t len = buf_failed(fields) ? 0 : page_write(out, TEAM_RESPONSE_MAX, &page);
  buf_free(fields);
  return len;
}

size_t team_response(const struct team_request *request, const Node__Visitor *visitor, const uint8_t random[32], const char *node,
                     uint8_t out[TEAM_RESPONSE_MAX]) {
  struct buf fields = BUF_INIT(TEAM_RESPONSE_MAX);
  struct page page = choose_page(request, visitor, random, &fields);
  return write_page(request, page, &fields, node, out);
}

size_t team_response_retry(const struct team_request *request, const char *node, uint8_t out[TEAM_RESPONSE_MAX]) {
  struct buf fields = BUF_INIT(TEAM_RESPONSE_MAX);
  struct page page = {.status = request->path_is_cut ? 503 : 307, .detail = "the proxy is restarting: try again"};
  if (!request->path_is_cut)
    buf_printf(&fields, "Location: %s%s\r\n", request->origin, request->path);
  return write_page(request, page, &fields, node, out);
}
