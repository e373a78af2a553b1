#include "orca-apiserver/controllers/volumes/volume_end.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/calls.h"

#define PAUSE_LIMIT (600 * NS_PER_SEC) /* for hooks, which have shorter limits of their own */
#define TEXT_MAX ((size_t)4096)
#define LINE_MAX_BYTES ((size_t)64 << 10)

void volume_end_init(struct volume_end *end, const struct controller_context *ctx, const char *node, const char *operation,
                     void (*changed)(void *arg), void *arg) {
  *end = (struct volume_end){
      .ctx = ctx, .operation = operation, .changed = changed, .arg = arg, .text = BUF_INIT(TEXT_MAX), .line = BUF_INIT(LINE_MAX_BYTES)};
  snprintf(end->node, sizeof end->node, "%s", node);
}

void volume_end_fini(struct volume_end *end) {
  bus_call_cancel(end->input);
  bus_call_cancel(end->run);
  bus_call_cancel(end->pause);
  bus_call_cancel(end->holder);
  end->pause = end->input = end->run = end->holder = NULL;
  buf_free(&end->text);
  buf_free(&end->line);
}

static void fail(struct volume_end *end, const char *why) {
  if (!end->failure[0])
    text_format_elided(end->failure, sizeof end->failure, "node %s: %s", end->node, why);
  end->running = false;
  end->changed(end->arg);
}

/* ---- the container ---- */

static void on_holder_item(void *arg, const uint8_t *body, size_t len) {
  struct volume_end *end = arg;
  struct err err;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  end->ready = item && item->body_case == NODE__ITEM__BODY_HELD;
  if (end->ready)
    end->changed(end->arg);
  else
    fail(end, "invalid response");
  pb_free(item);
}

static void on_holder_done(void *arg, const uint8_t *body, size_t len) {
  struct volume_end *end = arg;
  (void)body;
  (void)len;
  end->holder = NULL;
  fail(end, "the volume helper container exited");
}

static void on_holder_failed(void *arg, const struct err *why) {
  struct volume_end *end = arg;
  end->holder = NULL;
  if (why->code == ERR_BUSY && !end->ready)
    end->changed(end->arg);
  else
    fail(end, why->msg);
}

int volume_end_open(struct volume_end *end, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_holder_done, .failed = on_holder_failed, .item = on_holder_item};
  struct bus_conn *conn = end->ctx->nodes->agent(end->ctx->host, end->node);
  Node__HoldVolumes hold = NODE__HOLD_VOLUMES__INIT;
  if (!conn)
    return err_set(err, ERR_UNAVAILABLE, "the agent on node %s is not connected", end->node);
  hold.operation = PB_BORROW(end->operation);
  hold.has_free_space = hold.free_space = end->free_space;
  end->holder = bus_call(conn, NODE_CALL(HOLD_VOLUMES, hold_volumes, &hold), 0, &ops, end);
  return 0;
}

static void on_pause_done(void *arg, const uint8_t *body, size_t len) {
  struct volume_end *end = arg;
  (void)body;
  (void)len;
  end->pause = NULL;
  end->changed(end->arg);
}

static void on_pause_failed(void *arg, const struct err *why) {
  struct volume_end *end = arg;
  end->pause_expired = why->code == ERR_TIMEOUT;
  end->pause = NULL;
  fail(end, why->msg);
}

int volume_end_pause(struct volume_end *end, bool resume, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_pause_done, .failed = on_pause_failed};
  struct bus_conn *conn = end->ctx->nodes->agent(end->ctx->host, end->node);
  Node__PauseVolumes pause = NODE__PAUSE_VOLUMES__INIT;
  if (!conn)
    return err_set(err, ERR_UNAVAILABLE, "the agent on node %s is not connected", end->node);
  pause.operation = PB_BORROW(end->operation);
  PB_SET(&pause, resume, resume);
  if (end->max_pause_ms)
    PB_SET(&pause, max_pause_ms, end->max_pause_ms);
  end->pause = bus_call(conn, NODE_CALL(PAUSE_VOLUMES, pause_volumes, &pause), PAUSE_LIMIT, &ops, end);
  return 0;
}

/* ---- its programs ---- */

static void digest_lines(struct volume_end *end, const uint8_t *data, size_t len) {
  for (size_t i = 0; i < len; i++) {
    if (data[i] != '\n') {
      buf_add_byte(&end->line, data[i]);
      continue;
    }
    uint64_t sum[4];
    crypto_sha256(end->line.data, end->line.len, (uint8_t *)sum);
    for (size_t k = 0; k < 4; k++)
      end->digest[k] += sum[k];
    end->lines++;
    buf_reset(&end->line);
  }
}

static void keep_errors(struct volume_end *end, const uint8_t *data, size_t len) {
  size_t have = strlen(end->errors), room = sizeof end->errors - 1;
  if (len > room) {
    data += len - room;
    len = room;
  }
  if (have + len > room) {
    memmove(end->errors, end->errors + (have + len - room), room - len);
    have = room - len;
  }
  memcpy(end->errors + have, data, len);
  end->errors[have + len] = 0;
  for (char *p = end->errors; *p; p++)
    if ((unsigned char)*p < 0x20 || (unsigned char)*p >= 0x7f)
      *p = ' ';
}

static void on_input_done(void *arg, const uint8_t *body, size_t len) {
  struct volume_end *from = arg;
  (void)body;
  (void)len;
  from->to->input = NULL;
  if (from->run)
    bus_call_resume(from->run);
  from->changed(from->arg);
}

static void on_input_failed(void *arg, const struct err *why) {
  struct volume_end *from = arg;
  from->to->input = NULL;
  /* A program can exit before it receives EOF. A write to an exited process is not an error here: the transfer checks the exit code. */
  if (why->code == ERR_NOT_FOUND || !from->to->running)
    on_input_done(from, NULL, 0);
  else
    fail(from->to, why->msg);
}

/* One piece is on its way at a time: the stream that it comes from waits. */
static void send_on(struct volume_end *from, const ProtobufCBinaryData *data, bool eof) {
  static const struct bus_call_ops ops = {.done = on_input_done, .failed = on_input_failed};
  struct volume_end *to = from->to;
  struct bus_conn *conn = to->running ? to->ctx->nodes->agent(to->ctx->host, to->node) : NULL;
  Node__ExecInput input = NODE__EXEC_INPUT__INIT;
  if (!conn)
    return;
  PB_SET(&input, session, to->session);
  if (data)
    PB_SET(&input, data, *data);
  PB_SET(&input, eof, eof);
  to->input = bus_call(conn, NODE_CALL(EXEC_INPUT, exec_input, &input), 0, &ops, from);
  if (from->run)
    bus_call_hold(from->run);
}

static void on_run_item(void *arg, const uint8_t *body, size_t len) {
  struct volume_end *end = arg;
  struct err err;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  const Node__ExecOutput *out = item && item->body_case == NODE__ITEM__BODY_EXEC ? item->exec : NULL;
  if (!out) {
    fail(end, "invalid response");
  } else {
    end->bytes += out->out.len;
    if (out->err.len)
      keep_errors(end, out->err.data, out->err.len);
    if (end->to && (out->out.len || out->has_exit_code))
      send_on(end, out->out.len ? &out->out : NULL, out->has_exit_code);
    else if (end->digests)
      digest_lines(end, out->out.data, out->out.len);
    else if (end->text.len + out->out.len < TEXT_MAX)
      buf_add(&end->text, out->out.data, out->out.len);
    if (out->has_exit_code) {
      end->exit_code = out->exit_code;
      end->running = false;
      end->changed(end->arg);
    }
  }
  pb_free(item);
}

static void on_run_done(void *arg, const uint8_t *body, size_t len) {
  struct volume_end *end = arg;
  (void)body;
  (void)len;
  end->run = NULL;
  if (end->running)
    fail(end, "a helper process exited without a result");
}

static void on_run_failed(void *arg, const struct err *why) {
  struct volume_end *end = arg;
  end->run = NULL;
  fail(end, why->msg);
}

int volume_end_run(struct volume_end *end, const char *const *argv, bool with_input, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_run_done, .failed = on_run_failed, .item = on_run_item};
  struct bus_conn *conn = end->ctx->nodes->agent(end->ctx->host, end->node);
  Node__StartExec start = NODE__START_EXEC__INIT;
  if (!conn)
    return err_set(err, ERR_UNAVAILABLE, "the agent on node %s is not connected", end->node);
  bus_call_cancel(end->run);
  end->run = NULL;
  while (argv[start.n_argv] && start.n_argv < VOLUME_END_WORDS_MAX)
    start.n_argv++;
  start.argv = PB_BORROW(argv);
  if (crypto_random(&end->session, sizeof end->session, err) < 0)
    return -1;
  end->session |= 1;
  PB_SET(&start, session, end->session);
  PB_SET(&start, stdin, with_input);
  start.volumes = PB_BORROW(end->operation);
  buf_reset(&end->text);
  buf_reset(&end->line);
  memset(end->digest, 0, sizeof end->digest);
  end->lines = end->bytes = 0;
  end->errors[0] = 0;
  end->exit_code = -1;
  end->run = bus_call(conn, NODE_CALL(START_EXEC, start_exec, &start), 0, &ops, end);
  end->running = true;
  return 0;
}
