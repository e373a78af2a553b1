#include "orca-agent/helpers/wasm/module.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/clock.h"
#include "orca-agent/helpers/wasm/compile.h"
#include "orca-agent/helpers/wasm/component.h"
#include "orca-agent/helpers/wasm/ticker.h"
#include "orca-agent/helpers/wasm/wasi.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

#define STACK_MAX ((size_t)512 << 10)     /* of the module; threads that call it need more */
#define KEEP_RESIDENT ((size_t)128 << 10) /* of a freed memory: it is zeroed instead of unmapped */
#define PAGE 65536u
#define PARTS 64 /* modules that a component may have, which share one memory: in Python each native library is one */
#define TABLES 8

struct wasm_module {
  wasm_engine_t *engine;
  wasmtime_module_t *module;
  wasmtime_linker_t *linker;
  wasmtime_instance_pre_t *instance;
  struct component *component; /* instead of the three before it */
  struct wasm_options options;
  const char **argv;
  size_t argc;
  struct ticker *ticker;
};

/* Consumes `message`. The cause stands after a backtrace; without one it is the first line. */
static void take_message(wasm_byte_vec_t *message, char *out, size_t size) {
  static const char *const marks[] = {"wasm trap: ", "Caused by:\n"};
  const char *from = message->data, *end = message->data + message->size;
  for (size_t i = 0; i < 2 && from == message->data; i++) {
    const char *mark = memmem(message->data, message->size, marks[i], strlen(marks[i]));
    from = mark ? mark + strlen(marks[i]) : from;
  }
  while (from < end && strchr(" 0123456789:", *from))
    from++;
  size_t len = 0, most = (size_t)(end - from);
  while (len < most && len < size - 1 && from[len] && from[len] != '\n')
    len++;
  memcpy(out, from, len);
  out[len] = 0;
  wasm_byte_vec_delete(message);
}

static wasm_engine_t *engine_new(const struct wasm_options *o) {
  wasm_config_t *config = wasm_config_new();
  wasmtime_pooling_allocation_config_t *pool = wasmtime_pooling_allocation_config_new();
  wasmtime_config_epoch_interruption_set(config, true);
  wasmtime_config_consume_fuel_set(config, o->fuel != 0);
  /* It is for WASI 0.3. With it, wasmtime 50 fails a call that lends several resources, such as poll() of two. */
  wasmtime_config_concurrency_support_set(config, false);
  wasmtime_config_max_wasm_stack_set(config, STACK_MAX);
  wasmtime_pooling_allocation_config_total_core_instances_set(pool, o->concurrency * PARTS);
  wasmtime_pooling_allocation_config_total_component_instances_set(pool, o->concurrency);
  wasmtime_pooling_allocation_config_total_memories_set(pool, o->concurrency);
  wasmtime_pooling_allocation_config_total_tables_set(pool, o->concurrency * TABLES);
  wasmtime_pooling_allocation_config_max_memory_size_set(pool, (o->memory + PAGE - 1) / PAGE * PAGE);
  wasmtime_pooling_allocation_config_linear_memory_keep_resident_set(pool, KEEP_RESIDENT);
  wasmtime_pooling_allocation_config_table_keep_resident_set(pool, KEEP_RESIDENT);
  wasmtime_pooling_allocation_strategy_set(config, pool);
  wasmtime_pooling_allocation_config_delete(pool);
  return wasm_engine_new_with_config(config);
}

static bool has_folders(const struct wasm_module *m) {
  return m->options.folders && *m->options.folders;
}

static int load(struct wasm_module *m, const uint8_t *binary, size_t len, struct err *err) {
  static const uint8_t magic[] = {0, 'a', 's', 'm'};
  struct compiled compiled;
  if (len < 8 || memcmp(binary, magic, sizeof magic) != 0)
    return err_set(err, ERR_UNPROCESSABLE, "not a WebAssembly module: the file does not start with \\0asm");
  if (is_component(binary, len) && has_folders(m))
    return err_set(err, ERR_UNSUPPORTED, "components cannot access files: remove mounts, volumes and secret_files, or compile for WASI preview 1");
  if (!(m->engine = engine_new(&m->options)))
    return err_set(err, ERR_UNSUPPORTED, "failed to initialize wasmtime");
  if (compile(binary, len, engine_new, &m->options, m->engine, &compiled, err) < 0)
    return -1;
  if (compiled.component)
    return (m->component = component_new(m->engine, compiled.component, err)) ? 0 : -1;
  m->module = compiled.module;
  m->linker = wasmtime_linker_new(m->engine);
  wasmtime_error_t *error = has_folders(m) ? wasmtime_linker_define_wasi(m->linker) : NULL;
  if (error)
    return compile_error(error, "WASI", err);
  if (wasi_define(m->linker, has_folders(m), err) < 0)
    return -1;
  if ((error = wasmtime_linker_instantiate_pre(m->linker, m->module, &m->instance)))
    return compile_error(error, "the module has imports that WASI preview 1 does not provide", err);
  return 0;
}

static void copy_args(struct wasm_module *m) {
  size_t count = 0;
  while (m->options.args && m->options.args[count])
    count++;
  m->argv = xcalloc(count + 2, sizeof *m->argv);
  m->argv[0] = "module";
  for (size_t i = 0; i < count; i++)
    m->argv[i + 1] = m->options.args[i];
  m->argc = count + 1;
}

/* For modules with folders. */
static bool set_wasi(const struct wasm_module *m, wasmtime_context_t *context, struct wasm_call *call) {
  wasi_config_t *wasi = wasi_config_new();
  wasm_byte_vec_t input;
  bool ok = true;
  wasm_byte_vec_new(&input, call->input_len, (const char *)call->input);
  wasi_config_set_stdin_bytes(wasi, &input);
  wasi_config_set_stdout_custom(wasi, wasi_write_output, call, NULL);
  wasi_config_set_stderr_custom(wasi, wasi_write_log, call, NULL);
  for (const char *const *folder = m->options.folders; ok && *folder; folder++)
    ok = wasi_config_preopen_dir(wasi, *folder, *folder, true);
  if (!ok) {
    wasi_config_delete(wasi);
    return false;
  }
  wasmtime_error_t *error = wasmtime_context_set_wasi(context, wasi);
  if (error)
    wasmtime_error_delete(error);
  return !error;
}

/* Makes an instance without a request: what it needs beyond the limits shows here, not at the first request. */
static int try_instance(struct wasm_module *m, struct err *err) {
  struct wasm_call call = {.output = BUF_INIT(WASM_OUTPUT_MAX), .log = BUF_INIT(WASM_LOG_MAX)};
  struct wasi_state state = {.call = &call, .argv = m->argv, .argc = m->argc, .deadline_ns = INT64_MAX};
  wasmtime_store_t *store = wasmtime_store_new(m->engine, &state, NULL);
  wasmtime_context_t *context = wasmtime_store_context(store);
  wasmtime_instance_t instance;
  wasmtime_extern_t start;
  wasm_trap_t *trap = NULL;
  int rc = 0;
  wasmtime_context_set_epoch_deadline(context, ticker_begin(m->ticker, m->options.timeout_ms));
  wasmtime_error_t *error = m->options.fuel ? wasmtime_context_set_fuel(context, m->options.fuel) : NULL;
  if (!error && has_folders(m) && !set_wasi(m, context, &call))
    rc = err_set(err, ERR_INVALID, "failed to open one of the module's directories");
  if (!error && m->component)
    error = component_call(m->component, context, &state, true);
  else if (!error && rc == 0)
    error = wasmtime_instance_pre_instantiate(m->instance, context, &instance, &trap);
  if (error)
    rc = compile_error(error, "failed to instantiate the module", err);
  else if (trap)
    rc = err_set(err, ERR_UNPROCESSABLE, "failed to instantiate the module: its start function failed");
  else if (rc == 0 && !m->component && !wasmtime_instance_export_get(context, &instance, "_start", 6, &start))
    rc = err_set(err, ERR_UNPROCESSABLE, "the module has no function _start: compile it as a program, not as a library");
  else if (rc == 0 && !m->component)
    wasmtime_extern_delete(&start);
  if (trap)
    wasm_trap_delete(trap);
  ticker_end(m->ticker);
  wasmtime_store_delete(store);
  buf_free(&call.output);
  buf_free(&call.log);
  return rc;
}

struct wasm_module *wasm_module_new(const uint8_t *binary, size_t len, const struct wasm_options *options, struct err *err) {
  struct wasm_module *m = xcalloc(1, sizeof *m);
  m->options = *options;
  copy_args(m);
  if (load(m, binary, len, err) == 0 && (m->ticker = ticker_new(m->engine, err)) && try_instance(m, err) == 0)
    return m;
  wasm_module_free(m);
  return NULL;
}

void wasm_module_free(struct wasm_module *m) {
  if (!m)
    return;
  ticker_free(m->ticker);
  component_free(m->component);
  if (m->instance)
    wasmtime_instance_pre_delete(m->instance);
  if (m->linker)
    wasmtime_linker_delete(m->linker);
  if (m->module)
    wasmtime_module_delete(m->module);
  if (m->engine)
    wasm_engine_delete(m->engine);
  free(m->argv);
  free(m);
}

/* ---- one call ---- */

/* Consumes both, of which at most one is there. */
static void judge(struct wasi_state *state, wasmtime_error_t *error, wasm_trap_t *trap) {
  struct wasm_call *call = state->call;
  wasm_byte_vec_t message;
  uint8_t code;
  call->outcome = WASM_OK;
  call->why[0] = 0;
  if (state->late) {
    call->outcome = WASM_TIMEOUT;
  } else if (state->exited) {
    call->outcome = call->exit_code ? WASM_EXITED : WASM_OK;
  } else if (error) {
    wasmtime_error_message(error, &message);
    take_message(&message, call->why, sizeof call->why);
    call->outcome = strcmp(call->why, "interrupt") == 0      ? WASM_TIMEOUT
                    : strncmp(call->why, "all fuel", 8) == 0 ? WASM_OUT_OF_FUEL
                                                             : WASM_TRAPPED; /* a component's traps come as errors */
  } else if (trap) {
    bool known = wasmtime_trap_code(trap, &code);
    call->outcome = known && code == WASMTIME_TRAP_CODE_INTERRUPT     ? WASM_TIMEOUT
                    : known && code == WASMTIME_TRAP_CODE_OUT_OF_FUEL ? WASM_OUT_OF_FUEL
                                                                      : WASM_TRAPPED;
    wasm_trap_message(trap, &message);
    take_message(&message, call->why, sizeof call->why);
  }
  if (error)
    wasmtime_error_delete(error);
  if (trap)
    wasm_trap_delete(trap);
}

void wasm_module_call(struct wasm_module *m, struct wasm_call *call) {
  struct wasi_state state = {
      .call = call, .argv = m->argv, .argc = m->argc, .deadline_ns = clock_ns(CLOCK_MONOTONIC) + (int64_t)m->options.timeout_ms * 1000000};
  wasmtime_store_t *store = wasmtime_store_new(m->engine, &state, NULL);
  wasmtime_context_t *context = wasmtime_store_context(store);
  wasmtime_instance_t instance;
  wasmtime_extern_t start;
  wasm_trap_t *trap = NULL;
  wasmtime_error_t *error = m->options.fuel ? wasmtime_context_set_fuel(context, m->options.fuel) : NULL;
  wasmtime_context_set_epoch_deadline(context, ticker_begin(m->ticker, m->options.timeout_ms));
  if (!error && has_folders(m) && !set_wasi(m, context, call)) {
    call->outcome = WASM_TRAPPED;
    snprintf(call->why, sizeof call->why, "failed to open one of the module's directories");
  } else if (m->component) {
    judge(&state, error ? error : component_call(m->component, context, &state, false), NULL);
  } else {
    if (!error)
      error = wasmtime_instance_pre_instantiate(m->instance, context, &instance, &trap);
    if (!error && !trap && wasmtime_instance_export_get(context, &instance, "_start", 6, &start)) {
      error = wasmtime_func_call_unchecked(context, &start.of.func, NULL, 0, &trap);
      wasmtime_extern_delete(&start);
    }
    judge(&state, error, trap);
  }
  ticker_end(m->ticker);
  wasmtime_store_delete(store);
}
