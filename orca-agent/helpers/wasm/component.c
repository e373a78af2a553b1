#include "orca-agent/helpers/wasm/component.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orca-agent/helpers/wasm/cgi.h"
#include "orca-agent/helpers/wasm/compile.h"
#include "orca-agent/helpers/wasm/component_host.h"

/* A function that a component imports. `function` is NULL when orca does not provide it: calling it ends the call. */
struct import {
  const struct host_function *function;
  char name[];
};

struct component {
  wasmtime_component_t *compiled;
  wasmtime_component_linker_t *linker;
  wasmtime_component_export_index_t *entry; /* the exported function that runs */
  bool http;
};

/* ---- imports ---- */

static enum resource_kind resource_kind(const char *name, size_t len) {
  static const struct {
    const char *name;
    enum resource_kind kind;
  } known[] = {
      {"fields", RESOURCE_FIELDS},
      {"headers", RESOURCE_FIELDS},
      {"trailers", RESOURCE_FIELDS},
      {"incoming-request", RESOURCE_REQUEST},
      {"incoming-body", RESOURCE_INCOMING_BODY},
      {"future-trailers", RESOURCE_TRAILERS},
      {"outgoing-response", RESOURCE_RESPONSE},
      {"outgoing-body", RESOURCE_OUTGOING_BODY},
      {"response-outparam", RESOURCE_OUTPARAM},
      {"outgoing-request", RESOURCE_OUTGOING_REQUEST},
      {"request-options", RESOURCE_REQUEST_OPTIONS},
      {"future-incoming-response", RESOURCE_FUTURE_RESPONSE},
      {"incoming-response", RESOURCE_INCOMING_RESPONSE},
      {"input-stream", RESOURCE_INPUT},
      {"output-stream", RESOURCE_OUTPUT},
      {"pollable", RESOURCE_POLLABLE},
      {"error", RESOURCE_ERROR},
      {"io-error", RESOURCE_ERROR},
  };
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    if (strlen(known[i].name) == len && memcmp(known[i].name, name, len) == 0)
      return known[i].kind;
  return RESOURCE_OTHER;
}

/* The interface's name without its version. */
static size_t base_len(const char *interface, size_t len) {
  const char *version = memchr(interface, '@', len);
  return version ? (size_t)(version - interface) : len;
}

static bool is_interface(const char *name, size_t len, const char *interface) {
  return base_len(name, len) == strlen(interface) && memcmp(name, interface, strlen(interface)) == 0;
}

static const struct host_function *find_function(const struct host_function *f, const char *interface, size_t interface_len, const char *name,
                                                 size_t len) {
  for (; f->interface; f++)
    if (strlen(f->interface) == interface_len && memcmp(f->interface, interface, interface_len) == 0 && strlen(f->name) == len &&
        memcmp(f->name, name, len) == 0)
      return f;
  return NULL;
}

static wasmtime_error_t *on_call(void *data, wasmtime_context_t *context, const wasmtime_component_func_type_t *type, value_t *args, size_t arg_count,
                                 value_t *results, size_t result_count) {
  const struct import *import = data;
  struct wasi_state *state = wasmtime_context_get_data(context);
  char why[200];
  wasmtime_error_t *error = NULL;
  (void)type;
  for (size_t i = 0; !error && i < arg_count; i++)
    error = resources_resolve(state->host, &args[i]);
  if (error)
    return error;
  if (!import->function || !values_fit(import->function->takes, args, arg_count)) {
    snprintf(why, sizeof why, "the component uses %s%s", import->name,
             import->function ? " with types that do not match WASI 0.2" : ", which is not available to components");
    return wasmtime_error_new(why);
  }
  value_t unwanted = {.kind = WASMTIME_COMPONENT_BOOL}; /* the component may have declared no result */
  error = import->function->run(state->host, args, result_count ? results : &unwanted);
  wasmtime_component_val_delete(&unwanted);
  return error;
}

static wasmtime_error_t *on_drop(void *data, wasmtime_context_t *context, uint32_t number) {
  const struct wasi_state *state = wasmtime_context_get_data(context);
  (void)data;
  resource_drop(state->host, number);
  return NULL;
}

static wasmtime_error_t *add_function(wasmtime_component_linker_instance_t *to, const char *interface, size_t interface_len, const char *name,
                                      size_t len) {
  size_t base = base_len(interface, interface_len);
  struct import *import = malloc(sizeof *import + base + len + 2);
  if (!import)
    return wasmtime_error_new("out of memory");
  import->function = find_function(host_system_functions, interface, base, name, len);
  if (!import->function)
    import->function = find_function(host_http_functions, interface, base, name, len);
  if (!import->function)
    import->function = find_function(host_outgoing_functions, interface, base, name, len);
  memcpy(import->name, interface, base);
  import->name[base] = '#';
  memcpy(import->name + base + 1, name, len);
  import->name[base + 1 + len] = 0;
  return wasmtime_component_linker_instance_add_func(to, name, len, on_call, import, free);
}

static wasmtime_error_t *add_resource(wasmtime_component_linker_instance_t *to, const char *name, size_t len) {
  wasmtime_component_resource_type_t *type = wasmtime_component_resource_type_new_host(resource_kind(name, len));
  wasmtime_error_t *error = wasmtime_component_linker_instance_add_resource(to, name, len, type, on_drop, NULL, NULL);
  wasmtime_component_resource_type_delete(type);
  return error;
}

static wasmtime_error_t *add_interface(const wasm_engine_t *engine, wasmtime_component_linker_instance_t *root, const char *interface, size_t len,
                                       const wasmtime_component_instance_type_t *type) {
  wasmtime_component_linker_instance_t *to;
  wasmtime_component_extern_t *found;
  const char *name;
  size_t name_len;
  wasmtime_error_t *error = wasmtime_component_linker_instance_add_instance(root, interface, len, &to);
  for (size_t i = 0; !error && wasmtime_component_instance_type_export_nth(type, engine, i, &name, &name_len, &found); i++) {
    wasmtime_component_item_t item;
    wasmtime_component_extern_type(found, &item);
    if (item.kind == WASMTIME_COMPONENT_ITEM_COMPONENT_FUNC)
      error = add_function(to, interface, len, name, name_len);
    else if (item.kind == WASMTIME_COMPONENT_ITEM_RESOURCE)
      error = add_resource(to, name, name_len);
    wasmtime_component_item_delete(&item);
    wasmtime_component_extern_delete(found);
  }
  if (to)
    wasmtime_component_linker_instance_delete(to);
  return error;
}

/* Defines what the component imports, so that one that was made for a later version of an interface runs too. */
static int add_imports(struct component *c, const wasm_engine_t *engine, const wasmtime_component_type_t *type, struct err *err) {
  wasmtime_error_t *error = NULL;
  wasmtime_component_extern_t *found;
  const char *name;
  size_t len;
  bool makes_requests = false;
  c->linker = wasmtime_component_linker_new(engine);
  for (size_t i = 0; !error && wasmtime_component_type_import_nth(type, engine, i, &name, &len, &found); i++) {
    wasmtime_component_linker_instance_t *root = wasmtime_component_linker_root(c->linker);
    wasmtime_component_item_t item;
    wasmtime_component_extern_type(found, &item);
    makes_requests |= is_interface(name, len, "wasi:http/outgoing-handler");
    if (item.kind == WASMTIME_COMPONENT_ITEM_COMPONENT_INSTANCE)
      error = add_interface(engine, root, name, len, item.of.component_instance);
    wasmtime_component_item_delete(&item);
    wasmtime_component_extern_delete(found);
    wasmtime_component_linker_instance_delete(root);
  }
  if (error)
    return compile_error(error, "the component's imports", err);
  return makes_requests ? curl_load(err) : 0;
}

/* ---- exports ---- */

/* Finds the function of an exported interface, of whatever version. */
static wasmtime_component_export_index_t *find_export(const struct component *c, const wasm_engine_t *engine, const wasmtime_component_type_t *type,
                                                      const char *interface, const char *function) {
  wasmtime_component_extern_t *found;
  const char *name;
  size_t len;
  for (size_t i = 0; wasmtime_component_type_export_nth(type, engine, i, &name, &len, &found); i++) {
    wasmtime_component_extern_delete(found);
    if (!is_interface(name, len, interface))
      continue;
    wasmtime_component_export_index_t *instance = wasmtime_component_get_export_index(c->compiled, NULL, name, len);
    wasmtime_component_export_index_t *entry =
        instance ? wasmtime_component_get_export_index(c->compiled, instance, function, strlen(function)) : NULL;
    if (instance)
      wasmtime_component_export_index_delete(instance);
    return entry;
  }
  return NULL;
}

struct component *component_new(const wasm_engine_t *engine, wasmtime_component_t *compiled, struct err *err) {
  struct component *c = xcalloc(1, sizeof *c);
  c->compiled = compiled;
  wasmtime_component_type_t *type = wasmtime_component_type(compiled);
  c->entry = find_export(c, engine, type, "wasi:http/incoming-handler", "handle");
  c->http = c->entry != NULL;
  if (!c->entry)
    c->entry = find_export(c, engine, type, "wasi:cli/run", "run");
  int rc = c->entry ? add_imports(c, engine, type, err)
                    : err_set(err, ERR_UNPROCESSABLE, "the component exports neither wasi:http/incoming-handler nor wasi:cli/run");
  wasmtime_component_type_delete(type);
  if (rc == 0)
    return c;
  component_free(c);
  return NULL;
}

void component_free(struct component *c) {
  if (!c)
    return;
  if (c->entry)
    wasmtime_component_export_index_delete(c->entry);
  if (c->linker)
    wasmtime_component_linker_delete(c->linker);
  wasmtime_component_delete(c->compiled);
  free(c);
}

/* ---- one call ---- */

static wasmtime_error_t *handle(struct host *h, const wasmtime_component_func_t *entry) {
  value_t args[2] = {0};
  struct wasm_call *call = h->state->call;
  wasmtime_error_t *error = value_new_resource(h, RESOURCE_REQUEST, NULL, &args[0]);
  if (!error)
    error = value_new_resource(h, RESOURCE_OUTPARAM, NULL, &args[1]);
  if (!error)
    error = wasmtime_component_func_call(entry, h->context, args, 2, NULL, 0);
  wasmtime_component_val_delete(&args[0]);
  wasmtime_component_val_delete(&args[1]);
  if (!error && !h->answered)
    error = wasmtime_error_new("the component exited without a response");
  if (!error && h->refused)
    error = wasmtime_error_new("the component returned an error code");
  if (!error && call->request->trigger && h->status >= 400)
    error = wasmtime_error_new("the component responded to a trigger with status 400 or higher");
  if (!error && (buf_add(&call->output, h->answer.data, h->answer.len) < 0 || buf_add(&call->output, h->body.data, h->body.len) < 0))
    call->output_too_large = true;
  return error;
}

static wasmtime_error_t *run(const struct host *h, const wasmtime_component_func_t *entry) {
  value_t result = {0};
  wasmtime_error_t *error = wasmtime_component_func_call(entry, h->context, NULL, 0, &result, 1);
  if (!error && result.kind == WASMTIME_COMPONENT_RESULT && !result.of.result.is_ok) {
    h->state->exited = true;
    h->state->call->exit_code = 1;
  }
  if (!error)
    wasmtime_component_val_delete(&result);
  return error;
}

wasmtime_error_t *component_call(const struct component *c, wasmtime_context_t *context, struct wasi_state *state, bool only_try) {
  struct host host = {
      .state = state, .context = context, .body = BUF_INIT(WASM_OUTPUT_MAX), .answer = BUF_INIT((size_t)512 << 10), .client.log = &state->call->log};
  wasmtime_component_instance_t instance;
  wasmtime_component_func_t entry;
  state->host = &host;
  wasmtime_error_t *error = wasmtime_component_linker_instantiate(c->linker, context, c->compiled, &instance);
  if (!error && !wasmtime_component_instance_get_func(&instance, context, c->entry, &entry))
    error = wasmtime_error_new("the entry point is not a function");
  if (!error && !only_try)
    error = c->http ? handle(&host, &entry) : run(&host, &entry);
  host_free(&host);
  state->host = NULL;
  return error;
}
