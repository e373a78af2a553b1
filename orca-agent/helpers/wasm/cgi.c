#include "orca-agent/helpers/wasm/cgi.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"

#define VARIABLES 16 /* besides headers */
#define HEADERS_MAX 100
#define NO_HEADERS "the output has no headers: print \"Content-Type: text/plain\" and an empty line before the body"

/* ---- the environment ---- */

static int hex(char c) {
  return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

/* Appends the path with %XX decoded, and a NUL. */
static int decode_path(const char *path, size_t len, struct buf *to, struct err *err) {
  size_t start = to->len;
  for (size_t i = 0; i < len; i++) {
    bool escaped = path[i] == '%' && i + 2 < len;
    int high = escaped ? hex(path[i + 1]) : -1, low = escaped ? hex(path[i + 2]) : -1;
    if (high >= 0 && low >= 0) {
      buf_add_byte(to, (uint8_t)(high << 4 | low));
      i += 2;
    } else {
      buf_add_byte(to, (uint8_t)path[i]);
    }
  }
  if (buf_failed(to))
    return err_set(err, ERR_MEMORY, "out of memory for a request");
  if (memchr(to->data + start, 0, to->len - start) || !pb_utf8_valid((const char *)to->data + start, to->len - start))
    return err_set(err, ERR_INVALID, "the path is not valid UTF-8");
  return buf_add_byte(to, 0);
}

static void add(struct cgi_env *env, const char *name, const char *value) {
  env->names[env->count] = name;
  env->values[env->count++] = value;
}

/* "X-Forwarded-For" → "HTTP_X_FORWARDED_FOR". `text` has room for all of them: it never moves. */
static const char *header_variable(struct buf *text, const char *name, bool trigger) {
  const char *at = (const char *)text->data + text->len;
  if (!trigger || strncasecmp(name, "Orca-", 5) != 0)
    buf_add_str(text, "HTTP_");
  for (; *name; name++)
    buf_add_byte(text, *name == '-' ? '_' : (uint8_t)toupper((unsigned char)*name));
  buf_add_byte(text, 0);
  return at;
}

/* "" when absent */
static const char *header(const struct cgi_request *r, const char *name) {
  for (size_t i = 0; i < r->header_count; i++)
    if (strcasecmp(r->headers[i].name, name) == 0)
      return r->headers[i].value;
  return "";
}

/* What the proxy says of the client's connection; it has removed the client's own values of these fields. */
static void add_connection(const struct cgi_request *r, struct cgi_env *env) {
  const char *client = header(r, "X-Real-IP"), *host = header(r, "Host"), *colon = strrchr(host, ':');
  bool https = strcasecmp(header(r, "X-Forwarded-Proto"), "https") == 0;
  bool has_port = colon && colon[1] && !colon[1 + strspn(colon + 1, "0123456789")];
  if (!*client || client[strspn(client, "0123456789abcdefABCDEF.:")])
    client = r->peer ? r->peer : "127.0.0.1";
  add(env, "REMOTE_ADDR", client);
  add(env, "REMOTE_HOST", client);
  add(env, "SERVER_PORT", has_port ? colon + 1 : https ? "443" : "80");
  add(env, "SERVER_SOFTWARE", "orca");
  add(env, "REQUEST_SCHEME", https ? "https" : "http");
  if (https)
    add(env, "HTTPS", "on");
}

static void add_headers(const struct cgi_request *r, struct buf *text, struct cgi_env *env) {
  for (size_t i = 0; i < r->header_count; i++) {
    const char *name = r->headers[i].name, *value = r->headers[i].value;
    /* HTTP_PROXY is how programs are told which proxy to use: no client may say that. X_User would pass for X-User. */
    if (strchr(name, '_') || strcasecmp(name, "Proxy") == 0 || strcasecmp(name, "Content-Type") == 0 || strcasecmp(name, "Content-Length") == 0 ||
        !pb_utf8_valid(value, strlen(value)))
      continue;
    add(env, header_variable(text, name, r->trigger), value);
  }
}

int cgi_env_make(const struct cgi_request *r, const struct cgi_env *own, struct cgi_env *ret, struct err *err) {
  size_t room = strlen(r->target) * 2 + 512, count = own->count + r->header_count + VARIABLES;
  for (size_t i = 0; i < r->header_count; i++)
    room += strlen(r->headers[i].name) + 8;
  struct buf text = BUF_INIT(room);
  struct cgi_env env = {.names = calloc(count, sizeof *env.names), .values = calloc(count, sizeof *env.values)};
  const char *query = strchr(r->target, '?');
  if (!env.names || !env.values || buf_reserve(&text, room) < 0)
    err_set(err, ERR_MEMORY, "out of memory for a request");
  else if (decode_path(r->target, query ? (size_t)(query - r->target) : strlen(r->target), &text, err) == 0) {
    memcpy(env.names, own->names, own->count * sizeof *env.names);
    memcpy(env.values, own->values, own->count * sizeof *env.values);
    env.count = own->count;
    const char *host = header(r, "Host"), *type = header(r, "Content-Type");
    const char *length = (const char *)text.data + text.len;
    buf_printf(&text, "%zu", r->body_len);
    buf_add_byte(&text, 0);
    add(&env, "GATEWAY_INTERFACE", "CGI/1.1");
    add(&env, "SERVER_PROTOCOL", "HTTP/1.1");
    add(&env, "REQUEST_METHOD", r->method);
    add(&env, "SCRIPT_NAME", "");
    add(&env, "PATH_INFO", (const char *)text.data);
    add(&env, "REQUEST_URI", r->target);
    add(&env, "QUERY_STRING", query ? query + 1 : "");
    add(&env, "SERVER_NAME", host);
    if (r->body_len)
      add(&env, "CONTENT_LENGTH", length);
    if (*type && pb_utf8_valid(type, strlen(type)))
      add(&env, "CONTENT_TYPE", type);
    add_connection(r, &env);
    add_headers(r, &text, &env);
    if (!buf_failed(&text)) {
      env.text = (char *)buf_take(&text, NULL);
      *ret = env;
      return 0;
    }
    err_set(err, ERR_MEMORY, "out of memory for a request");
  }
  buf_free(&text);
  free(env.names);
  free(env.values);
  return -1;
}

int cgi_env_own(char *const *environment, struct cgi_env *ret, struct err *err) {
  size_t count = 0, room = 0;
  for (; environment[count]; count++)
    room += strlen(environment[count]) + 1;
  struct cgi_env env = {.names = calloc(count + 1, sizeof *env.names), .values = calloc(count + 1, sizeof *env.values), .text = malloc(room + 1)};
  if (!env.names || !env.values || !env.text) {
    cgi_env_free(&env);
    return err_set(err, ERR_MEMORY, "out of memory for the environment");
  }
  char *at = env.text;
  for (size_t i = 0; i < count; i++) {
    size_t len = strlen(environment[i]) + 1;
    char *name = memcpy(at, environment[i], len), *equals = strchr(name, '=');
    if (!equals || !pb_utf8_valid(name, len - 1))
      continue;
    *equals = 0;
    add(&env, name, equals + 1);
    at += len;
  }
  *ret = env;
  return 0;
}

void cgi_env_free(struct cgi_env *env) {
  free(env->names);
  free(env->values);
  free(env->text);
  *env = (struct cgi_env){0};
}

/* ---- the answer ---- */

static const char *reason_of(int status) {
  static const struct {
    int status;
    const char *text;
  } known[] = {{200, "OK"},        {201, "Created"},   {202, "Accepted"},           {204, "No Content"},  {301, "Moved Permanently"},
               {302, "Found"},     {303, "See Other"}, {304, "Not Modified"},       {400, "Bad Request"}, {401, "Unauthorized"},
               {403, "Forbidden"}, {404, "Not Found"}, {405, "Method Not Allowed"}, {409, "Conflict"},    {500, "Internal Server Error"}};
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    if (known[i].status == status)
      return known[i].text;
  return "Status";
}

static bool is_token(const char *text, size_t len) {
  for (size_t i = 0; i < len; i++)
    if (!isalnum((unsigned char)text[i]) && (!text[i] || !strchr("!#$%&'*+-.^_`|~", text[i])))
      return false;
  return len > 0;
}

static bool is_value(const char *text, size_t len) {
  for (size_t i = 0; i < len; i++)
    if ((unsigned char)text[i] < ' ' && text[i] != '\t')
      return false;
  return true;
}

static bool named(const char *name, size_t len, const char *other) {
  return len == strlen(other) && strncasecmp(name, other, len) == 0;
}

/* "404 Not Found"; 0: it is none that a response can have. */
static int read_status(const char *value, size_t len) {
  if (len < 3 || !isdigit((unsigned char)value[0]) || !isdigit((unsigned char)value[1]) || !isdigit((unsigned char)value[2]) ||
      (len > 3 && value[3] != ' '))
    return 0;
  int status = (value[0] - '0') * 100 + (value[1] - '0') * 10 + value[2] - '0';
  return status >= 200 && status < 600 ? status : 0;
}

int cgi_answer_read(const uint8_t *output, size_t len, struct cgi_answer *ret, struct buf *head, struct err *err) {
  const char *at = (const char *)output, *end = at + len;
  struct buf headers = BUF_INIT(256 << 10);
  int status = 0, rc = -1;
  bool location = false;
  for (size_t count = 0;; count++) {
    const char *newline = at < end ? memchr(at, '\n', (size_t)(end - at)) : NULL;
    if (!newline) {
      err_set(err, ERR_INVALID, NO_HEADERS);
      break;
    }
    size_t line = (size_t)(newline - at) - (newline > at && newline[-1] == '\r');
    if (!line) {
      at = newline + 1;
      rc = 0;
      break;
    }
    const char *colon = memchr(at, ':', line);
    size_t name = colon ? (size_t)(colon - at) : 0;
    const char *value = colon ? colon + 1 : at;
    while (value < at + line && *value == ' ')
      value++;
    size_t value_len = (size_t)(at + line - value);
    if (!colon && !count) {
      err_set(err, ERR_INVALID, NO_HEADERS);
      break;
    }
    if (!is_token(at, name) || !is_value(value, value_len) || count == HEADERS_MAX) {
      err_set(err, ERR_INVALID, "output line %zu is not a header (\"Name: value\"): end the headers with an empty line", count + 1);
      break;
    }
    if (named(at, name, "Status")) {
      if (!(status = read_status(value, value_len))) {
        err_set(err, ERR_INVALID, "invalid Status header: use the form \"Status: 404 Not Found\"");
        break;
      }
    } else if (!named(at, name, "Content-Length") && !named(at, name, "Connection") && !named(at, name, "Transfer-Encoding") &&
               !named(at, name, "Keep-Alive") && !named(at, name, "Upgrade")) {
      location |= named(at, name, "Location");
      buf_printf(&headers, "%.*s: %.*s\r\n", (int)name, at, (int)value_len, value);
    }
    at = newline + 1;
  }
  if (rc == 0) {
    status = status ? status : location ? 302 : 200;
    buf_printf(head, "HTTP/1.1 %d %s\r\n", status, reason_of(status));
    buf_add(head, headers.data, headers.len);
    if (buf_failed(&headers) || buf_failed(head))
      rc = err_set(err, ERR_TOO_LARGE, "the response headers are larger than %d KiB", 256);
    *ret = (struct cgi_answer){.status = status, .body = (const uint8_t *)at, .body_len = (size_t)(end - at)};
  }
  buf_free(&headers);
  return rc;
}
