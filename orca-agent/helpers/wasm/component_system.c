/* WASI 0.2 besides HTTP: wasi:cli, clocks, io and random, and of wasi:filesystem that there are no folders. Streams are in memory, so they never
 * wait. */
#include <errno.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "common/clock.h"
#include "orca-agent/helpers/wasm/component_host.h"

#define NS 1000000000LL
#define RANDOM_MAX 65536 /* bytes of one call */

/* ---- wasi:cli ---- */

static wasmtime_error_t *get_environment(struct host *h, const value_t *args, value_t *ret) {
  const struct wasm_call *call = h->state->call;
  (void)args;
  value_list(ret, WASMTIME_COMPONENT_LIST, call->env_count);
  for (size_t i = 0; i < call->env_count; i++) {
    value_t *pair = &ret->of.list.data[i];
    value_list(pair, WASMTIME_COMPONENT_TUPLE, 2);
    value_text(&pair->of.list.data[0], call->names[i], strlen(call->names[i]));
    value_text(&pair->of.list.data[1], call->values[i], strlen(call->values[i]));
  }
  return NULL;
}

static wasmtime_error_t *get_arguments(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  value_list(ret, WASMTIME_COMPONENT_LIST, h->state->argc);
  for (size_t i = 0; i < h->state->argc; i++)
    value_text(&ret->of.list.data[i], h->state->argv[i], strlen(h->state->argv[i]));
  return NULL;
}

static wasmtime_error_t *none(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  value_option(ret, NULL);
  return NULL;
}

static wasmtime_error_t *exit_with(struct host *h, int code) {
  h->state->exited = true;
  h->state->call->exit_code = code;
  return wasmtime_error_new("exit");
}

static wasmtime_error_t *exit_result(struct host *h, const value_t *args, value_t *ret) {
  (void)ret;
  return exit_with(h, args[0].of.result.is_ok ? 0 : 1);
}

static wasmtime_error_t *exit_code(struct host *h, const value_t *args, value_t *ret) {
  (void)ret;
  return exit_with(h, args[0].of.u8);
}

static wasmtime_error_t *get_stdin(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  return value_new_resource(h, RESOURCE_INPUT, NULL, ret);
}

static wasmtime_error_t *new_output(struct host *h, enum sink sink, value_t *ret) {
  struct resource *r;
  wasmtime_error_t *error = value_new_resource(h, RESOURCE_OUTPUT, &r, ret);
  if (!error)
    r->sink = sink;
  return error;
}

static wasmtime_error_t *get_stdout(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  return new_output(h, SINK_OUTPUT, ret);
}

static wasmtime_error_t *get_stderr(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  return new_output(h, SINK_LOG, ret);
}

/* ---- wasi:clocks and wasi:io/poll ---- */

static wasmtime_error_t *monotonic_now(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  value_number(ret, WASMTIME_COMPONENT_U64, (uint64_t)clock_ns(CLOCK_MONOTONIC));
  return NULL;
}

static wasmtime_error_t *resolution(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  value_number(ret, WASMTIME_COMPONENT_U64, 1);
  return NULL;
}

static void datetime(uint64_t seconds, uint32_t ns, value_t *ret) {
  *ret = (value_t){.kind = WASMTIME_COMPONENT_RECORD};
  wasmtime_component_valrecord_new_uninit(&ret->of.record, 2);
  wasmtime_component_valrecord_entry_t *field = ret->of.record.data;
  wasm_byte_vec_new(&field[0].name, 7, "seconds");
  value_number(&field[0].val, WASMTIME_COMPONENT_U64, seconds);
  wasm_byte_vec_new(&field[1].name, 11, "nanoseconds");
  value_number(&field[1].val, WASMTIME_COMPONENT_U32, ns);
}

static wasmtime_error_t *wall_now(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  int64_t now = clock_ns(CLOCK_REALTIME);
  datetime((uint64_t)(now / NS), (uint32_t)(now % NS), ret);
  return NULL;
}

static wasmtime_error_t *wall_resolution(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  datetime(0, 1, ret);
  return NULL;
}

static wasmtime_error_t *ready_at(struct host *h, uint64_t from, uint64_t wait, value_t *ret) {
  struct resource *r;
  wasmtime_error_t *error = value_new_resource(h, RESOURCE_POLLABLE, &r, ret);
  if (!error)
    r->ready_ns = from + wait < from || from + wait > INT64_MAX ? INT64_MAX : (int64_t)(from + wait);
  return error;
}

static wasmtime_error_t *subscribe_instant(struct host *h, const value_t *args, value_t *ret) {
  return ready_at(h, args[0].of.u64, 0, ret);
}

static wasmtime_error_t *subscribe_duration(struct host *h, const value_t *args, value_t *ret) {
  return ready_at(h, (uint64_t)clock_ns(CLOCK_MONOTONIC), args[0].of.u64, ret);
}

static wasmtime_error_t *subscribe(struct host *h, const value_t *args, value_t *ret) {
  (void)args;
  return ready_at(h, 0, 0, ret);
}

/* Sleeps, but not beyond the call's timeout, which then ends it. */
static wasmtime_error_t *sleep_until(struct host *h, int64_t until) {
  h->state->late = until >= h->state->deadline_ns;
  if (h->state->late)
    until = h->state->deadline_ns;
  struct timespec t = {.tv_sec = until / NS, .tv_nsec = until % NS};
  while (until > clock_ns(CLOCK_MONOTONIC) && clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL) == EINTR)
    continue;
  return h->state->late ? wasmtime_error_new("timeout") : NULL;
}

static wasmtime_error_t *pollable_ready(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_POLLABLE, NULL, &error);
  if (r)
    value_number(ret, WASMTIME_COMPONENT_BOOL, r->ready_ns <= clock_ns(CLOCK_MONOTONIC));
  return error;
}

static wasmtime_error_t *pollable_block(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_POLLABLE, NULL, &error);
  (void)ret;
  return r ? sleep_until(h, r->ready_ns) : error;
}

static wasmtime_error_t *poll_list(struct host *h, const value_t *args, value_t *ret) {
  size_t count = args[0].of.list.size, ready = 0;
  int64_t times[256], first = INT64_MAX;
  if (count == 0 || count > sizeof times / sizeof *times)
    return wasmtime_error_new("it polls an empty list, or one with more than 256 elements");
  for (size_t i = 0; i < count; i++) {
    wasmtime_error_t *error;
    const struct resource *r = resource_of(h, &args[0].of.list.data[i], RESOURCE_POLLABLE, NULL, &error);
    if (!r)
      return error;
    times[i] = r->ready_ns;
    first = times[i] < first ? times[i] : first;
  }
  wasmtime_error_t *error = sleep_until(h, first);
  int64_t now = clock_ns(CLOCK_MONOTONIC);
  for (size_t i = 0; i < count; i++)
    ready += times[i] <= now;
  if (error)
    return error;
  value_list(ret, WASMTIME_COMPONENT_LIST, ready);
  for (size_t i = 0, at = 0; i < count; i++)
    if (times[i] <= now)
      value_number(&ret->of.list.data[at++], WASMTIME_COMPONENT_U32, i);
  return NULL;
}

/* ---- wasi:io/streams ---- */

static void closed(value_t *ret) {
  value_t why;
  value_variant(&why, "closed", NULL);
  value_result(ret, false, &why);
}

/* `skip`: the result is their number instead of the bytes. */
static wasmtime_error_t *take_input(struct host *h, const value_t *args, bool skip, value_t *ret) {
  const struct wasm_call *call = h->state->call;
  wasmtime_error_t *error;
  if (!resource_of(h, &args[0], RESOURCE_INPUT, NULL, &error))
    return error;
  size_t left = call->input_len - h->state->read, most = skip ? left : HOST_CHUNK;
  size_t len = args[1].of.u64 < left ? (size_t)args[1].of.u64 : left;
  if (left == 0 && args[1].of.u64) {
    closed(ret);
    return NULL;
  }
  value_t payload;
  len = len < most ? len : most;
  if (skip)
    value_number(&payload, WASMTIME_COMPONENT_U64, len);
  else
    value_bytes(&payload, call->input + h->state->read, len);
  h->state->read += len;
  value_result(ret, true, &payload);
  return NULL;
}

static wasmtime_error_t *input_read(struct host *h, const value_t *args, value_t *ret) {
  return take_input(h, args, false, ret);
}

static wasmtime_error_t *input_skip(struct host *h, const value_t *args, value_t *ret) {
  return take_input(h, args, true, ret);
}

static wasmtime_error_t *output_check(struct host *h, const value_t *args, value_t *ret) {
  value_t room;
  (void)h, (void)args;
  value_number(&room, WASMTIME_COMPONENT_U64, HOST_CHUNK);
  value_result(ret, true, &room);
  return NULL;
}

static wasmtime_error_t *output_flush(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  value_result(ret, true, NULL);
  return NULL;
}

static wasmtime_error_t *output_bytes(struct host *h, const value_t *args, struct buf *bytes, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_OUTPUT, NULL, &error);
  bool written = r && !buf_failed(bytes);
  if (written && r->sink == SINK_BODY && buf_add(&h->body, bytes->data, bytes->len) < 0) {
    h->state->call->output_too_large = true;
    written = false;
  } else if (written && r->sink != SINK_BODY) {
    written = (r->sink == SINK_LOG ? wasi_write_log : wasi_write_output)(h->state->call, bytes->data, bytes->len) >= 0;
  }
  buf_free(bytes);
  if (!error && written)
    value_result(ret, true, NULL);
  else if (!error)
    closed(ret);
  return error;
}

static wasmtime_error_t *output_write(struct host *h, const value_t *args, value_t *ret) {
  struct buf bytes = BUF_INIT((size_t)1 << 20);
  bytes_of(&args[1], &bytes);
  return output_bytes(h, args, &bytes, ret);
}

static wasmtime_error_t *output_zeroes(struct host *h, const value_t *args, value_t *ret) {
  struct buf bytes = BUF_INIT(HOST_CHUNK + 1);
  size_t len = args[1].of.u64 <= HOST_CHUNK ? (size_t)args[1].of.u64 : SIZE_MAX;
  if (len < SIZE_MAX && buf_reserve(&bytes, len + 1) == 0) {
    memset(bytes.data, 0, len + 1);
    bytes.len = len;
  } else {
    bytes.failed = true;
  }
  return output_bytes(h, args, &bytes, ret);
}

static wasmtime_error_t *error_text(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  value_text(ret, "failed", 6);
  return NULL;
}

/* ---- wasi:random ---- */

static uint64_t random_number(void) {
  uint64_t number = 0;
  while (getrandom(&number, sizeof number, 0) != (ssize_t)sizeof number)
    continue;
  return number;
}

static wasmtime_error_t *random_bytes(struct host *h, const value_t *args, value_t *ret) {
  uint64_t len = args[0].of.u64;
  (void)h;
  if (len > RANDOM_MAX)
    return wasmtime_error_new("it asks for more than 64 KiB of random bytes at once");
  value_list(ret, WASMTIME_COMPONENT_LIST, (size_t)len);
  for (size_t i = 0; i < len; i++)
    value_number(&ret->of.list.data[i], WASMTIME_COMPONENT_U8, random_number() & 255);
  return NULL;
}

static wasmtime_error_t *random_u64(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  value_number(ret, WASMTIME_COMPONENT_U64, random_number());
  return NULL;
}

static wasmtime_error_t *random_seed(struct host *h, const value_t *args, value_t *ret) {
  value_list(ret, WASMTIME_COMPONENT_TUPLE, 2);
  random_u64(h, args, &ret->of.list.data[0]);
  return random_u64(h, args, &ret->of.list.data[1]);
}

static wasmtime_error_t *no_folders(struct host *h, const value_t *args, value_t *ret) {
  (void)h, (void)args;
  value_list(ret, WASMTIME_COMPONENT_LIST, 0);
  return NULL;
}

const struct host_function host_system_functions[] = {
    {"wasi:cli/environment", "get-environment", get_environment, ""},
    {"wasi:cli/environment", "get-arguments", get_arguments, ""},
    {"wasi:cli/environment", "initial-cwd", none, ""},
    {"wasi:cli/exit", "exit", exit_result, "e"},
    {"wasi:cli/exit", "exit-with-code", exit_code, "n"},
    {"wasi:cli/stdin", "get-stdin", get_stdin, ""},
    {"wasi:cli/stdout", "get-stdout", get_stdout, ""},
    {"wasi:cli/stderr", "get-stderr", get_stderr, ""},
    {"wasi:cli/terminal-stdin", "get-terminal-stdin", none, ""},
    {"wasi:cli/terminal-stdout", "get-terminal-stdout", none, ""},
    {"wasi:cli/terminal-stderr", "get-terminal-stderr", none, ""},
    {"wasi:clocks/monotonic-clock", "now", monotonic_now, ""},
    {"wasi:clocks/monotonic-clock", "resolution", resolution, ""},
    {"wasi:clocks/monotonic-clock", "subscribe-instant", subscribe_instant, "n"},
    {"wasi:clocks/monotonic-clock", "subscribe-duration", subscribe_duration, "n"},
    {"wasi:clocks/wall-clock", "now", wall_now, ""},
    {"wasi:clocks/wall-clock", "resolution", wall_resolution, ""},
    {"wasi:filesystem/preopens", "get-directories", no_folders, ""},
    {"wasi:filesystem/types", "filesystem-error-code", none, ""},
    {"wasi:io/error", "[method]error.to-debug-string", error_text, ""},
    {"wasi:io/poll", "[method]pollable.ready", pollable_ready, "n"},
    {"wasi:io/poll", "[method]pollable.block", pollable_block, "n"},
    {"wasi:io/poll", "poll", poll_list, "N"},
    {"wasi:io/streams", "[method]input-stream.read", input_read, "nn"},
    {"wasi:io/streams", "[method]input-stream.blocking-read", input_read, "nn"},
    {"wasi:io/streams", "[method]input-stream.skip", input_skip, "nn"},
    {"wasi:io/streams", "[method]input-stream.blocking-skip", input_skip, "nn"},
    {"wasi:io/streams", "[method]input-stream.subscribe", subscribe, ""},
    {"wasi:io/streams", "[method]output-stream.check-write", output_check, ""},
    {"wasi:io/streams", "[method]output-stream.write", output_write, "nb"},
    {"wasi:io/streams", "[method]output-stream.blocking-write-and-flush", output_write, "nb"},
    {"wasi:io/streams", "[method]output-stream.flush", output_flush, ""},
    {"wasi:io/streams", "[method]output-stream.blocking-flush", output_flush, ""},
    {"wasi:io/streams", "[method]output-stream.subscribe", subscribe, ""},
    {"wasi:io/streams", "[method]output-stream.write-zeroes", output_zeroes, "nn"},
    {"wasi:io/streams", "[method]output-stream.blocking-write-zeroes-and-flush", output_zeroes, "nn"},
    {"wasi:random/random", "get-random-bytes", random_bytes, "n"},
    {"wasi:random/random", "get-random-u64", random_u64, ""},
    {"wasi:random/insecure", "get-insecure-random-bytes", random_bytes, "n"},
    {"wasi:random/insecure", "get-insecure-random-u64", random_u64, ""},
    {"wasi:random/insecure-seed", "insecure-seed", random_seed, ""},
    {0},
};
