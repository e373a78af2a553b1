/* WASI 0.2 besides HTTP: wasi:cli, clocks, io and random, and of wasi:filesystem that there are no folders. Streams are in memory, so only
 * those of responses to the component's own requests wait. */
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
  wasmtime_component_valrecord_entry_t *field = value_record(ret, (const char *const[]){"seconds", "nanoseconds"}, 2);
  value_number(&field[0].val, WASMTIME_COMPONENT_U64, seconds);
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

static bool is_ready(const struct resource *pollable, int64_t now) {
  const struct http_transfer *t = pollable->transfer;
  const uint8_t *data;
  if (!t)
    return pollable->ready_ns <= now;
  return t->done || (pollable->awaited == AWAIT_HEAD ? t->has_head : http_transfer_peek(t, &data) > 0);
}

/* Waits until one is ready, but not beyond the call's timeout, which then ends it. The component's requests go on meanwhile. */
static wasmtime_error_t *wait_for_any(struct host *h, const struct resource *const *pollables, size_t count) {
  for (;;) {
    http_client_run(&h->client);
    int64_t now = clock_ns(CLOCK_MONOTONIC), until = h->state->deadline_ns;
    for (size_t i = 0; i < count; i++) {
      if (is_ready(pollables[i], now))
        return NULL;
      if (!pollables[i]->transfer && pollables[i]->ready_ns < until)
        until = pollables[i]->ready_ns;
    }
    h->state->late = now >= h->state->deadline_ns;
    if (h->state->late)
      return wasmtime_error_new("timeout");
    http_client_wait(&h->client, until);
  }
}

static wasmtime_error_t *pollable_ready(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_POLLABLE, NULL, &error);
  http_client_run(&h->client);
  if (r)
    value_number(ret, WASMTIME_COMPONENT_BOOL, is_ready(r, clock_ns(CLOCK_MONOTONIC)));
  return error;
}

static wasmtime_error_t *pollable_block(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_POLLABLE, NULL, &error);
  (void)ret;
  return r ? wait_for_any(h, &r, 1) : error;
}

static wasmtime_error_t *poll_list(struct host *h, const value_t *args, value_t *ret) {
  size_t count = args[0].of.list.size, ready = 0;
  const struct resource *pollables[256];
  wasmtime_error_t *error;
  if (count == 0 || count > sizeof pollables / sizeof *pollables)
    return wasmtime_error_new("a poll list must have 1 to 256 elements");
  for (size_t i = 0; i < count; i++)
    if (!(pollables[i] = resource_of(h, &args[0].of.list.data[i], RESOURCE_POLLABLE, NULL, &error)))
      return error;
  if ((error = wait_for_any(h, pollables, count)))
    return error;
  int64_t now = clock_ns(CLOCK_MONOTONIC);
  for (size_t i = 0; i < count; i++)
    ready += is_ready(pollables[i], now);
  value_list(ret, WASMTIME_COMPONENT_LIST, ready);
  for (size_t i = 0, at = 0; i < count; i++)
    if (is_ready(pollables[i], now))
      value_number(&ret->of.list.data[at++], WASMTIME_COMPONENT_U32, i);
  return NULL;
}

/* ---- wasi:io/streams ---- */

/* A stream's error as the result: that of its transfer (may be NULL) if that has failed, else `closed`. */
static wasmtime_error_t *stream_ended(struct host *h, struct http_transfer *t, value_t *ret) {
  value_t cause, why;
  bool failed = t && t->error;
  wasmtime_error_t *error = failed ? value_new_part(h, RESOURCE_ERROR, t, NULL, &cause) : NULL;
  if (error)
    return error;
  value_variant(&why, failed ? "last-operation-failed" : "closed", failed ? &cause : NULL);
  value_result(ret, false, &why);
  return NULL;
}

/* What an input stream has at the moment. */
struct input {
  struct http_transfer *transfer; /* NULL: it is the call's input */
  const uint8_t *data;
  size_t len;
  bool ended;
};

static wasmtime_error_t *peek_input(struct host *h, const value_t *stream, uint64_t most, bool blocking, struct input *ret) {
  const struct wasm_call *call = h->state->call;
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, stream, RESOURCE_INPUT, NULL, &error);
  *ret = (struct input){.transfer = r ? r->transfer : NULL};
  if (!r)
    return error;
  if (r->transfer) {
    const struct resource readable = {.transfer = r->transfer, .awaited = AWAIT_DATA}, *list = &readable;
    if (!blocking && !is_ready(&readable, 0))
      http_client_run(&h->client);
    if (blocking && !is_ready(&readable, 0) && (error = wait_for_any(h, &list, 1)))
      return error;
    ret->len = http_transfer_peek(r->transfer, &ret->data);
  } else {
    ret->len = call->input_len - h->state->read;
    ret->data = ret->len ? call->input + h->state->read : NULL;
  }
  ret->ended = !ret->len && most && (!r->transfer || r->transfer->done);
  most = most < HOST_CHUNK ? most : HOST_CHUNK;
  ret->len = ret->len < most ? ret->len : (size_t)most;
  return NULL;
}

static void consume_input(struct host *h, const struct input *in) {
  if (in->transfer)
    http_transfer_consume(in->transfer, in->len);
  else
    h->state->read += in->len;
}

/* `skip`: the result is their number instead of the bytes. */
static wasmtime_error_t *take_input(struct host *h, const value_t *args, bool skip, bool blocking, value_t *ret) {
  struct input in;
  value_t payload;
  wasmtime_error_t *error = peek_input(h, &args[0], args[1].of.u64, blocking, &in);
  if (error || in.ended)
    return error ? error : stream_ended(h, in.transfer, ret);
  if (skip)
    value_number(&payload, WASMTIME_COMPONENT_U64, in.len);
  else
    value_bytes(&payload, in.data, in.len);
  consume_input(h, &in);
  value_result(ret, true, &payload);
  return NULL;
}

static wasmtime_error_t *input_read(struct host *h, const value_t *args, value_t *ret) {
  return take_input(h, args, false, false, ret);
}

static wasmtime_error_t *input_blocking_read(struct host *h, const value_t *args, value_t *ret) {
  return take_input(h, args, false, true, ret);
}

static wasmtime_error_t *input_skip(struct host *h, const value_t *args, value_t *ret) {
  return take_input(h, args, true, false, ret);
}

static wasmtime_error_t *input_blocking_skip(struct host *h, const value_t *args, value_t *ret) {
  return take_input(h, args, true, true, ret);
}

static wasmtime_error_t *input_subscribe(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_INPUT, NULL, &error);
  struct resource *pollable;
  if (r && !(error = value_new_part(h, RESOURCE_POLLABLE, r->transfer, &pollable, ret)))
    pollable->awaited = AWAIT_DATA;
  return error;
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

/* False: the stream takes no more. */
static bool write_output(struct host *h, const struct resource *stream, const uint8_t *data, size_t len) {
  if (stream->transfer)
    return !http_transfer_write(stream->transfer, data, len);
  if (stream->sink != SINK_BODY)
    return (stream->sink == SINK_LOG ? wasi_write_log : wasi_write_output)(h->state->call, data, len) >= 0;
  if (buf_add(&h->body, data, len) < 0)
    h->state->call->output_too_large = true;
  return !buf_failed(&h->body);
}

/* Takes `bytes`. */
static wasmtime_error_t *output_bytes(struct host *h, const value_t *args, struct buf *bytes, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_OUTPUT, NULL, &error);
  if (r && !buf_failed(bytes) && write_output(h, r, bytes->data, bytes->len))
    value_result(ret, true, NULL);
  else if (r)
    error = stream_ended(h, r->transfer, ret);
  buf_free(bytes);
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

/* splice(output, input, most) → result(bytes moved) */
static wasmtime_error_t *move_bytes(struct host *h, const value_t *args, bool blocking, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_OUTPUT, NULL, &error);
  struct input in;
  value_t moved;
  if (!r || (error = peek_input(h, &args[1], args[2].of.u64, blocking, &in)))
    return error;
  if (in.ended)
    return stream_ended(h, in.transfer, ret);
  if (in.len && !write_output(h, r, in.data, in.len))
    return stream_ended(h, r->transfer, ret);
  consume_input(h, &in);
  value_number(&moved, WASMTIME_COMPONENT_U64, in.len);
  value_result(ret, true, &moved);
  return NULL;
}

static wasmtime_error_t *output_splice(struct host *h, const value_t *args, value_t *ret) {
  return move_bytes(h, args, false, ret);
}

static wasmtime_error_t *output_blocking_splice(struct host *h, const value_t *args, value_t *ret) {
  return move_bytes(h, args, true, ret);
}

static wasmtime_error_t *error_text(struct host *h, const value_t *args, value_t *ret) {
  wasmtime_error_t *error;
  const struct resource *r = resource_of(h, &args[0], RESOURCE_ERROR, NULL, &error);
  if (r)
    value_text(ret, r->transfer->error, strlen(r->transfer->error));
  return error;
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
    return wasmtime_error_new("the request for random bytes exceeds the limit of 64 KiB");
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
    {"wasi:io/error", "[method]error.to-debug-string", error_text, "n"},
    {"wasi:io/poll", "[method]pollable.ready", pollable_ready, "n"},
    {"wasi:io/poll", "[method]pollable.block", pollable_block, "n"},
    {"wasi:io/poll", "poll", poll_list, "N"},
    {"wasi:io/streams", "[method]input-stream.read", input_read, "nn"},
    {"wasi:io/streams", "[method]input-stream.blocking-read", input_blocking_read, "nn"},
    {"wasi:io/streams", "[method]input-stream.skip", input_skip, "nn"},
    {"wasi:io/streams", "[method]input-stream.blocking-skip", input_blocking_skip, "nn"},
    {"wasi:io/streams", "[method]input-stream.subscribe", input_subscribe, "n"},
    {"wasi:io/streams", "[method]output-stream.check-write", output_check, ""},
    {"wasi:io/streams", "[method]output-stream.write", output_write, "nb"},
    {"wasi:io/streams", "[method]output-stream.blocking-write-and-flush", output_write, "nb"},
    {"wasi:io/streams", "[method]output-stream.flush", output_flush, ""},
    {"wasi:io/streams", "[method]output-stream.blocking-flush", output_flush, ""},
    {"wasi:io/streams", "[method]output-stream.subscribe", subscribe, ""},
    {"wasi:io/streams", "[method]output-stream.write-zeroes", output_zeroes, "nn"},
    {"wasi:io/streams", "[method]output-stream.blocking-write-zeroes-and-flush", output_zeroes, "nn"},
    {"wasi:io/streams", "[method]output-stream.splice", output_splice, "nnn"},
    {"wasi:io/streams", "[method]output-stream.blocking-splice", output_blocking_splice, "nnn"},
    {"wasi:random/random", "get-random-bytes", random_bytes, "n"},
    {"wasi:random/random", "get-random-u64", random_u64, ""},
    {"wasi:random/insecure", "get-insecure-random-bytes", random_bytes, "n"},
    {"wasi:random/insecure", "get-insecure-random-u64", random_u64, ""},
    {"wasi:random/insecure-seed", "insecure-seed", random_seed, ""},
    {0},
};
