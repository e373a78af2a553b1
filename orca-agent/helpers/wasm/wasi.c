#include "orca-agent/helpers/wasm/wasi.h"

#include <errno.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "common/clock.h"

#define NS 1000000000LL
#define SLACK 1000000 /* ns, between two readings of the clocks */

/* errno of WASI preview 1 */
enum { OK = 0, BADF = 8, FAULT = 21, FBIG = 22, INVAL = 28, IO = 29, NOTSUP = 58, SPIPE = 70 };

/* A function's caller: its state and memory. */
struct guest {
  struct wasi_state *state;
  uint8_t *memory;
  uint64_t size;
  const wasmtime_val_raw_t *args;
};

static uint32_t arg(const struct guest *g, size_t n) {
  return g->args[n].i32;
}

/* NULL: not all of it is in the caller's memory. */
static uint8_t *bytes_at(const struct guest *g, uint32_t at, uint64_t len) {
  return len <= g->size && at <= g->size - len ? g->memory + at : NULL;
}

static uint32_t load32(const uint8_t *from) { /* memory of WebAssembly is little-endian, as is every machine that orca runs on */
  uint32_t value;
  memcpy(&value, from, sizeof value);
  return value;
}

static uint64_t load64(const uint8_t *from) {
  uint64_t value;
  memcpy(&value, from, sizeof value);
  return value;
}

static uint32_t store32(const struct guest *g, uint32_t at, uint64_t value) {
  uint8_t *to = bytes_at(g, at, 4);
  if (!to)
    return FAULT;
  memcpy(to, &(uint32_t){(uint32_t)value}, 4);
  return OK;
}

static uint32_t store64(const struct guest *g, uint32_t at, uint64_t value) {
  uint8_t *to = bytes_at(g, at, 8);
  if (!to)
    return FAULT;
  memcpy(to, &value, 8);
  return OK;
}

/* ---- arguments and environment: a list of pointers, and the strings ---- */

static uint32_t put_string(const struct guest *g, uint32_t *list, uint32_t *text, const char *name, const char *value) {
  size_t name_len = name ? strlen(name) + 1 : 0, value_len = strlen(value) + 1;
  uint8_t *to = bytes_at(g, *text, name_len + value_len);
  if (!to || store32(g, *list, *text) != OK)
    return FAULT;
  if (name) {
    memcpy(to, name, name_len - 1);
    to[name_len - 1] = '=';
  }
  memcpy(to + name_len, value, value_len);
  *list += 4;
  *text += (uint32_t)(name_len + value_len);
  return OK;
}

static uint32_t args_get(const struct guest *g) {
  uint32_t list = arg(g, 0), text = arg(g, 1), rc = OK;
  for (size_t i = 0; rc == OK && i < g->state->argc; i++)
    rc = put_string(g, &list, &text, NULL, g->state->argv[i]);
  return rc;
}

static uint32_t args_sizes_get(const struct guest *g) {
  uint64_t size = 0;
  for (size_t i = 0; i < g->state->argc; i++)
    size += strlen(g->state->argv[i]) + 1;
  return store32(g, arg(g, 0), g->state->argc) | store32(g, arg(g, 1), size);
}

static uint32_t environ_get(const struct guest *g) {
  const struct wasm_call *call = g->state->call;
  uint32_t list = arg(g, 0), text = arg(g, 1), rc = OK;
  for (size_t i = 0; rc == OK && i < call->env_count; i++)
    rc = put_string(g, &list, &text, call->names[i], call->values[i]);
  return rc;
}

static uint32_t environ_sizes_get(const struct guest *g) {
  const struct wasm_call *call = g->state->call;
  uint64_t size = 0;
  for (size_t i = 0; i < call->env_count; i++)
    size += strlen(call->names[i]) + strlen(call->values[i]) + 2;
  return store32(g, arg(g, 0), call->env_count) | store32(g, arg(g, 1), size);
}

/* ---- time and chance ---- */

static uint32_t clock_res_get(const struct guest *g) {
  return arg(g, 0) > 3 ? INVAL : store64(g, arg(g, 1), 1);
}

static uint32_t clock_time_get(const struct guest *g) {
  return arg(g, 0) > 3 ? INVAL : store64(g, arg(g, 2), (uint64_t)clock_ns(arg(g, 0) == 0 ? CLOCK_REALTIME : CLOCK_MONOTONIC));
}

static uint32_t random_get(const struct guest *g) {
  uint32_t len = arg(g, 1);
  uint8_t *to = bytes_at(g, arg(g, 0), len);
  if (!to)
    return FAULT;
  for (size_t done = 0; done < len;) {
    ssize_t n = getrandom(to + done, len - done, 0);
    if (n > 0)
      done += (size_t)n;
    else if (errno != EINTR)
      return IO;
  }
  return OK;
}

static uint32_t sched_yield_(const struct guest *g) {
  (void)g;
  return OK;
}

/* A subscription has 48 bytes: userdata, tag (0: clock) at 8, clock at 16, timeout at 24, flags at 40 (1: absolute). An event has 32: userdata, error
 * at 8, type at 10, bytes that can be read at 16. */
static int64_t wakes_at(const uint8_t *subscription, int64_t start) {
  uint64_t timeout = load64(subscription + 24);
  int64_t wait = timeout > INT64_MAX / 4 ? INT64_MAX / 4 : (int64_t)timeout;
  if (subscription[8] != 0) /* stdin, stdout and stderr are always ready */
    return start;
  if (!(load32(subscription + 40) & 1))
    return start + wait;
  return load32(subscription + 16) == 0 ? start + wait - clock_ns(CLOCK_REALTIME) : wait;
}

static uint32_t poll_oneoff(const struct guest *g) {
  uint32_t count = arg(g, 2), happened = 0;
  const uint8_t *in = bytes_at(g, arg(g, 0), (uint64_t)count * 48);
  uint8_t *out = bytes_at(g, arg(g, 1), (uint64_t)count * 32);
  int64_t start = clock_ns(CLOCK_MONOTONIC), until = g->state->deadline_ns;
  if (!count)
    return INVAL;
  if (!in || !out)
    return FAULT;
  for (uint32_t i = 0; i < count; i++) {
    int64_t at = wakes_at(in + 48 * (size_t)i, start);
    until = at < until ? at : until;
  }
  g->state->late = until == g->state->deadline_ns;
  struct timespec t = {.tv_sec = until / NS, .tv_nsec = until % NS};
  while (until > start && clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL) == EINTR)
    continue;
  for (uint32_t i = 0; i < count; i++) {
    uint8_t event[32] = {0}, type = in[48 * (size_t)i + 8];
    if (wakes_at(in + 48 * (size_t)i, start) > until + SLACK)
      continue;
    memcpy(event, in + 48 * (size_t)i, 8);
    event[10] = type;
    if (type == 1)
      memcpy(event + 16, &(uint64_t){g->state->call->input_len - g->state->read}, 8);
    memcpy(out + 32 * (size_t)happened++, event, sizeof event);
  }
  return store32(g, arg(g, 3), happened);
}

/* ---- stdin, stdout, stderr ---- */

ptrdiff_t wasi_write_output(void *arg, const unsigned char *bytes, size_t len) {
  struct wasm_call *call = arg;
  if (buf_add(&call->output, bytes, len) == 0)
    return (ptrdiff_t)len;
  call->output_too_large = true;
  return -EFBIG;
}

/* Beyond the limit it is dropped, not refused: a module that logs too much still answers. */
ptrdiff_t wasi_write_log(void *arg, const unsigned char *bytes, size_t len) {
  struct wasm_call *call = arg;
  size_t room = call->log.cap - call->log.len;
  if (room)
    buf_add(&call->log, bytes, len < room ? len : room);
  return (ptrdiff_t)len;
}

static uint32_t fd_write(const struct guest *g) {
  uint32_t fd = arg(g, 0), count = arg(g, 2);
  const uint8_t *list = bytes_at(g, arg(g, 1), (uint64_t)count * 8);
  uint64_t written = 0;
  if (fd != 1 && fd != 2)
    return BADF;
  if (!list)
    return FAULT;
  for (uint32_t i = 0; i < count; i++) {
    uint32_t len = load32(list + 8 * (size_t)i + 4);
    const uint8_t *bytes = bytes_at(g, load32(list + 8 * (size_t)i), len);
    if (!bytes)
      return FAULT;
    if ((fd == 1 ? wasi_write_output : wasi_write_log)(g->state->call, bytes, len) < 0)
      return FBIG;
    written += len;
  }
  return store32(g, arg(g, 3), written);
}

static uint32_t fd_read(const struct guest *g) {
  const struct wasm_call *call = g->state->call;
  uint32_t count = arg(g, 2);
  const uint8_t *list = bytes_at(g, arg(g, 1), (uint64_t)count * 8);
  uint64_t all = 0;
  if (arg(g, 0) != 0)
    return BADF;
  if (!list)
    return FAULT;
  for (uint32_t i = 0; i < count && g->state->read < call->input_len; i++) {
    size_t len = load32(list + 8 * (size_t)i + 4), left = call->input_len - g->state->read;
    uint8_t *to = bytes_at(g, load32(list + 8 * (size_t)i), len);
    if (!to)
      return FAULT;
    len = len < left ? len : left;
    if (len)
      memcpy(to, call->input + g->state->read, len);
    g->state->read += len;
    all += len;
  }
  return store32(g, arg(g, 3), all);
}

static uint32_t fd_close(const struct guest *g) {
  return arg(g, 0) < 3 ? OK : BADF;
}

static uint32_t fd_seek(const struct guest *g) {
  return arg(g, 0) < 3 ? SPIPE : BADF;
}

/* Of unknown type, so that libraries don't take them for terminals, to which each line is written alone. */
static uint32_t fd_fdstat_get(const struct guest *g) {
  uint8_t *to = bytes_at(g, arg(g, 1), 24);
  const uint64_t rights = arg(g, 0) == 0 ? 1u << 1 : 1u << 6; /* fd_read, fd_write */
  if (arg(g, 0) > 2)
    return BADF;
  if (!to)
    return FAULT;
  memset(to, 0, 24);
  memcpy(to + 8, &rights, sizeof rights);
  return OK;
}

static uint32_t fd_filestat_get(const struct guest *g) {
  uint8_t *to = bytes_at(g, arg(g, 1), 64);
  if (arg(g, 0) > 2)
    return BADF;
  if (!to)
    return FAULT;
  memset(to, 0, 64);
  return OK;
}

/* Whatever takes a file or folder: there is none that it could be. */
static uint32_t no_file(const struct guest *g) {
  (void)g;
  return BADF;
}

static uint32_t not_supported(const struct guest *g) {
  (void)g;
  return NOTSUP;
}

/* ---- the table ---- */

typedef uint32_t wasi_fn(const struct guest *g);
struct function {
  const char *name, *parameters; /* i: i32, I: i64 */
  wasi_fn *run;                  /* NULL: proc_exit, which does not return */
  bool of_files;
};

static const struct function functions[] = {
    {"args_get", "ii", args_get, false},
    {"args_sizes_get", "ii", args_sizes_get, false},
    {"environ_get", "ii", environ_get, false},
    {"environ_sizes_get", "ii", environ_sizes_get, false},
    {"clock_res_get", "ii", clock_res_get, false},
    {"clock_time_get", "iIi", clock_time_get, false},
    {"random_get", "ii", random_get, false},
    {"sched_yield", "", sched_yield_, false},
    {"poll_oneoff", "iiii", poll_oneoff, false},
    {"proc_exit", "i", NULL, false},
    {"proc_raise", "i", not_supported, false},
    {"fd_write", "iiii", fd_write, true},
    {"fd_read", "iiii", fd_read, true},
    {"fd_close", "i", fd_close, true},
    {"fd_seek", "iIii", fd_seek, true},
    {"fd_tell", "ii", fd_seek, true},
    {"fd_fdstat_get", "ii", fd_fdstat_get, true},
    {"fd_filestat_get", "ii", fd_filestat_get, true},
    {"fd_fdstat_set_flags", "ii", fd_close, true},
    {"fd_advise", "iIIi", no_file, true},
    {"fd_allocate", "iII", no_file, true},
    {"fd_datasync", "i", no_file, true},
    {"fd_sync", "i", no_file, true},
    {"fd_fdstat_set_rights", "iII", no_file, true},
    {"fd_filestat_set_size", "iI", no_file, true},
    {"fd_filestat_set_times", "iIIi", no_file, true},
    {"fd_pread", "iiiIi", no_file, true},
    {"fd_pwrite", "iiiIi", no_file, true},
    {"fd_prestat_get", "ii", no_file, true},
    {"fd_prestat_dir_name", "iii", no_file, true},
    {"fd_readdir", "iiiIi", no_file, true},
    {"fd_renumber", "ii", no_file, true},
    {"path_create_directory", "iii", no_file, true},
    {"path_filestat_get", "iiiii", no_file, true},
    {"path_filestat_set_times", "iiiiIIi", no_file, true},
    {"path_link", "iiiiiii", no_file, true},
    {"path_open", "iiiiiIIii", no_file, true},
    {"path_readlink", "iiiiii", no_file, true},
    {"path_remove_directory", "iii", no_file, true},
    {"path_rename", "iiiiii", no_file, true},
    {"path_symlink", "iiiii", no_file, true},
    {"path_unlink_file", "iii", no_file, true},
    {"sock_accept", "iii", no_file, true},
    {"sock_recv", "iiiiii", no_file, true},
    {"sock_send", "iiiii", no_file, true},
    {"sock_shutdown", "ii", no_file, true},
};

static wasm_trap_t *exit_call(struct wasi_state *state, uint32_t code) {
  static const char text[] = "exit";
  state->exited = true;
  state->call->exit_code = (int)code;
  return wasmtime_trap_new(text, sizeof text - 1);
}

static wasm_trap_t *on_call(void *data, wasmtime_caller_t *caller, wasmtime_val_raw_t *values, size_t count) {
  const struct function *f = data;
  wasmtime_context_t *context = wasmtime_caller_context(caller);
  struct guest g = {.state = wasmtime_context_get_data(context), .args = values};
  wasmtime_extern_t memory;
  (void)count;
  if (!f->run)
    return exit_call(g.state, arg(&g, 0));
  if (wasmtime_caller_export_get(caller, "memory", 6, &memory)) {
    if (memory.kind == WASMTIME_EXTERN_MEMORY) {
      g.memory = wasmtime_memory_data(context, &memory.of.memory);
      g.size = wasmtime_memory_data_size(context, &memory.of.memory);
    }
    wasmtime_extern_delete(&memory);
  }
  uint32_t result = f->run(&g);
  values[0].i32 = result;
  return g.state->late ? wasmtime_trap_new("timeout", 7) : NULL;
}

static wasm_functype_t *type_of(const struct function *f) {
  wasm_valtype_t *list[10], *result[1];
  wasm_valtype_vec_t parameters, results;
  size_t count = strlen(f->parameters);
  for (size_t i = 0; i < count; i++)
    list[i] = wasm_valtype_new(f->parameters[i] == 'I' ? WASM_I64 : WASM_I32);
  wasm_valtype_vec_new(&parameters, count, list);
  if (f->run)
    result[0] = wasm_valtype_new(WASM_I32);
  wasm_valtype_vec_new(&results, f->run ? 1 : 0, result);
  return wasm_functype_new(&parameters, &results);
}

int wasi_define(wasmtime_linker_t *linker, bool files, struct err *err) {
  static const char module[] = "wasi_snapshot_preview1";
  wasmtime_linker_allow_shadowing(linker, true);
  for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
    const struct function *f = &functions[i];
    if (files && f->of_files)
      continue;
    wasm_functype_t *type = type_of(f);
    wasmtime_error_t *error =
        wasmtime_linker_define_func_unchecked(linker, module, sizeof module - 1, f->name, strlen(f->name), type, on_call, (void *)(uintptr_t)f, NULL);
    wasm_functype_delete(type);
    if (error) {
      wasmtime_error_delete(error);
      return err_set(err, ERR_INTERNAL, "wasmtime rejected the function %s", f->name);
    }
  }
  return 0;
}
