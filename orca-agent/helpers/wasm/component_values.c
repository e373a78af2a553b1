#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "orca-agent/helpers/wasm/component_host.h"
#include "orca-agent/helpers/wasm/fields.h"

#define RESOURCES_MAX 4096 /* of one call at the same time */

void host_free(struct host *h) {
  for (size_t i = 0; i < h->count; i++)
    resource_drop(h, (uint32_t)i + 1);
  http_client_fini(&h->client);
  free(h->resources);
  buf_free(&h->body);
  buf_free(&h->answer);
}

/* ---- resources ---- */

uint32_t resource_new(struct host *h, enum resource_kind kind) {
  size_t at = 0;
  while (at < h->count && h->resources[at].kind != RESOURCE_NONE)
    at++;
  if (at == h->room) {
    size_t room = h->room ? h->room * 2 : 16;
    struct resource *grown = room > RESOURCES_MAX ? NULL : realloc(h->resources, room * sizeof *grown);
    if (!grown)
      return 0;
    h->resources = grown;
    h->room = room;
  }
  h->resources[at] = (struct resource){.kind = kind, .status = 200, .fields = BUF_INIT(FIELDS_MAX)};
  if (at == h->count)
    h->count++;
  return (uint32_t)at + 1;
}

struct resource *resource_at(struct host *h, uint32_t number) {
  return number && number <= h->count ? &h->resources[number - 1] : NULL;
}

void resource_drop(struct host *h, uint32_t number) {
  struct resource *r = resource_at(h, number);
  if (!r)
    return;
  if (r->kind == RESOURCE_OUTGOING_BODY && r->transfer && r->transfer->body_state == HTTP_BODY_OPEN)
    r->transfer->body_state = HTTP_BODY_ABANDONED;
  http_transfer_unref(r->transfer);
  buf_free(&r->fields);
  r->transfer = NULL;
  r->kind = RESOURCE_NONE;
}

/* Long lists are of bytes. */
static wasmtime_error_t *resolve_all(struct host *h, value_t *values, size_t count) {
  wasmtime_error_t *error = NULL;
  if (count && values[0].kind == WASMTIME_COMPONENT_U8)
    return NULL;
  for (size_t i = 0; !error && i < count; i++)
    error = resources_resolve(h, &values[i]);
  return error;
}

wasmtime_error_t *resources_resolve(struct host *h, value_t *value) {
  wasmtime_component_resource_host_t *found;
  wasmtime_error_t *error;
  switch (value->kind) {
  case WASMTIME_COMPONENT_RESOURCE:
    if ((error = wasmtime_component_resource_any_to_host(h->context, value->of.resource, &found)))
      return error;
    wasmtime_component_val_delete(value);
    value_number(value, WASMTIME_COMPONENT_U32, wasmtime_component_resource_host_rep(found));
    wasmtime_component_resource_host_delete(found);
    return NULL;
  case WASMTIME_COMPONENT_LIST:
  case WASMTIME_COMPONENT_TUPLE:
    return resolve_all(h, value->of.list.data, value->of.list.size);
  case WASMTIME_COMPONENT_OPTION:
    return value->of.option ? resources_resolve(h, value->of.option) : NULL;
  case WASMTIME_COMPONENT_RESULT:
    return value->of.result.val ? resources_resolve(h, value->of.result.val) : NULL;
  default:
    return NULL;
  }
}

struct resource *resource_of(struct host *h, const value_t *arg, enum resource_kind kind, uint32_t *number, wasmtime_error_t **ret) {
  struct resource *r = resource_at(h, arg->of.u32);
  if (number)
    *number = arg->of.u32;
  *ret = r && r->kind == kind ? NULL : wasmtime_error_new("a resource was used after it was dropped");
  return *ret ? NULL : r;
}

/* ---- values ---- */

static bool is_number(const value_t *v) {
  return v->kind == WASMTIME_COMPONENT_U8 || v->kind == WASMTIME_COMPONENT_U16 || v->kind == WASMTIME_COMPONENT_U32 ||
         v->kind == WASMTIME_COMPONENT_U64;
}

static bool is_list_of(const value_t *v, bool (*is_one)(const value_t *)) {
  for (size_t i = 0; v->kind == WASMTIME_COMPONENT_LIST && i < v->of.list.size; i++)
    if (!is_one(&v->of.list.data[i]))
      return false;
  return v->kind == WASMTIME_COMPONENT_LIST;
}

/* All elements of a list have one type. */
static bool is_bytes(const value_t *v) {
  return v->kind == WASMTIME_COMPONENT_LIST && (!v->of.list.size || v->of.list.data[0].kind == WASMTIME_COMPONENT_U8);
}

static bool is_field(const value_t *v) {
  return v->kind == WASMTIME_COMPONENT_TUPLE && v->of.tuple.size == 2 && v->of.tuple.data[0].kind == WASMTIME_COMPONENT_STRING &&
         is_bytes(&v->of.tuple.data[1]);
}

static bool fits(char shape, const value_t *v) {
  switch (shape) {
  case 'n':
    return is_number(v);
  case 'N':
    return is_list_of(v, is_number);
  case 's':
    return v->kind == WASMTIME_COMPONENT_STRING;
  case 'b':
    return is_bytes(v);
  case 'B':
    return is_list_of(v, is_bytes);
  case 'F':
    return is_list_of(v, is_field);
  case 'e':
    return v->kind == WASMTIME_COMPONENT_RESULT;
  case 'r':
    return v->kind == WASMTIME_COMPONENT_RESULT && (!v->of.result.is_ok || (v->of.result.val && is_number(v->of.result.val)));
  case 'v':
    return v->kind == WASMTIME_COMPONENT_VARIANT && (!v->of.variant.val || v->of.variant.val->kind == WASMTIME_COMPONENT_STRING);
  default:
    return false;
  }
}

bool values_fit(const char *takes, const value_t *args, size_t count) {
  for (size_t i = 0; *takes; i++, takes++) {
    if (i == count)
      return false;
    const value_t *v = &args[i];
    if (*takes != 'o') {
      if (!fits(*takes, v))
        return false;
      continue;
    }

    takes++;
    if (v->kind != WASMTIME_COMPONENT_OPTION || (v->of.option && !fits(*takes, v->of.option)))
      return false;
  }
  return true;
}

wasmtime_error_t *value_resource(struct host *h, enum resource_kind kind, uint32_t number, value_t *ret) {
  wasmtime_component_resource_host_t *resource = wasmtime_component_resource_host_new(true, number, kind);
  wasmtime_component_resource_any_t *any;
  wasmtime_error_t *error = wasmtime_component_resource_host_to_any(h->context, resource, &any);
  wasmtime_component_resource_host_delete(resource);
  if (!error)
    *ret = (value_t){.kind = WASMTIME_COMPONENT_RESOURCE, .of.resource = any};
  return error;
}

wasmtime_error_t *value_new_resource(struct host *h, enum resource_kind kind, struct resource **made, value_t *ret) {
  uint32_t number = resource_new(h, kind);
  if (!number)
    return wasmtime_error_new("too many open resources");
  if (made)
    *made = resource_at(h, number);
  return value_resource(h, kind, number, ret);
}

wasmtime_error_t *value_new_part(struct host *h, enum resource_kind kind, struct http_transfer *transfer, struct resource **made, value_t *ret) {
  struct resource *r = NULL;
  wasmtime_error_t *error = value_new_resource(h, kind, &r, ret);
  if (error)
    return error;

  assert(r);
  r->transfer = http_transfer_ref(transfer);
  if (made)
    *made = r;
  return NULL;
}

wasmtime_error_t *value_take_child(struct host *h, const value_t *arg, enum resource_kind of, enum resource_kind kind, value_t *ret) {
  wasmtime_error_t *error;
  struct resource *r = resource_of(h, arg, of, NULL, &error), *made = NULL;
  value_t child;
  if (!r)
    return error;
  if (r->taken) {
    value_result(ret, false, NULL);
    return NULL;
  }
  r->taken = true;
  if ((error = value_new_part(h, kind, r->transfer, &made, &child)))
    return error;
  made->sink = SINK_BODY;
  if (of == RESOURCE_OUTGOING_REQUEST)
    made->transfer->body_state = HTTP_BODY_OPEN;
  value_result(ret, true, &child);
  return NULL;
}

/* The library ends the process for text that is not UTF-8. */
void value_text(value_t *ret, const char *text, size_t len) {
  *ret = (value_t){.kind = WASMTIME_COMPONENT_STRING};
  wasm_byte_vec_new(&ret->of.string, pb_utf8_valid(text, len) ? len : 0, text);
}

void value_list(value_t *ret, uint8_t kind, size_t count) {
  *ret = (value_t){.kind = kind};
  wasmtime_component_vallist_new_uninit(&ret->of.list, count);
}

void value_bytes(value_t *ret, const uint8_t *bytes, size_t len) {
  value_list(ret, WASMTIME_COMPONENT_LIST, len);
  for (size_t i = 0; i < len; i++)
    ret->of.list.data[i] = (value_t){.kind = WASMTIME_COMPONENT_U8, .of.u8 = bytes[i]};
}

void value_number(value_t *ret, uint8_t kind, uint64_t number) { /* little-endian: the smaller members are its lowest bytes */
  *ret = (value_t){.kind = kind, .of.u64 = number};
}

void value_result(value_t *ret, bool ok, value_t *payload) {
  value_t *val = payload ? wasmtime_component_val_new(payload) : NULL;
  *ret = (value_t){.kind = WASMTIME_COMPONENT_RESULT, .of.result = {.is_ok = ok, .val = val}};
}

void value_option(value_t *ret, value_t *payload) {
  value_t *val = payload ? wasmtime_component_val_new(payload) : NULL;
  *ret = (value_t){.kind = WASMTIME_COMPONENT_OPTION, .of.option = val};
}

void value_variant(value_t *ret, const char *name, value_t *payload) {
  value_t *val = payload ? wasmtime_component_val_new(payload) : NULL;
  *ret = (value_t){.kind = WASMTIME_COMPONENT_VARIANT, .of.variant = {.val = val}};
  wasm_byte_vec_new(&ret->of.variant.discriminant, strlen(name), name);
}

wasmtime_component_valrecord_entry_t *value_record(value_t *ret, const char *const *names, size_t count) {
  *ret = (value_t){.kind = WASMTIME_COMPONENT_RECORD};
  wasmtime_component_valrecord_new_uninit(&ret->of.record, count);
  for (size_t i = 0; i < count; i++)
    wasm_byte_vec_new(&ret->of.record.data[i].name, strlen(names[i]), names[i]);
  return ret->of.record.data;
}

void value_method(value_t *ret, const char *method) {
  static const char *const known[] = {"get", "head", "post", "put", "delete", "connect", "options", "trace", "patch"};
  value_t other;
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    if (strcasecmp(known[i], method) == 0) {
      value_variant(ret, known[i], NULL);
      return;
    }
  value_text(&other, method, strlen(method));
  value_variant(ret, "other", &other);
}

/* The details that some cases have are all optional. */
void value_error_code(value_t *ret, const char *name) {
  value_t details;
  bool dns = strcmp(name, "DNS-error") == 0, optional = strcmp(name, "HTTP-request-body-size") == 0 || strcmp(name, "internal-error") == 0;
  if (dns) {
    wasmtime_component_valrecord_entry_t *entries = value_record(&details, (const char *const[]){"rcode", "info-code"}, 2);
    value_option(&entries[0].val, NULL);
    value_option(&entries[1].val, NULL);
  } else if (optional) {
    value_option(&details, NULL);
  }
  value_variant(ret, name, dns || optional ? &details : NULL);
}

void value_http_result(value_t *ret, const char *error) {
  value_t code;
  if (error)
    value_error_code(&code, error);
  value_result(ret, !error, error ? &code : NULL);
}

int bytes_of(const value_t *list, struct buf *to) {
  size_t len = list->of.list.size;
  if (buf_reserve(to, len + 1) < 0)
    return -1;
  for (size_t i = 0; i < len; i++)
    to->data[to->len + i] = list->of.list.data[i].of.u8;
  to->len += len;
  to->data[to->len] = 0;
  return 0;
}
