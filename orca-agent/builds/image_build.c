#include "orca-agent/builds/image_build.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-agent/builds/build_limits.h"
#include "orca-agent/builds/build_output.h"
#include "orca-agent/builds/build_session.h"
#include "orca-agent/docker/docker_auth.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/exec/exec_request.h"
#include "orca-agent/network/network.h"
#include "orca-agent/replies.h"

#define QUICK (30 * NS_PER_SEC)
#define URL_MAX ((size_t)15 << 10)
#define TEXT_HIGH ((size_t)4 << 20) /* output that waits for the master; what comes beyond it is left out */
#define PIECE ((size_t)32 << 10)
#define MEMORY ((uint64_t)2 << 30)
#define TIMEOUT_MS ((uint64_t)30 * 60 * 1000)
#define CPU_PERIOD 100000u /* µs */
#define CPU_WEIGHT 2u      /* a service's is 1024: builds get what services leave */

struct image_build {
  struct agent *a;
  uint64_t session;
  struct bus_call *call, *input;
  struct bus_conn *conn;
  struct docker_call *docker;
  struct docker_call *context; /* takes the files; the same one, unless BuildKit builds */
  struct build_session *secrets;
  struct docker_lines lines;
  struct loop_timer deadline;
  struct build_limiter *limiter;
  Node__BuildImage *order; /* a copy */
  struct build_output output;
  struct buf text;  /* for the master */
  struct buf query; /* what both builders take */
  uint64_t memory, timeout_ms;
  uint32_t cpu_milli;
  bool buildkit, started, eof, over, left_out;
};

static void stop(struct image_build *b) {
  if (b->context != b->docker)
    docker_cancel(b->context);
  docker_cancel(b->docker); /* Docker ends a build whose client has gone */
  b->docker = b->context = NULL;
  loop_timer_cancel(b->a->loop, &b->deadline);
  build_limiter_stop(b->limiter);
  b->limiter = NULL;
}

static void build_free(struct image_build *b) {
  struct agent *a = b->a;
  reply_error(&b->input, ERR_NOT_FOUND, "the build has ended");
  stop(b);
  if (!a->closing)
    network_release_builds(a->network);
  build_session_close(b->secrets);
  if (b->order) {
    for (size_t i = 0; i < b->order->n_secrets; i++)
      if (b->order->secrets[i]->value.data)
        crypto_wipe(b->order->secrets[i]->value.data, b->order->secrets[i]->value.len);
    for (size_t i = 0; i < b->order->n_logins; i++)
      if (b->order->logins[i]->password)
        crypto_wipe(b->order->logins[i]->password, strlen(b->order->logins[i]->password));
    pb_free(b->order);
  }
  docker_lines_fini(&b->lines);
  buf_free(&b->text);
  buf_free(&b->query);
  a->build = NULL;
  free(b);
}

static void on_cancelled(void *arg) {
  log_info("a build was cancelled");
  build_free(arg);
}

/* ---- to the master ---- */

/* Sends what there is, then the result. It may free b. */
static void flush(struct image_build *b) {
  while (b->text.len) {
    Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
    ProtobufCBinaryData piece = {b->text.len < PIECE ? b->text.len : PIECE, b->text.data};
    PB_SET(&out, out, piece);
    if (bus_push(b->call, NODE_ITEM(EXEC, .exec = &out)) == 1)
      return;
    buf_consume(&b->text, piece.len);
  }
  if (!b->over)
    return;
  Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
  bool ok = !b->output.error[0];
  PB_SET(&out, exit_code, ok ? 0 : 1);
  if (ok)
    out.image = b->output.image;
  else
    out.failure = b->output.error;
  if (!b->buildkit && build_output_needs_buildkit(&b->output))
    PB_SET(&out, needs_buildkit, true);
  if (bus_push(b->call, NODE_ITEM(EXEC, .exec = &out)) == 1)
    return;
  bus_reply(b->call, NULL);
  build_free(b);
}

static void on_ready(void *arg) {
  flush(arg);
}

static void finish(struct image_build *b) {
  if (!b->output.error[0] && !b->output.image[0])
    snprintf(b->output.error, sizeof b->output.error, "Docker has built no image");
  log_info("a build has ended", "error", b->output.error[0] ? b->output.error : NULL);
  b->over = true;
  flush(b);
}

/* ---- from Docker ---- */

static bool on_line(void *arg, const char *text, size_t len) {
  struct image_build *b = arg;
  json_t *json = docker_parse_json(text, len);
  bool room = b->text.len < TEXT_HIGH;
  struct buf none = BUF_INIT((size_t)1 << 20);
  build_output_read(&b->output, json, room ? &b->text : &none);
  if (!room && !b->left_out)
    buf_add_str(&b->text, "\n[output is left out: it comes faster than it can be sent]\n");
  b->left_out = !room;
  buf_free(&none);
  json_decref(json);
  return true;
}

static bool on_data(void *arg, const uint8_t *data, size_t len) {
  struct image_build *b = arg;
  bool ok = docker_lines_feed(&b->lines, data, len, on_line, b);
  flush(b); /* it is not over: b stays */
  return ok;
}

static void on_done(void *arg, const struct docker_reply *reply) {
  struct image_build *b = arg;
  if (b->context == b->docker)
    b->context = NULL;
  b->docker = NULL;
  if (reply->code != ERR_NONE && !b->output.error[0])
    snprintf(b->output.error, sizeof b->output.error, "%.500s", reply->message);
  stop(b);
  if (build_output_was_killed(&b->output))
    snprintf(b->output.error, sizeof b->output.error,
             "a step was killed (exit code 137), most likely since it was out of memory: [build] memory allows %" PRIu64 " MiB", b->memory >> 20);
  finish(b);
}

static void on_deadline(void *arg) {
  struct image_build *b = arg;
  stop(b);
  snprintf(b->output.error, sizeof b->output.error, "it was ended after %" PRIu64 " s, which is [build] timeout", b->timeout_ms / 1000);
  finish(b);
}

/* ---- the context ---- */

static void on_room(void *arg) {
  struct image_build *b = arg;
  Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
  if (!b->started) {
    b->started = true;
    PB_SET(&out, started, true);
    bus_push(b->call, NODE_ITEM(EXEC, .exec = &out)); /* the first item: there is credit */
  }
  reply_done(&b->input);
}

bool image_build_input(struct agent *a, struct bus_call *call, const Node__ExecInput *m) {
  struct image_build *b = a->build;
  struct err err;
  if (!b || b->session != PB_GET(m, session, 0) || b->conn != bus_call_conn(call))
    return false;
  bool eof = PB_GET(m, eof, false);
  err_set(&err, ERR_CONFLICT, "the build takes no more input");
  if (b->input || b->eof || b->over || !b->context || m->data.len > EXEC_INPUT_MAX ||
      (m->data.len && docker_upload(b->context, m->data.data, m->data.len) < 0) || (eof && docker_upload(b->context, NULL, 0) < 0)) {
    bus_fail(call, &err);
    return true;
  }
  b->eof = eof;
  reply_later(&b->input, call);
  if (eof)
    on_room(b);
  return true;
}

/* ---- the start ---- */

static void add(struct buf *url, const char *key, const char *value) {
  char escaped[3 * 4096 + 1];
  if (!*value)
    return;
  if (http_escape(value, escaped, sizeof escaped) < 0)
    url->failed = true;
  buf_printf(url, "&%s=%s", key, escaped);
}

static void add_args(struct buf *url, const Node__BuildImage *m) {
  json_t *args = json_object();
  for (size_t i = 0; i < m->n_args; i++)
    json_object_set_new(args, PB_STR(m->args[i]->key), json_string(PB_STR(m->args[i]->value)));
  char *text = m->n_args ? json_dumps(args, JSON_COMPACT) : NULL;
  if (text)
    add(url, "buildargs", text);
  free(text);
  json_decref(args);
}

static char *logins_header(const Node__BuildImage *m) {
  json_t *logins = json_object();
  for (size_t i = 0; i < m->n_logins; i++)
    json_object_set_new(logins, docker_auth_server(PB_STR(m->logins[i]->host)),
                        json_pack("{s:s, s:s}", "username", PB_STR(m->logins[i]->username), "password", PB_STR(m->logins[i]->password)));
  return docker_auth_config(logins);
}

/* Docker's older builder takes the context, the limits and the logins with the request. */
static void start_classic(struct image_build *b, const Node__BuildImage *m) {
  char *header = logins_header(m);
  char path[200 + URL_MAX];
  snprintf(path, sizeof path, "/build?rm=1&forcerm=1&memory=%" PRIu64 "&memswap=%" PRIu64 "&cpuperiod=%u&cpuquota=%u&cpushares=%u&cgroupparent=%s%s",
           b->memory, b->memory, CPU_PERIOD, b->cpu_milli * (CPU_PERIOD / 1000), CPU_WEIGHT,
           docker_engine(b->a->docker)->systemd_groups ? BUILD_SLICE : "/" BUILD_GROUP, buf_str(&b->query));
  b->docker = b->context = docker_call(b->a->docker, &(struct docker_options){.method = "POST",
                                                                              .path = path,
                                                                              .headers = (const char *const[]){header, NULL},
                                                                              .room = on_room,
                                                                              .data = on_data,
                                                                              .done = on_done,
                                                                              .arg = b});
  docker_auth_free(header);
}

static void on_context_done(void *arg, const struct docker_reply *reply) {
  (void)reply; /* the build itself says what was wrong */
  ((struct image_build *)arg)->context = NULL;
}

/* BuildKit answers while it takes the context, so that comes with a request of its own; both name the build. */
static int start_buildkit(struct image_build *b, struct err *err) {
  char id[33], path[200 + URL_MAX];
  if (crypto_random_id(id, sizeof id - 1, err) < 0)
    return -1;
  snprintf(path, sizeof path, "/build?version=2&remote=upload-request&buildid=upload-request:%s", id);
  b->context =
      docker_call(b->a->docker, &(struct docker_options){.method = "POST", .path = path, .room = on_room, .done = on_context_done, .arg = b});
  snprintf(path, sizeof path, "/build?version=2&remote=upload-request&buildid=%s%s%s%s", id, b->secrets ? "&session=" : "",
           b->secrets ? build_session_id(b->secrets) : "", buf_str(&b->query));
  b->docker = docker_call(b->a->docker, &(struct docker_options){.method = "POST", .path = path, .data = on_data, .done = on_done, .arg = b});
  return 0;
}

static void fail_start(struct image_build *b, const char *why) {
  snprintf(b->output.error, sizeof b->output.error, "%.500s", why);
  finish(b);
}

static void on_session(void *arg, const char *why) {
  struct image_build *b = arg;
  struct err err;
  if (why || start_buildkit(b, &err) < 0)
    fail_start(b, why ? why : err.msg);
}

/* The limits hold: next come the secrets, then the build. */
static void on_limited(void *arg, const char *error) {
  struct image_build *b = arg;
  char api[DOCKER_API_PREFIX];
  struct err err;
  if (!b->buildkit) {
    if (error)
      log_warn("a build may slow services down", "error", error);
    return;
  }
  if (error)
    snprintf(b->output.error, sizeof b->output.error, "steps of BuildKit can't be limited: %.300s", error);
  if (error && b->limiter) /* else on_network() is still there, and says it */
    finish(b);
  if (error)
    return;
  docker_api_prefix(b->a->docker, api);
  bool asks = b->order->n_secrets || b->order->n_logins;
  if (asks)
    b->secrets = build_session_open(b->a->loop, b->a->daemon->config.docker, api, b->order, on_session, b, &err);
  if (asks ? !b->secrets : start_buildkit(b, &err) < 0)
    fail_start(b, err.msg);
}

/* Steps run on Docker's default network, since BuildKit takes no other. An engine without that network gives them none. */
static void on_network(void *arg, const struct docker_reply *reply) {
  struct image_build *b = arg;
  struct err err;
  int rc = 0;
  b->docker = NULL;
  if (reply->code == ERR_NONE)
    rc = network_guard_builds(b->a->network, json_text(json_object_get(reply->json, "Options"), "com.docker.network.bridge.name"),
                              json_is_true(json_object_get(reply->json, "EnableIPv6")), &err);
  else if (reply->code != ERR_NOT_FOUND)
    rc = err_set(&err, reply->code, "%s", reply->message);
  if (rc < 0) {
    err_context(&err, "its steps can't be put behind the firewall of node %s", b->a->core.node);
    fail_start(b, err.msg);
    return;
  }
  const struct build_limits limits = {.memory = b->memory, .cpu_milli = b->cpu_milli, .timeout_ms = b->timeout_ms};
  b->limiter = build_limiter_start(b->a, &limits, on_limited, b);
  if (b->output.error[0])
    finish(b);
  else if (!b->buildkit)
    start_classic(b, b->order); /* it has its limits with the request */
}

static int start(struct image_build *b, const Node__BuildImage *m, struct err *err) {
  uint64_t half = b->a->node.memory / 2, memory = PB_GET(m, memory, MEMORY);
  b->cpu_milli = PB_GET(m, cpu_milli, b->a->node.cpu_milli / 2);
  b->memory = half && memory > half ? half : memory;
  b->timeout_ms = PB_GET(m, timeout_ms, TIMEOUT_MS);
  add(&b->query, "t", PB_STR(m->name));
  add(&b->query, "dockerfile", PB_STR(m->dockerfile));
  add(&b->query, "target", PB_STR(m->target));
  add_args(&b->query, m);
  if (PB_GET(m, fork, false)) /* without logins it gets what is public; the node may have other projects' images */
    add(&b->query, "pull", "1");
  if (buf_failed(&b->query))
    return err_set(err, ERR_INVALID, "the build arguments are too long");
  loop_timer_in(b->a->loop, &b->deadline, (int64_t)b->timeout_ms * NS_PER_MS);
  b->buildkit = m->n_secrets || PB_GET(m, buildkit, false);
  b->order = (Node__BuildImage *)(void *)pb_clone(&m->base);
  b->docker = docker_ask(b->a->docker, on_network, b, QUICK, NULL, "GET", "/networks/bridge");
  return 0;
}

void image_build_start(struct agent *a, struct bus_call *call, const Node__StartExec *m) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_ready};
  struct image_ref ref;
  struct err err;
  struct image_build *b = a->build ? NULL : xcalloc(1, sizeof *b);
  if (!b) {
    err_set(&err, ERR_BUSY, "node %s builds another image", a->core.node);
    bus_fail(call, &err);
    return;
  }
  *b = (struct image_build){.a = a,
                            .call = call,
                            .conn = bus_call_conn(call),
                            .session = PB_GET(m, session, 0),
                            .lines = DOCKER_LINES_INIT,
                            .text = BUF_INIT(2 * TEXT_HIGH),
                            .query = BUF_INIT(URL_MAX)};
  b->deadline = (struct loop_timer){.cb = on_deadline, .arg = b};
  a->build = b;
  int rc = image_ref_parse(PB_STR(m->build->name), &ref) < 0 || strncmp(m->build->name, IMAGE_REF_BUILT, sizeof IMAGE_REF_BUILT - 1) != 0
               ? err_set(&err, ERR_INVALID, "what is built can't be named so")
               : start(b, m->build, &err);
  if (rc < 0) {
    bus_fail(call, &err);
    build_free(b);
    return;
  }
  log_info("a build has started", "image", m->build->name);
  bus_answer_on(call, &ops, b);
}

void image_build_close(struct agent *a) {
  if (!a->build)
    return;
  reply_error(&a->build->call, ERR_UNAVAILABLE, "the agent of node %s was stopped", a->core.node);
  build_free(a->build);
}
