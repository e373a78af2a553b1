/* wasi:http/outgoing-handler and its types: the requests that a component makes. All resources of one request share its http_transfer. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orca-agent/helpers/wasm/component_host.h"
#include "orca-agent/helpers/wasm/fields.h"

#define TEXT_MAX ((size_t)64 << 10) /* of a method, an authority or a path */

/* NULL: the call ends with *error. */
static struct http_transfer *transfer_of(struct host *h, const value_t *arg, enum resource_kind kind, wasmtime_error_t **error) {
  const struct resource *r = resource_of(h, arg, kind, NULL, error);
  return r ? r->transfer : NULL;
}

static wasmtime_error_t *fields_value(struct host *h, const struct buf *from, value_t *ret) {
  struct resource *copy;
  wasmtime_error_t *error = value_new_resource(h, RESOURCE_FIELDS, &copy, ret);
  if (!error)
    buf_add(&copy->fields, from->data, from->len);
  return error;
}

/* ---- outgoing-request ---- */

static wasmtime_error_t *request_new(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  uint32_t number;
  const struct resource *fields = resource_of(h, &args[0], RESOURCE_FIELDS, &number, &error);
  if (!fields)
    return error;
  struct http_transfer *t = http_transfer_new(&h->client);
  buf_add(&t->fields, fields->fields.data, fields->fields.len);
  resource_drop(h, number);
  error = value_new_part(h, RESOURCE_OUTGOING_REQUEST, t, NULL, ret);
  http_transfer_unref(t);
  return error;
}

static wasmtime_error_t *request_body(struct host *h, const value_t *args, value_t *ret) {
  return value_take_child(h, &args[0], RESOURCE_OUTGOING_REQUEST, RESOURCE_OUTGOING_BODY, ret);
}

static wasmtime_error_t *request_headers(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  return t ? fields_value(h, &t->fields, ret) : error;
}

static void optional_text(const char *text, value_t *ret) {
  value_t some;
  if (text)
    value_text(&some, text, strlen(text));
  value_option(ret, text ? &some : NULL);
}

static wasmtime_error_t *request_method(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  if (t)
    value_method(ret, t->method ? t->method : "GET");
  return error;
}

static wasmtime_error_t *request_path(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  if (t)
    optional_text(t->path, ret);
  return error;
}

static wasmtime_error_t *request_authority(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  if (t)
    optional_text(t->authority, ret);
  return error;
}

static wasmtime_error_t *request_scheme(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  value_t scheme, other;
  if (!t)
    return error;
  if (t->scheme && (strcmp(t->scheme, "HTTP") == 0 || strcmp(t->scheme, "HTTPS") == 0)) {
    value_variant(&scheme, t->scheme, NULL);
  } else if (t->scheme) {
    value_text(&other, t->scheme, strlen(t->scheme));
    value_variant(&scheme, "other", &other);
  }
  value_option(ret, t->scheme ? &scheme : NULL);
  return NULL;
}

/* text: NULL unsets it. Returns whether it was valid, which is also the result. */
static bool set_text(char **to, const wasm_byte_vec_t *text, bool (*valid)(const char *, size_t), value_t *ret) {
  bool ok = !text || (text->size <= TEXT_MAX && valid(text->data, text->size));
  if (ok) {
    free(*to);
    *to = text ? xasprintf("%.*s", (int)text->size, text->size ? text->data : "") : NULL;
  }
  value_result(ret, ok, NULL);
  return ok;
}

/* The name of a variant's case, or the string of its case `other`. */
static const wasm_byte_vec_t *text_of_variant(const value_t *v) {
  return !v ? NULL : v->of.variant.val ? &v->of.variant.val->of.string : &v->of.variant.discriminant;
}

static wasmtime_error_t *request_set_method(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  if (t && set_text(&t->method, text_of_variant(&args[1]), is_http_token, ret) && !args[1].of.variant.val)
    for (char *c = t->method; *c; c++)
      *c = (char)toupper((unsigned char)*c);
  return error;
}

static wasmtime_error_t *request_set_scheme(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  if (t)
    set_text(&t->scheme, text_of_variant(args[1].of.option), is_http_token, ret);
  return error;
}

static wasmtime_error_t *request_set_path(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  if (t)
    set_text(&t->path, args[1].of.option ? &args[1].of.option->of.string : NULL, http_path_valid, ret);
  return error;
}

static wasmtime_error_t *request_set_authority(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  if (t)
    set_text(&t->authority, args[1].of.option ? &args[1].of.option->of.string : NULL, http_authority_valid, ret);
  return error;
}

/* ---- request-options ---- */

static wasmtime_error_t *options_new(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  return value_new_resource(h, RESOURCE_REQUEST_OPTIONS, NULL, ret);
}

static wasmtime_error_t *get_timeout(struct host *h, const value_t *args, enum http_timeout which, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_REQUEST_OPTIONS, NULL, &error);
  value_t ns;
  if (!r)
    return error;
  value_number(&ns, WASMTIME_COMPONENT_U64, (uint64_t)r->timeouts_ns[which]);
  value_option(ret, r->timeouts_ns[which] ? &ns : NULL);
  return NULL;
}

static wasmtime_error_t *set_timeout(struct host *h, const value_t *args, enum http_timeout which, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, &args[0], RESOURCE_REQUEST_OPTIONS, NULL, &error);
  const value_t *ns = args[1].of.option;
  if (!r)
    return error;
  r->timeouts_ns[which] = !ns ? 0 : ns->of.u64 > INT64_MAX ? INT64_MAX : ns->of.u64 ? (int64_t)ns->of.u64 : 1;
  value_result(ret, true, NULL);
  return NULL;
}

static wasmtime_error_t *get_connect(struct host *h, const value_t *args, value_t *ret) {
  return get_timeout(h, args, HTTP_CONNECT, ret);
}

static wasmtime_error_t *set_connect(struct host *h, const value_t *args, value_t *ret) {
  return set_timeout(h, args, HTTP_CONNECT, ret);
}

static wasmtime_error_t *get_first_byte(struct host *h, const value_t *args, value_t *ret) {
  return get_timeout(h, args, HTTP_FIRST_BYTE, ret);
}

static wasmtime_error_t *set_first_byte(struct host *h, const value_t *args, value_t *ret) {
  return set_timeout(h, args, HTTP_FIRST_BYTE, ret);
}

static wasmtime_error_t *get_between_bytes(struct host *h, const value_t *args, value_t *ret) {
  return get_timeout(h, args, HTTP_BETWEEN_BYTES, ret);
}

static wasmtime_error_t *set_between_bytes(struct host *h, const value_t *args, value_t *ret) {
  return set_timeout(h, args, HTTP_BETWEEN_BYTES, ret);
}

/* ---- sending, and the response ---- */

/* handle(request, option(options)) → result(future-incoming-response, error-code) */
static wasmtime_error_t *handle(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_OUTGOING_REQUEST, &error);
  value_t future;
  uint32_t number;
  if (!t)
    return error;
  if (args[1].of.option) {
    const struct resource *options = resource_of(h, args[1].of.option, RESOURCE_REQUEST_OPTIONS, &number, &error);
    if (!options)
      return error;
    memcpy(t->timeouts_ns, options->timeouts_ns, sizeof t->timeouts_ns);
    resource_drop(h, number);
  }
  const char *refusal = http_transfer_send(t);
  if (refusal)
    value_http_result(ret, refusal);
  else if (!(error = value_new_part(h, RESOURCE_FUTURE_RESPONSE, t, NULL, &future)))
    value_result(ret, true, &future);
  resource_drop(h, args[0].of.u32);
  return error;
}

static wasmtime_error_t *future_subscribe(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_FUTURE_RESPONSE, &error);
  struct resource *pollable;
  if (t && !(error = value_new_part(h, RESOURCE_POLLABLE, t, &pollable, ret)))
    pollable->awaited = AWAIT_HEAD;
  return error;
}

/* option(result(result(incoming-response, error-code))): none while it has not come, and the outer error from the second time on. */
static wasmtime_error_t *future_get(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, &args[0], RESOURCE_FUTURE_RESPONSE, NULL, &error);
  value_t response, inner, outer;
  if (!r)
    return error;
  struct http_transfer *t = r->transfer;
  bool again = r->taken;
  http_client_run(&h->client);
  if (!t->has_head && !t->done) {
    value_option(ret, NULL);
    return NULL;
  }
  r->taken = true;
  if (!again && t->has_head) {
    if ((error = value_new_part(h, RESOURCE_INCOMING_RESPONSE, t, NULL, &response)))
      return error;
    value_result(&inner, true, &response);
  } else if (!again) {
    value_http_result(&inner, t->error);
  }
  value_result(&outer, !again, again ? NULL : &inner);
  value_option(ret, &outer);
  return NULL;
}

static wasmtime_error_t *response_status(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_INCOMING_RESPONSE, &error);
  if (t)
    value_number(ret, WASMTIME_COMPONENT_U16, t->status);
  return error;
}

static wasmtime_error_t *response_headers(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_INCOMING_RESPONSE, &error);
  return t ? fields_value(h, &t->response_fields, ret) : error;
}

static wasmtime_error_t *response_consume(struct host *h, const value_t *args, value_t *ret) {
  return value_take_child(h, &args[0], RESOURCE_INCOMING_RESPONSE, RESOURCE_INCOMING_BODY, ret);
}

/* What a stream's error means for HTTP. */
static wasmtime_error_t *error_code_of(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct http_transfer *t = transfer_of(h, &args[0], RESOURCE_ERROR, &error);
  value_t code;
  if (error)
    return error;
  if (t && t->error)
    value_error_code(&code, t->error);
  value_option(ret, t && t->error ? &code : NULL);
  return NULL;
}

const struct host_function host_outgoing_functions[] = {
    {"wasi:http/outgoing-handler", "handle", handle, "non"},
    {"wasi:http/types", "http-error-code", error_code_of, "n"},
    {"wasi:http/types", "[constructor]outgoing-request", request_new, "n"},
    {"wasi:http/types", "[method]outgoing-request.body", request_body, "n"},
    {"wasi:http/types", "[method]outgoing-request.headers", request_headers, "n"},
    {"wasi:http/types", "[method]outgoing-request.method", request_method, "n"},
    {"wasi:http/types", "[method]outgoing-request.set-method", request_set_method, "nv"},
    {"wasi:http/types", "[method]outgoing-request.path-with-query", request_path, "n"},
    {"wasi:http/types", "[method]outgoing-request.set-path-with-query", request_set_path, "nos"},
    {"wasi:http/types", "[method]outgoing-request.scheme", request_scheme, "n"},
    {"wasi:http/types", "[method]outgoing-request.set-scheme", request_set_scheme, "nov"},
    {"wasi:http/types", "[method]outgoing-request.authority", request_authority, "n"},
    {"wasi:http/types", "[method]outgoing-request.set-authority", request_set_authority, "nos"},
    {"wasi:http/types", "[constructor]request-options", options_new, ""},
    {"wasi:http/types", "[method]request-options.connect-timeout", get_connect, "n"},
    {"wasi:http/types", "[method]request-options.set-connect-timeout", set_connect, "non"},
    {"wasi:http/types", "[method]request-options.first-byte-timeout", get_first_byte, "n"},
    {"wasi:http/types", "[method]request-options.set-first-byte-timeout", set_first_byte, "non"},
    {"wasi:http/types", "[method]request-options.between-bytes-timeout", get_between_bytes, "n"},
    {"wasi:http/types", "[method]request-options.set-between-bytes-timeout", set_between_bytes, "non"},
    {"wasi:http/types", "[method]future-incoming-response.subscribe", future_subscribe, "n"},
    {"wasi:http/types", "[method]future-incoming-response.get", future_get, "n"},
    {"wasi:http/types", "[method]incoming-response.status", response_status, "n"},
    {"wasi:http/types", "[method]incoming-response.headers", response_headers, "n"},
    {"wasi:http/types", "[method]incoming-response.consume", response_consume, "n"},
    {0},
};
