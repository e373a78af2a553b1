#include "orca-apiserver/rest/request.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

#define REPLY_MAX ((size_t)64 << 20)
#define FAULTS_MAX 1000u /* further faults are only counted, to limit the size of the response */

struct api_request *api_request_new(struct api *api, const char *method, const char *path) {
  struct api_request *r = xcalloc(1, sizeof *r);
  r->api = api;
  r->refs = 1;
  r->body.cap = API_BODY_MAX;
  r->archive = -1;
  r->out.cap = REPLY_MAX;
  r->method = xstrdup(method);
  r->path = xstrdup(path);
  return r;
}

struct api_request *api_request_ref(struct api_request *r) {
  r->refs++;
  return r;
}

void api_request_unref(struct api_request *r) {
  if (!r || --r->refs)
    return;
  if (r->stream)
    r->stream->free(r->stream_arg);
  for (size_t i = 0; i < r->query_count; i++) {
    free(r->query[i].key);
    free(r->query[i].value);
  }
  json_decref(r->json);
  buf_free(&r->body);
  if (r->archive >= 0)
    close(r->archive);
  buf_free(&r->out);
  free(r->last_event_id);
  free(r->if_match);
  free(r->source);
  free(r->etag);
  free(r->location);
  free(r->method);
  free(r->path);
  free(r);
}

int api_request_add_query(struct api_request *r, const char *key, const char *value) {
  r->query_cut = r->query_count == API_QUERY_MAX;
  if (r->query_cut)
    return -1;
  r->query[r->query_count++] = (struct api_query){xstrdup(key), xstrdup(value ? value : "")};
  return 0;
}

const char *api_request_query(const struct api_request *r, const char *key) {
  for (size_t i = 0; i < r->query_count; i++)
    if (strcmp(r->query[i].key, key) == 0)
      return r->query[i].value;
  return NULL;
}

const char *api_request_header(struct api_request *r, const char *name) {
  return r->header ? r->header(r, name) : NULL;
}

static bool is_true(const char *value) {
  return !*value || strcasecmp(value, "true") == 0 || strcmp(value, "1") == 0 || strcasecmp(value, "yes") == 0;
}

static bool is_false(const char *value) {
  return strcasecmp(value, "false") == 0 || strcmp(value, "0") == 0 || strcasecmp(value, "no") == 0;
}

bool api_request_flag(const struct api_request *r, const char *key) {
  const char *value = api_request_query(r, key);
  return value && is_true(value);
}

bool api_parse_number(const char *text, uint64_t *ret) {
  if (!*text || text[strspn(text, "0123456789")])
    return false;
  *ret = strtoull(text, NULL, 10);
  return true;
}

/* The type of a parameter in "dry_run:boolean wait:boolean"; NULL: the route has no such parameter. */
static const char *type_of(const char *query, const char *key) {
  size_t len = strlen(key);
  for (const char *p = query; *p; p += strcspn(p, " "), p += strspn(p, " "))
    if (strncmp(p, key, len) == 0 && p[len] == ':')
      return p + len + 1;
  return NULL;
}

int api_request_check_query(const struct api_request *r, struct err *err) {
  if (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0)
    return 0;
  for (size_t i = 0; i < r->query_count; i++) {
    const char *key = r->query[i].key, *type = type_of(r->route->query, key);
    char takes[200] = "";
    for (const char *p = r->route->query; *p; p += strcspn(p, " "), p += strspn(p, " "))
      snprintf(takes + strlen(takes), sizeof takes - strlen(takes), "%s%.*s", *takes ? ", " : ": valid parameters are ", (int)strcspn(p, ":"), p);
    if (!type)
      return err_set(err, ERR_INVALID, "query: unknown parameter %.60s%s", key, takes);
    if (strncmp(type, "boolean", 7) == 0 && !is_true(r->query[i].value) && !is_false(r->query[i].value))
      return err_set(err, ERR_INVALID, "query: %s: must be true or false", key);
  }
  return 0;
}

/* ---- answers ---- */

struct api_json api_reply_json(struct api_request *r, int status) {
  buf_reset(&r->out);
  r->out.cap = REPLY_MAX;
  r->status = status;
  r->content_type = "application/json";
  struct api_json json = {.out = &r->out};
  api_json_object(&json, NULL);
  return json;
}

static void finish_reply(struct api_request *r) {
  r->answered = true;
  api_audit_reply(r);
  if (r->wake)
    r->wake(r);
}

void api_reply_end(struct api_request *r) {
  buf_add(&r->out, "}\n", 2);
  if (buf_failed(&r->out)) {
    buf_free(&r->out);
    r->out.cap = REPLY_MAX;
    r->status = 503;
    buf_add_str(&r->out, "{\"error\":\"not enough memory for the response\",\"code\":\"out_of_memory\"}\n");
  }
  finish_reply(r);
}

void api_reply_one(struct api_request *r, const char *key, const char *text) {
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, key, text);
  api_reply_end(r);
}

void api_reply_text(struct api_request *r, int status, const char *content_type) {
  r->status = status;
  r->content_type = content_type;
  finish_reply(r);
}

void api_reply_stream(struct api_request *r, const struct api_stream_ops *ops, void *arg) {
  r->status = 200;
  r->content_type = "text/event-stream";
  r->stream = ops;
  r->stream_arg = arg;
  finish_reply(r);
}

void api_reply_upgrade(struct api_request *r, const char *accept, const char *protocol, const struct api_upgrade_ops *ops, void *arg) {
  r->status = 101;
  snprintf(r->accept, sizeof r->accept, "%s", accept);
  r->upgrade_protocol = protocol;
  r->upgrade = ops;
  r->upgrade_arg = arg;
  finish_reply(r);
}

void api_stream_link(struct api_request *r) {
  struct api *api = r->api;
  r->next_stream = api->streams;
  if (r->next_stream)
    r->next_stream->prev_stream = r;
  api->streams = r;
  api->stream_count++;
}

void api_stream_unlink(struct api_request *r) {
  struct api *api = r->api;
  if (r->prev_stream)
    r->prev_stream->next_stream = r->next_stream;
  else if (api->streams == r)
    api->streams = r->next_stream;
  else
    return;
  if (r->next_stream)
    r->next_stream->prev_stream = r->prev_stream;
  r->next_stream = r->prev_stream = NULL;
  api->stream_count--;
}

void api_stream_wake(struct api_request *r) {
  if (r->wake)
    r->wake(r);
}

static void begin_error(struct api_request *r, struct api_json *json, int status, const char *code, const char *text) {
  *json = api_reply_json(r, status);
  if ((r->status == 503 || r->status == 429) && !r->retry_after)
    r->retry_after = 1;
  char line[sizeof r->audit.result];
  snprintf(line, sizeof line, "%s: %s", code, text);
  if (pb_utf8_valid(text, strlen(text))) {
    api_json_str(json, "error", text);
  } else { /* invalid UTF-8 from the client: return only its ASCII characters */
    char ascii[512];
    api_text_copy(ascii, sizeof ascii, text);
    for (char *p = ascii; *p; p++)
      if ((unsigned char)*p >= 0x80)
        *p = '?';
    api_json_str(json, "error", ascii);
    snprintf(line, sizeof line, "%s: %.100s", code, ascii);
  }
  api_text_copy(r->audit.result, sizeof r->audit.result, line);
  api_json_str(json, "code", code);
}

static void fail_head(struct api_request *r, struct api_json *json, enum err_code code, const char *text) {
  begin_error(r, json, err_code_http(code), err_code_text(code), text);
}

void api_fail_precondition(struct api_request *r, const char *message) {
  struct api_json json;
  begin_error(r, &json, 412, "precondition_failed", message);
  api_reply_end(r);
}

void api_fail(struct api_request *r, const struct err *err) {
  struct api_json json;
  fail_head(r, &json, err->code, err->msg);
  api_reply_end(r);
}

void api_fail_with(struct api_request *r, enum err_code code, const char *fmt, ...) {
  char text[512];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(text, sizeof text, fmt, ap);
  va_end(ap);
  struct err err;
  err_set(&err, code, "%s", text);
  api_fail(r, &err);
}

void api_fault(struct spec_faults *faults, const char *path, const char *message) {
  spec_fault_add(faults, "", 0, 0, path, "%s", message);
}

/* That of a Compose file begins with its line. */
static const char *fault_path(const struct spec_fault *fault, char out[400]) {
  if (!*fault->file)
    return fault->path;
  snprintf(out, 400, "%.150s:%u: %.200s", fault->file, fault->line, fault->path);
  pb_make_utf8(out);
  return out;
}

void api_fail_faults(struct api_request *r, enum err_code code, const struct spec_faults *faults) {
  struct api_json json;
  char text[512], path[400];
  if (faults->count == 1)
    text_format_elided(text, sizeof text, "%s%s%s", fault_path(&faults->list[0], path), *faults->list[0].path ? ": " : "", faults->list[0].message);
  else
    snprintf(text, sizeof text, "%zu errors", faults->count);
  fail_head(r, &json, code, text);
  api_json_array(&json, "details");
  for (size_t i = 0; i < faults->count && i < FAULTS_MAX; i++) {
    api_json_object(&json, NULL);
    api_json_str(&json, "path", fault_path(&faults->list[i], path));
    api_json_str(&json, "message", faults->list[i].message);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- the body ---- */

/* jansson's parser is recursive, and 3 bytes "{}," become 200: refuse bodies that are nested deeper, or have more values, than any valid one. */
static int check_shape(const uint8_t *data, size_t len, struct err *err) {
  unsigned depth = 0, parts = 0;
  bool in_string = false;
  for (size_t i = 0; i < len; i++) {
    uint8_t c = data[i];
    if (in_string) {
      if (c == '\\')
        i++;
      else if (c == '"')
        in_string = false;
    } else if (c == '"') {
      in_string = true;
    } else if ((c == '[' || c == '{') && ++depth > API_BODY_DEPTH) {
      return err_set(err, ERR_INVALID, "body: nested deeper than %d levels", API_BODY_DEPTH);
    } else if ((c == ']' || c == '}') && depth) {
      depth--;
    }
    if (!in_string && (c == '[' || c == '{' || c == ',') && ++parts > API_BODY_PARTS)
      return err_set(err, ERR_TOO_LARGE, "body: more than %u values", API_BODY_PARTS);
  }
  return 0;
}

/* jansson's messages quote the body, which may contain secrets; errors are written to the audit log. */
static const char *parse_error_text(const json_error_t *fault) {
  switch (json_error_code(fault)) {
  case json_error_duplicate_key:
    return "a duplicate key";
  case json_error_invalid_utf8:
    return "not UTF-8";
  case json_error_null_character:
  case json_error_null_byte_in_key:
    return "a NUL character";
  case json_error_numeric_overflow:
    return "a number that is too large";
  case json_error_premature_end_of_input:
    return "unexpected end";
  case json_error_end_of_input_expected:
    return "unexpected trailing data";
  default:
    return "not JSON";
  }
}

json_t *api_parse_object(const struct buf *body, struct err *err) {
  if (body->len && check_shape(body->data, body->len, err) < 0)
    return NULL;

  json_error_t fault = {0};
  json_t *json = body->len ? json_loadb((const char *)body->data, body->len, JSON_REJECT_DUPLICATES, &fault) : json_null();
  if (json_is_object(json))
    return json;

  if (json)
    err_set(err, ERR_INVALID, "body: a JSON object is required");
  else
    err_set(err, ERR_INVALID, "body: line %d, column %d: %s", fault.line, fault.column, parse_error_text(&fault));
  json_decref(json);
  return NULL;
}

int api_request_parse(struct api_request *r, struct err *err) {
  r->json = api_parse_object(&r->body, err);
  if (!r->json)
    return -1;

  buf_free(&r->body); /* the parsed tree is sufficient */
  return 0;
}
