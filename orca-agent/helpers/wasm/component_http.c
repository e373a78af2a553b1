/* wasi:http/types for a handler of requests: the request comes from the call, the response goes to its output. Fields and bodies also serve the
 * requests that it makes: see component_outgoing.c. */
#include <string.h>
#include <strings.h>

#include "orca-agent/helpers/wasm/cgi.h"
#include "orca-agent/helpers/wasm/component_host.h"
#include "orca-agent/helpers/wasm/fields.h"

/* ---- fields ---- */

static int add_entry(struct buf *fields, const wasm_byte_vec_t *name, const value_t *value) {
  struct buf bytes = BUF_INIT(FIELDS_MAX);
  int rc = bytes_of(value, &bytes) < 0 ? -1 : fields_add(fields, name->data, name->size, buf_str(&bytes), bytes.len);
  buf_free(&bytes);
  return rc;
}

static void delete_entries(struct buf *fields, const wasm_byte_vec_t *name) {
  struct buf left = BUF_INIT(fields->cap);
  struct field e;
  for (size_t at = 0, start = 0; fields_next(fields, &at, &e); start = at)
    if (strlen(e.name) != name->size || strncasecmp(e.name, name->data, name->size) != 0)
      buf_add(&left, fields->data + start, at - start);
  buf_free(fields);
  *fields = left;
}

static void header_result(value_t *ret, bool ok) {
  value_t why;
  if (!ok)
    value_variant(&why, "invalid-syntax", NULL);
  value_result(ret, ok, ok ? NULL : &why);
}

static wasmtime_error_t *fields_new(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  return value_new_resource(h, RESOURCE_FIELDS, NULL, ret);
}

static wasmtime_error_t *fields_from_list(struct host *h, const value_t *args, value_t *ret) {
  uint32_t number = resource_new(h, RESOURCE_FIELDS);
  struct resource *r = resource_at(h, number);
  bool ok = true;
  for (size_t i = 0; r && ok && i < args[0].of.list.size; i++) {
    const value_t *pair = args[0].of.list.data[i].of.tuple.data;
    ok = add_entry(&r->fields, &pair[0].of.string, &pair[1]) == 0;
  }
  if (!r)
    return wasmtime_error_new("too many open resources");
  if (!ok) {
    resource_drop(h, number);
    header_result(ret, false);
    return NULL;
  }
  value_t fields;
  wasmtime_error_t *error = value_resource(h, RESOURCE_FIELDS, number, &fields);
  if (!error)
    value_result(ret, true, &fields);
  return error;
}

static wasmtime_error_t *fields_get(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_FIELDS, NULL, &error);
  const wasm_byte_vec_t *name = &args[1].of.string;
  struct field e;
  size_t count = 0;
  if (!r)
    return error;
  for (size_t at = 0; fields_next(&r->fields, &at, &e);)
    count += strlen(e.name) == name->size && strncasecmp(e.name, name->data, name->size) == 0;
  value_list(ret, WASMTIME_COMPONENT_LIST, count);
  count = 0;
  for (size_t at = 0; fields_next(&r->fields, &at, &e);)
    if (strlen(e.name) == name->size && strncasecmp(e.name, name->data, name->size) == 0)
      value_bytes(&ret->of.list.data[count++], (const uint8_t *)e.value, strlen(e.value));
  return NULL;
}

static wasmtime_error_t *fields_has(struct host *h, const value_t *args, value_t *ret) {
  value_t values = {.of.list.size = 0};
  wasmtime_error_t *error = fields_get(h, args, &values);
  if (error)
    return error;
  value_number(ret, WASMTIME_COMPONENT_BOOL, values.of.list.size > 0);
  wasmtime_component_val_delete(&values);
  return NULL;
}

static wasmtime_error_t *fields_set(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, &args[0], RESOURCE_FIELDS, NULL, &error);
  bool ok = true;
  if (!r)
    return error;
  delete_entries(&r->fields, &args[1].of.string);
  for (size_t i = 0; ok && i < args[2].of.list.size; i++)
    ok = add_entry(&r->fields, &args[1].of.string, &args[2].of.list.data[i]) == 0;
  header_result(ret, ok);
  return NULL;
}

static wasmtime_error_t *fields_append(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, &args[0], RESOURCE_FIELDS, NULL, &error);
  if (r)
    header_result(ret, add_entry(&r->fields, &args[1].of.string, &args[2]) == 0);
  return error;
}

static wasmtime_error_t *fields_delete(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, &args[0], RESOURCE_FIELDS, NULL, &error);
  if (r) {
    delete_entries(&r->fields, &args[1].of.string);
    header_result(ret, true);
  }
  return error;
}

static wasmtime_error_t *fields_entries(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_FIELDS, NULL, &error);
  struct field e;
  size_t count = 0;
  if (!r)
    return error;
  for (size_t at = 0; fields_next(&r->fields, &at, &e);)
    count++;
  value_list(ret, WASMTIME_COMPONENT_LIST, count);
  count = 0;
  for (size_t at = 0; fields_next(&r->fields, &at, &e);) {
    value_t *pair = &ret->of.list.data[count++];
    value_list(pair, WASMTIME_COMPONENT_TUPLE, 2);
    value_text(&pair->of.list.data[0], e.name, strlen(e.name));
    value_bytes(&pair->of.list.data[1], (const uint8_t *)e.value, strlen(e.value));
  }
  return NULL;
}

/* The fields of `arg`, a resource of `kind`, as a new one. */
static wasmtime_error_t *copy_fields(struct host *h, const value_t *arg, enum resource_kind kind, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *copy;
  uint32_t number;
  if (!resource_of(h, arg, kind, &number, &error) || (error = value_new_resource(h, RESOURCE_FIELDS, &copy, ret)))
    return error;
  const struct buf *from = &resource_at(h, number)->fields; /* only now: the new resource may have moved it */
  buf_add(&copy->fields, from->data, from->len);
  return NULL;
}

static wasmtime_error_t *fields_clone(struct host *h, const value_t *args, value_t *ret) {
  return copy_fields(h, &args[0], RESOURCE_FIELDS, ret);
}

/* ---- the request ---- */

static wasmtime_error_t *request_method(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  value_method(ret, h->state->call->request->method);
  return NULL;
}

static wasmtime_error_t *request_path(struct host *h, const value_t *args, value_t *ret) {
  const char *target = h->state->call->request->target;
  value_t text;
  (void)args;
  value_text(&text, target, strlen(target));
  value_option(ret, &text);
  return NULL;
}

/* NULL: absent */
static const char *request_header(const struct host *h, const char *name) {
  const struct cgi_request *r = h->state->call->request;
  for (size_t i = 0; i < r->header_count; i++)
    if (strcasecmp(r->headers[i].name, name) == 0)
      return r->headers[i].value;
  return NULL;
}

static wasmtime_error_t *request_scheme(struct host *h, const value_t *args, value_t *ret) {
  const char *scheme = request_header(h, "X-Forwarded-Proto");
  value_t variant;
  (void)args;
  value_variant(&variant, scheme && strcasecmp(scheme, "https") == 0 ? "HTTPS" : "HTTP", NULL);
  value_option(ret, &variant);
  return NULL;
}

static wasmtime_error_t *request_authority(struct host *h, const value_t *args, value_t *ret) {
  const char *host = request_header(h, "Host");
  value_t text;
  (void)args;
  host = host ? host : "localhost"; /* JavaScript needs a whole URL for every request */
  value_text(&text, host, strlen(host));
  value_option(ret, &text);
  return NULL;
}

static wasmtime_error_t *request_headers(struct host *h, const value_t *args, value_t *ret) {
  const struct cgi_request *r = h->state->call->request;
  struct resource *fields;
  wasmtime_error_t *error = value_new_resource(h, RESOURCE_FIELDS, &fields, ret);
  (void)args;
  for (size_t i = 0; !error && i < r->header_count; i++)
    if (fields_add(&fields->fields, r->headers[i].name, strlen(r->headers[i].name), r->headers[i].value, strlen(r->headers[i].value)) < 0)
      error = wasmtime_error_new("the request has a header that cannot be forwarded");
  return error;
}

static wasmtime_error_t *request_consume(struct host *h, const value_t *args, value_t *ret) {
  return value_take_child(h, &args[0], RESOURCE_REQUEST, RESOURCE_INCOMING_BODY, ret);
}

static wasmtime_error_t *incoming_stream(struct host *h, const value_t *args, value_t *ret) {
  return value_take_child(h, &args[0], RESOURCE_INCOMING_BODY, RESOURCE_INPUT, ret);
}

static wasmtime_error_t *incoming_finish(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  uint32_t number;
  if (!resource_of(h, &args[0], RESOURCE_INCOMING_BODY, &number, &error))
    return error;
  resource_drop(h, number);
  return value_new_resource(h, RESOURCE_TRAILERS, NULL, ret);
}

static wasmtime_error_t *trailers_subscribe(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  return value_new_resource(h, RESOURCE_POLLABLE, NULL, ret);
}

/* There are none: option(result(result(option(fields)))). A second time it is the error that the interface asks for. */
static wasmtime_error_t *trailers_get(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, &args[0], RESOURCE_TRAILERS, NULL, &error);
  value_t nothing, inner, outer;
  if (!r)
    return error;
  value_option(&nothing, NULL);
  value_result(&inner, true, &nothing);
  if (r->taken)
    wasmtime_component_val_delete(&inner);
  value_result(&outer, !r->taken, r->taken ? NULL : &inner);
  r->taken = true;
  value_option(ret, &outer);
  return NULL;
}

/* ---- the response ---- */

static wasmtime_error_t *response_new(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  uint32_t number;
  struct resource *response, *fields;
  if (!resource_of(h, &args[0], RESOURCE_FIELDS, &number, &error) || (error = value_new_resource(h, RESOURCE_RESPONSE, &response, ret)))
    return error;
  fields = resource_at(h, number);
  response->fields = fields->fields;
  fields->fields = BUF_INIT(0);
  resource_drop(h, number);
  return NULL;
}

static wasmtime_error_t *response_status(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_RESPONSE, NULL, &error);
  if (r)
    value_number(ret, WASMTIME_COMPONENT_U16, r->status);
  return error;
}

static wasmtime_error_t *response_set_status(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, &args[0], RESOURCE_RESPONSE, NULL, &error);
  uint16_t status = args[1].of.u16;
  if (!r)
    return error;
  if (status >= 200 && status <= 599)
    r->status = status;
  value_result(ret, r->status == status, NULL);
  return NULL;
}

static wasmtime_error_t *response_headers(struct host *h, const value_t *args, value_t *ret) {
  return copy_fields(h, &args[0], RESOURCE_RESPONSE, ret);
}

static wasmtime_error_t *response_body(struct host *h, const value_t *args, value_t *ret) {
  return value_take_child(h, &args[0], RESOURCE_RESPONSE, RESOURCE_OUTGOING_BODY, ret);
}

static wasmtime_error_t *outgoing_write(struct host *h, const value_t *args, value_t *ret) {
  return value_take_child(h, &args[0], RESOURCE_OUTGOING_BODY, RESOURCE_OUTPUT, ret);
}

static wasmtime_error_t *outgoing_finish(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  uint32_t number;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_OUTGOING_BODY, &number, &error);
  if (!r)
    return error;
  value_http_result(ret, r->transfer ? http_transfer_finish_body(r->transfer) : NULL); /* trailers are dropped: bodies have a Content-Length */
  resource_drop(h, number);
  return NULL;
}

/* response-outparam.set(param, result(response, error)) */
static wasmtime_error_t *outparam_set(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  uint32_t param, number;
  struct field e;
  (void)ret;
  if (!resource_of(h, &args[0], RESOURCE_OUTPARAM, &param, &error))
    return error;
  resource_drop(h, param);
  h->answered = true;
  h->refused = !args[1].of.result.is_ok;
  if (h->refused)
    return NULL;
  const struct resource *r = resource_of(h, args[1].of.result.val, RESOURCE_RESPONSE, &number, &error);
  if (!r)
    return error;
  h->status = r->status;
  buf_printf(&h->answer, "Status: %u\r\n", r->status);
  for (size_t at = 0; fields_next(&r->fields, &at, &e);)
    if (strcasecmp(e.name, "status") != 0)
      buf_printf(&h->answer, "%s: %s\r\n", e.name, e.value);
  buf_add_str(&h->answer, "\r\n");
  resource_drop(h, number);
  return NULL;
}

const struct host_function host_http_functions[] = {
    {"wasi:http/types", "[constructor]fields", fields_new, ""},
    {"wasi:http/types", "[static]fields.from-list", fields_from_list, "F"},
    {"wasi:http/types", "[method]fields.get", fields_get, "ns"},
    {"wasi:http/types", "[method]fields.has", fields_has, "ns"},
    {"wasi:http/types", "[method]fields.set", fields_set, "nsB"},
    {"wasi:http/types", "[method]fields.delete", fields_delete, "ns"},
    {"wasi:http/types", "[method]fields.append", fields_append, "nsb"},
    {"wasi:http/types", "[method]fields.entries", fields_entries, "n"},
    {"wasi:http/types", "[method]fields.clone", fields_clone, "n"},
    {"wasi:http/types", "[method]incoming-request.method", request_method, ""},
    {"wasi:http/types", "[method]incoming-request.path-with-query", request_path, ""},
    {"wasi:http/types", "[method]incoming-request.scheme", request_scheme, ""},
    {"wasi:http/types", "[method]incoming-request.authority", request_authority, ""},
    {"wasi:http/types", "[method]incoming-request.headers", request_headers, ""},
    {"wasi:http/types", "[method]incoming-request.consume", request_consume, "n"},
    {"wasi:http/types", "[method]incoming-body.stream", incoming_stream, "n"},
    {"wasi:http/types", "[static]incoming-body.finish", incoming_finish, "n"},
    {"wasi:http/types", "[method]future-trailers.subscribe", trailers_subscribe, ""},
    {"wasi:http/types", "[method]future-trailers.get", trailers_get, "n"},
    {"wasi:http/types", "[constructor]outgoing-response", response_new, "n"},
    {"wasi:http/types", "[method]outgoing-response.status-code", response_status, "n"},
    {"wasi:http/types", "[method]outgoing-response.set-status-code", response_set_status, "nn"},
    {"wasi:http/types", "[method]outgoing-response.headers", response_headers, "n"},
    {"wasi:http/types", "[method]outgoing-response.body", response_body, "n"},
    {"wasi:http/types", "[method]outgoing-body.write", outgoing_write, "n"},
    {"wasi:http/types", "[static]outgoing-body.finish", outgoing_finish, "n"},
    {"wasi:http/types", "[static]response-outparam.set", outparam_set, "nr"},
    {0},
};
