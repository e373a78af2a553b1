#include "orca-proxy/http/head.h"

#include <ctype.h>
#include <endian.h>
#include <llhttp.h>
#include <string.h>
#include <strings.h>

bool span_is_nocase(struct span s, const char *text) {
  size_t len = strlen(text);
  return s.len == len && strncasecmp((const char *)s.at, text, len) == 0;
}

bool span_begins_nocase(struct span s, const char *text) {
  size_t len = strlen(text);
  return s.len >= len && strncasecmp((const char *)s.at, text, len) == 0;
}

bool span_same_nocase(struct span a, struct span b) {
  return a.len == b.len && strncasecmp((const char *)a.at, (const char *)b.at, a.len) == 0;
}

static const struct {
  const char *name;
} field_names[] = {[FIELD_OTHER] = {""},
#define X(id, text) [id] = {text},
                   HEAD_FIELD_IDS(X)
#undef X
};

#define FIELD_NAME_MAX 21

/* The names of each length, 0-terminated. A test compares it with the list in the header. */
static const uint8_t by_length[FIELD_NAME_MAX + 1][4] = {
    [2] = {FIELD_TE},
    [4] = {FIELD_HOST},
    [6] = {FIELD_ACCEPT, FIELD_EXPECT},
    [7] = {FIELD_UPGRADE, FIELD_REFERER, FIELD_TRAILER},
    [9] = {FIELD_FORWARDED, FIELD_X_REAL_IP},
    [10] = {FIELD_CONNECTION, FIELD_USER_AGENT, FIELD_KEEP_ALIVE},
    [14] = {FIELD_CONTENT_LENGTH, FIELD_HTTP2_SETTINGS},
    [15] = {FIELD_X_FORWARDED_FOR},
    [16] = {FIELD_PROXY_CONNECTION, FIELD_X_FORWARDED_HOST, FIELD_X_FORWARDED_PORT},
    [17] = {FIELD_TRANSFER_ENCODING, FIELD_X_FORWARDED_PROTO, FIELD_WS_KEY},
    [18] = {FIELD_X_FORWARDED_PREFIX},
    [19] = {FIELD_PROXY_AUTHORIZATION},
    [20] = {FIELD_WS_ACCEPT},
    [21] = {FIELD_WS_VERSION},
};

/* Eight bytes at a time. The bit 0x20 makes a letter lower case; of the characters of a token, it turns no other into a letter, a digit or '-'. */
static bool is_usual_spelling(struct span name, const char *text) {
  uint64_t word, wanted;
  for (size_t at = 0; name.len >= sizeof word; at += sizeof word) {
    bool last = at + sizeof word >= name.len;
    at = last ? name.len - sizeof word : at;
    memcpy(&word, name.at + at, sizeof word);
    memcpy(&wanted, text + at, sizeof wanted);
    if ((word | UINT64_C(0x2020202020202020)) != wanted)
      return false;
    if (last)
      return true;
  }
  return false;
}

static bool is_any_spelling(struct span name, const char *text) {
  for (size_t i = 0; i < name.len; i++) {
    uint8_t b = name.at[i];
    b = b == '_' ? '-' : (b >= 'A' && b <= 'Z') ? (uint8_t)(b | 0x20) : b;
    if (b != (uint8_t)text[i])
      return false;
  }
  return true;
}

enum field_id field_id_of(struct span name) {
  if (name.len > FIELD_NAME_MAX)
    return FIELD_OTHER;
  for (const uint8_t *id = by_length[name.len]; *id; id++) {
    const char *text = field_names[*id].name;
    if ((name.at[0] | 0x20) == text[0] && (is_usual_spelling(name, text) || is_any_spelling(name, text)))
      return (enum field_id) * id;
  }
  return FIELD_OTHER;
}

struct span head_value(const struct head *h, enum field_id id) {
  return h->first[id] >= 0 ? h->fields[h->first[id]].value : (struct span){NULL, 0};
}

struct span head_content_type(const struct head *h) {
  for (unsigned i = 0; i < h->count; i++)
    if (span_is_nocase(h->fields[i].name, "content-type"))
      return h->fields[i].value;
  return (struct span){NULL, 0};
}

static bool is_blank(uint8_t c) {
  return c == ' ' || c == '\t';
}

static inline struct span trim(const uint8_t *from, const uint8_t *to) {
  while (from < to && is_blank(*from))
    from++;
  while (to > from && is_blank(to[-1]))
    to--;
  return (struct span){from, (size_t)(to - from)};
}

bool head_next_token(struct span *rest, struct span *token) {
  while (rest->len) {
    const uint8_t *comma = memchr(rest->at, ',', rest->len);
    const uint8_t *end = comma ? comma : rest->at + rest->len;
    *token = trim(rest->at, end);
    size_t used = (size_t)(end - rest->at) + (comma ? 1 : 0);
    rest->at += used;
    rest->len -= used;
    if (token->len)
      return true;
  }
  return false;
}

bool head_may_be_complete(const uint8_t *data, size_t len, size_t from) {
  from = from > 3 ? from - 3 : 0;
  while (from < len) {
    const uint8_t *lf = memchr(data + from, '\n', len - from);
    if (!lf)
      return false;
    from = (size_t)(lf - data) + 1;
    if (from < len && data[from] == '\n')
      return true;
    if (from + 1 < len && data[from] == '\r' && data[from + 1] == '\n')
      return true;
  }
  return false;
}

/* ---- llhttp: it only reports where things are; all within one call, so each span comes in one piece ---- */

static int on_target(llhttp_t *p, const char *at, size_t len) {
  struct head *h = p->data;
  const uint8_t *from = h->target.at ? h->target.at : (const uint8_t *)at; /* see execute() */
  h->target = (struct span){from, (size_t)((const uint8_t *)at + len - from)};
  return 0;
}

static int on_reason(llhttp_t *p, const char *at, size_t len) {
  struct head *h = p->data;
  h->reason = (struct span){(const uint8_t *)at, len};
  return 0;
}

static int on_field(llhttp_t *p, const char *at, size_t len) {
  struct head *h = p->data;
  if (h->count == HEAD_FIELDS_MAX) {
    h->bad_status = 431;
    h->why = "too many header fields";
    return HPE_USER;
  }
  h->fields[h->count].name = (struct span){(const uint8_t *)at, len};
  h->count++;
  return 0;
}

static int on_complete(llhttp_t *p) {
  (void)p;
  return HPE_PAUSED;
}

static const llhttp_settings_t settings = {
    .on_url = on_target, .on_status = on_reason, .on_header_field = on_field, .on_headers_complete = on_complete};

static enum head_result bad(struct head *h, int status, const char *why) {
  h->bad_status = status;
  h->why = why;
  return HEAD_BAD;
}

/* Strict llhttp refuses bytes above 127 in a target, which some clients send as they are. It then reads the head again, in pieces without them;
 * target_parse() encodes them. Every other byte is judged as before. */
static llhttp_errno_t execute(struct head *h, llhttp_t *p, llhttp_type_t type, const char *at, size_t len) {
  llhttp_init(p, type, &settings);
  p->data = h;
  llhttp_errno_t rc = llhttp_execute(p, at, len);
  if (rc != HPE_INVALID_URL)
    return rc;
  const char *end = at + len, *next = llhttp_get_error_pos(p);
  h->target = (struct span){NULL, 0};
  llhttp_init(p, type, &settings);
  p->data = h;
  for (; next < end && (uint8_t)*next > ' '; next++) {
    if ((uint8_t)*next < 0x80)
      continue;
    if (next > at && (rc = llhttp_execute(p, at, (size_t)(next - at))) != HPE_OK)
      return rc;
    at = next + 1;
  }
  return llhttp_execute(p, at, (size_t)(end - at));
}

static enum head_result run(struct head *h, llhttp_t *p, llhttp_type_t type, const uint8_t *data, size_t len) {
  h->size = 0;
  h->is_request = type == HTTP_REQUEST;
  h->count = 0;
  h->method = h->target = h->reason = h->host = (struct span){NULL, 0};
  h->bad_status = 0;
  h->length = 0;
  h->expects_continue = h->upgrade = h->upgrade_websocket = false;
  memset(h->first, 0xff, sizeof h->first);
  switch (execute(h, p, type, (const char *)data, len)) {
  case HPE_PAUSED:
    h->size = (size_t)((const uint8_t *)llhttp_get_error_pos(p) - data);
    return HEAD_OK;
  case HPE_OK:
    return len >= HEAD_MAX ? bad(h, 431, "the headers are larger than 64 KiB") : HEAD_PARTIAL;
  case HPE_INVALID_VERSION:
    return bad(h, 505, "expected HTTP/1.0 or HTTP/1.1");
  case HPE_USER:
    return HEAD_BAD;
  default:
    return bad(h, 400, llhttp_get_error_reason(p));
  }
}

/* Returns the index of the first of 8 bytes that is at most CR, or 8. */
static size_t find_low_byte(const uint8_t *at) {
  const uint64_t each = UINT64_C(0x0101010101010101);
  uint64_t word;
  memcpy(&word, at, sizeof word);
  word = le64toh(word);

  uint64_t low = (word - each * ('\r' + 1)) & ~word & each * 0x80;
  return low ? (size_t)__builtin_ctzll(low) / 8 : 8;
}

/* Returns the position of the first CR, LF or NUL, or `end`. Most lines are too short for memchr() to pay off. */
static inline const uint8_t *find_line_break_or_nul(const uint8_t *at, const uint8_t *end) {
  for (size_t skipped = 8; skipped == 8 && end - at >= 8; at += skipped)
    skipped = find_low_byte(at);

  while (at < end && *at != '\r' && *at != '\n' && *at != 0)
    at++;
  return at;
}

static void identify_field(struct head *h, unsigned i) {
  struct head_field *f = &h->fields[i];
  f->id = field_id_of(f->name);
  f->named_by_connection = false;
  if (f->id != FIELD_OTHER && h->first[f->id] < 0)
    h->first[f->id] = (int16_t)i;
}

/* Everything between the start line and the blank line must be exactly NAME ":" VALUE CRLF: this refuses obs-fold, bare line feeds and white space
 * that llhttp accepts, and finds the values. `line` is where the first field must begin. */
static enum head_result walk_fields(struct head *h, const uint8_t *data, const uint8_t *line) {
  const uint8_t *end = data + h->size - 2; /* the blank line */
  if (h->size < 4 || memcmp(end - 2, "\r\n\r\n", 4) != 0)
    return bad(h, 400, "lines must end in CRLF");
  for (unsigned i = 0; i < h->count; i++) {
    struct head_field *f = &h->fields[i];
    if (f->name.at != line || f->name.len == 0 || line[f->name.len] != ':')
      return bad(h, 400, "malformed header field");
    const uint8_t *next = i + 1 < h->count ? h->fields[i + 1].name.at : end;
    const uint8_t *value = line + f->name.len + 1;
    if (next - value < 2 || next[-2] != '\r' || next[-1] != '\n')
      return bad(h, 400, "malformed header field");
    if (find_line_break_or_nul(value, data + h->size) != next - 2)
      return bad(h, 400, "header fields may not be folded");
    f->value = trim(value, next - 2);
    identify_field(h, i);
    line = next;
  }
  if (line != end)
    return bad(h, 400, "malformed header field");
  return HEAD_OK;
}

static bool parse_length(struct span s, uint64_t *ret) {
  if (s.len == 0 || s.len > 18)
    return false;
  uint64_t v = 0;
  for (size_t i = 0; i < s.len; i++) {
    if (s.at[i] < '0' || s.at[i] > '9')
      return false;
    v = v * 10 + (uint64_t)(s.at[i] - '0');
  }
  *ret = v;
  return true;
}

struct connection_options {
  bool close, keep_alive, upgrade;
};

/* Marks the fields named in Connection as hop-by-hop, except for those that determine host and framing. */
static void read_connection(struct head *h, struct connection_options *o) {
  for (int i = h->first[FIELD_CONNECTION]; i >= 0 && i < (int)h->count; i++) {
    if (h->fields[i].id != FIELD_CONNECTION)
      continue;
    struct span rest = h->fields[i].value, token;
    while (head_next_token(&rest, &token)) {
      if (span_is_nocase(token, "close"))
        o->close = true;
      else if (span_is_nocase(token, "keep-alive"))
        o->keep_alive = true;
      else if (span_is_nocase(token, "upgrade"))
        o->upgrade = true;
      else
        for (unsigned k = 0; k < h->count; k++)
          if (span_same_nocase(h->fields[k].name, token))
            h->fields[k].named_by_connection = true;
    }
  }
}

struct counts {
  unsigned host, length, transfer, expect, upgrade;
};

static void count_fields(const struct head *h, struct counts *n) {
  uint8_t of[FIELD_ID_COUNT] = {0};
  static_assert(HEAD_FIELDS_MAX <= UINT8_MAX, "a count must fit");
  for (unsigned i = 0; i < h->count; i++)
    of[h->fields[i].id]++;

  *n = (struct counts){.host = of[FIELD_HOST],
                       .length = of[FIELD_CONTENT_LENGTH],
                       .transfer = of[FIELD_TRANSFER_ENCODING],
                       .expect = of[FIELD_EXPECT],
                       .upgrade = of[FIELD_UPGRADE]};
}

/* Returns whether the first field with that id is written with '_' instead of '-': some servers would treat it as the same field. */
static bool is_disguised(const struct head *h, enum field_id id) {
  return h->first[id] >= 0 && memchr(h->fields[h->first[id]].name.at, '_', h->fields[h->first[id]].name.len);
}

/* Determines the framing of the body, for requests and answers. Returns -1 when it is invalid. */
static int read_framing(struct head *h, const struct counts *n) {
  h->body = BODY_NONE;
  if (n->length > 1 || n->transfer > 1 || (n->length && n->transfer) || is_disguised(h, FIELD_CONTENT_LENGTH) ||
      is_disguised(h, FIELD_TRANSFER_ENCODING))
    return -1;
  if (n->length) {
    if (!parse_length(head_value(h, FIELD_CONTENT_LENGTH), &h->length))
      return -1;
    h->body = h->length ? BODY_LENGTH : BODY_NONE;
  }
  if (n->transfer) {
    if (h->minor == 0 || !span_is_nocase(head_value(h, FIELD_TRANSFER_ENCODING), "chunked"))
      return -1;
    h->body = BODY_CHUNKED;
  }
  return 0;
}

bool head_list_has(struct span list, struct span token) {
  for (struct span one; head_next_token(&list, &one);)
    if (span_same_nocase(one, token))
      return true;
  return false;
}

/* Whether a tunnel may be opened for each protocol of the list. Those that carry HTTP may not: its requests would pass by routes and rules. */
static bool are_other_protocols(struct span list) {
  struct span name;
  bool any = false;
  while (head_next_token(&list, &name)) {
    for (size_t i = 0; i < name.len; i++)
      if (!isalnum(name.at[i]) && !strchr("-._+/", name.at[i]))
        return false;
    const uint8_t *slash = memchr(name.at, '/', name.len);
    name.len = slash ? (size_t)(slash - name.at) : name.len; /* without its version */
    if (span_begins_nocase(name, "h2") || span_is_nocase(name, "http") || span_is_nocase(name, "tls"))
      return false;
    any = true;
  }
  return any;
}

/* RFC 9110 section 7.8, and RFC 6455 section 4.1. An upgrade that is not passed on is hop-by-hop: the request is an ordinary one. */
static void read_upgrade(struct head *h) {
  struct span list = head_value(h, FIELD_UPGRADE);
  if (head_list_has(list, SPAN("websocket")))
    h->upgrade = h->upgrade_websocket =
        h->method_id == HTTP_GET && h->body == BODY_NONE && head_value(h, FIELD_WS_KEY).len == 24 && h->first[FIELD_WS_VERSION] >= 0;
  else
    h->upgrade = h->body != BODY_CHUNKED && are_other_protocols(list);
}

enum head_result head_parse_request(struct head *h, const uint8_t *data, size_t len) {
  llhttp_t p;
  enum head_result r = run(h, &p, HTTP_REQUEST, data, len < HEAD_MAX ? len : HEAD_MAX);
  if (r != HEAD_OK)
    return r;
  if (p.http_major != 1 || p.http_minor > 1)
    return bad(h, 505, "expected HTTP/1.0 or HTTP/1.1");
  h->minor = p.http_minor;
  h->method_id = p.method;
  const char *name = llhttp_method_name((llhttp_method_t)p.method);
  size_t name_len = strlen(name);
  /* METHOD SP target SP HTTP/1.x CRLF, single spaces; before it only blank lines (RFC 9112 section 2.2). */
  const uint8_t *end = h->target.at + h->target.len;
  if (!h->target.len || (size_t)(h->target.at - data) < name_len + 1 || h->target.at[-1] != ' ' || data + h->size - end < 13 ||
      memcmp(end, p.http_minor ? " HTTP/1.1\r\n" : " HTTP/1.0\r\n", 11) != 0)
    return bad(h, 400, "malformed request line");
  h->method = (struct span){h->target.at - 1 - name_len, name_len};
  if (memcmp(h->method.at, name, name_len) != 0)
    return bad(h, 400, "malformed request line");
  for (const uint8_t *c = data; c < h->method.at; c += 2)
    if (h->method.at - c < 2 || c[0] != '\r' || c[1] != '\n')
      return bad(h, 400, "malformed request line");
  if ((r = walk_fields(h, data, end + 11)) != HEAD_OK)
    return r;

  struct counts n = {0};
  count_fields(h, &n);
  if (n.host > 1)
    return bad(h, 400, "more than one Host header");
  if (n.host)
    h->host = head_value(h, FIELD_HOST);
  else if (h->minor == 1)
    return bad(h, 400, "HTTP/1.1 requires a Host header");
  if (read_framing(h, &n) < 0)
    return bad(h, 400, "ambiguous or unknown body framing");

  struct connection_options o = {0};
  read_connection(h, &o);
  h->keep_alive = h->minor == 1 ? !o.close : o.keep_alive && !o.close;
  if (n.expect && h->minor == 1) {
    if (n.expect > 1 || !span_is_nocase(head_value(h, FIELD_EXPECT), "100-continue"))
      return bad(h, 417, "only Expect: 100-continue is supported");
    h->expects_continue = h->body != BODY_NONE;
  }
  if (o.upgrade && h->minor == 1 && n.upgrade == 1)
    read_upgrade(h);
  switch (h->method_id) {
  case HTTP_GET:
    h->idempotent = !h->upgrade_websocket;
    break;
  case HTTP_HEAD:
  case HTTP_OPTIONS:
  case HTTP_PUT:
  case HTTP_DELETE:
  case HTTP_PROPFIND:
  case HTTP_SEARCH:
  case HTTP_REPORT:
    h->idempotent = true;
    break;
  default:
    h->idempotent = false;
  }
  return HEAD_OK;
}

/* RFC 9112 section 6.3, points 1 and 8. Call it after read_framing(). */
static enum body_kind answer_body(const struct head *h, bool to_head) {
  if (to_head || h->status < 200 || h->status == 204 || h->status == 304)
    return BODY_NONE;
  return h->body == BODY_NONE && h->first[FIELD_CONTENT_LENGTH] < 0 ? BODY_UNTIL_CLOSE : h->body;
}

enum head_result head_parse_answer(struct head *h, const uint8_t *data, size_t len, bool to_head) {
  llhttp_t p;
  enum head_result r = run(h, &p, HTTP_RESPONSE, data, len < HEAD_MAX ? len : HEAD_MAX);
  if (r != HEAD_OK) {
    if (r == HEAD_BAD)
      h->bad_status = 502;
    return r;
  }
  h->minor = p.http_minor;
  h->status = p.status_code;
  if (p.http_major != 1 || p.http_minor > 1 || h->status < 100 || h->status > 599)
    return bad(h, 502, "not an HTTP/1 response");
  /* HTTP/1.x SP status [SP reason] CRLF */
  const uint8_t *eol = memchr(data, '\n', h->size);
  if (!eol || eol - data < 13 || eol[-1] != '\r' || memcmp(data, p.http_minor ? "HTTP/1.1 " : "HTTP/1.0 ", 9) != 0)
    return bad(h, 502, "malformed status line");
  if (data + 12 != eol - 1 && data[12] != ' ')
    return bad(h, 502, "malformed status line");
  for (const uint8_t *c = data + 12; c < eol - 1; c++)
    if (*c < 0x20 && *c != '\t')
      return bad(h, 502, "malformed status line");
  h->reason = trim(data + 12, eol - 1);
  if ((r = walk_fields(h, data, eol + 1)) != HEAD_OK) {
    h->bad_status = 502;
    return r;
  }

  struct counts n = {0};
  count_fields(h, &n);
  if (read_framing(h, &n) < 0)
    return bad(h, 502, "ambiguous or unknown body framing in the response");
  struct connection_options o = {0};
  read_connection(h, &o);
  h->keep_alive = h->minor == 1 ? !o.close : o.keep_alive && !o.close;
  h->body = answer_body(h, to_head);
  if (h->body == BODY_UNTIL_CLOSE)
    h->keep_alive = false;
  h->upgrade = h->status == 101 && o.upgrade && n.upgrade == 1 && are_other_protocols(head_value(h, FIELD_UPGRADE));
  h->upgrade_websocket = h->upgrade && span_is_nocase(head_value(h, FIELD_UPGRADE), "websocket");
  return HEAD_OK;
}

/* ---- heads that the proxy has written ---- */

/* Removes the next line from *rest, and stores it without its CRLF. Returns false if there is no such line, or it has a bare LF or a NUL. */
static bool next_line(struct span *rest, struct span *line) {
  size_t len = (size_t)(find_line_break_or_nul(rest->at, rest->at + rest->len) - rest->at);
  if (len + 2 > rest->len || memcmp(rest->at + len, "\r\n", 2) != 0)
    return false;

  *line = (struct span){rest->at, len};
  *rest = (struct span){rest->at + len + 2, rest->len - len - 2};
  return true;
}

static bool split_own(struct head *h, const uint8_t *data, size_t len, struct span *start_line) {
  struct span rest = {data, len < HEAD_MAX ? len : HEAD_MAX}, line;
  if (!next_line(&rest, start_line))
    return false;

  memset(h->first, 0xff, sizeof h->first);
  for (h->count = 0;; h->count++) {
    if (!next_line(&rest, &line))
      return false;
    if (!line.len)
      break;

    const uint8_t *colon = memchr(line.at, ':', line.len);
    if (!colon || colon == line.at || h->count == HEAD_FIELDS_MAX)
      return false;
    h->fields[h->count].name = (struct span){line.at, (size_t)(colon - line.at)};
    h->fields[h->count].value = trim(colon + 1, line.at + line.len);
    identify_field(h, h->count);
  }

  struct counts n;
  count_fields(h, &n);
  h->size = (size_t)(rest.at - data);
  h->minor = 1;
  h->length = 0;
  h->host = head_value(h, FIELD_HOST);
  return read_framing(h, &n) == 0;
}

bool head_split_own_request(struct head *h, const uint8_t *data, size_t len) {
  const struct span version = SPAN(" HTTP/1.1");
  struct span line;
  if (!split_own(h, data, len, &line) || line.len < version.len)
    return false;

  const uint8_t *end = line.at + line.len - version.len;
  const uint8_t *space = memchr(line.at, ' ', line.len - version.len);
  if (!space || memcmp(end, version.at, version.len) != 0)
    return false;

  h->method = (struct span){line.at, (size_t)(space - line.at)};
  h->target = (struct span){space + 1, (size_t)(end - space - 1)};
  return true;
}

bool head_split_own_answer(struct head *h, const uint8_t *data, size_t len, bool to_head) {
  const struct span version = SPAN("HTTP/1.1 ");
  struct span line;
  uint64_t status;
  if (!split_own(h, data, len, &line) || line.len < version.len + 3 || memcmp(line.at, version.at, version.len) != 0)
    return false;
  if (!parse_length((struct span){line.at + version.len, 3}, &status) || status < 100 || status > 599)
    return false;

  h->status = (unsigned)status;
  h->body = answer_body(h, to_head);
  return true;
}

struct span head_cookie(const struct head *h, const char *name) {
  size_t name_len = strlen(name);
  for (unsigned i = 0; i < h->count; i++) {
    if (!span_is_nocase(h->fields[i].name, "cookie"))
      continue;
    const uint8_t *at = h->fields[i].value.at, *end = at + h->fields[i].value.len;
    while (at < end) {
      const uint8_t *semicolon = memchr(at, ';', (size_t)(end - at)), *stop = semicolon ? semicolon : end;
      while (at < stop && *at == ' ')
        at++;
      if ((size_t)(stop - at) > name_len && memcmp(at, name, name_len) == 0 && at[name_len] == '=')
        return (struct span){at + name_len + 1, (size_t)(stop - at) - name_len - 1};
      at = stop + 1;
    }
  }
  return (struct span){NULL, 0};
}

struct span head_named_value(const struct head *h, const char *name) {
  for (unsigned i = 0; i < h->count; i++)
    if (span_is_nocase(h->fields[i].name, name))
      return h->fields[i].value;
  return (struct span){NULL, 0};
}
