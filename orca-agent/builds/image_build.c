#include "orca-agent/builds/image_build.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-agent/builds/build_generator.h"
#include "orca-agent/builds/build_limiter.h"
#include "orca-agent/builds/build_output.h"
#include "orca-agent/builds/build_planner.h"
#include "orca-agent/builds/build_scope.h"
#include "orca-agent/builds/build_session.h"
#include "orca-agent/builds/build_tags.h"
#include "orca-agent/builds/context_spool.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/exec/exec_request.h"
#include "orca-agent/network/network.h"
#include "orca-agent/replies.h"

#define DOCKERFILE "Dockerfile"
#define QUICK (30 * NS_PER_SEC)
#define URL_MAX ((size_t)15 << 10)
#define TEXT_HIGH ((size_t)4 << 20) /* output that waits for the master; what comes beyond it is left out */
#define PIECE ((size_t)32 << 10)
#define MEMORY ((uint64_t)2 << 30)
#define TIMEOUT_MS ((uint64_t)30 * 60 * 1000)

struct image_build {
  struct build_context *ctx;
  uint64_t session;
  struct bus_call *call;
  struct bus_conn *conn;
  struct docker_call *docker;
  struct context_spool *spool;
  struct bus_call *input; /* acknowledged when its piece is unpacked */
  bool unpacking, last_input;
  const struct context_index *context; /* NULL until all files are here */
  struct buf generated;                /* the Dockerfile, if the archive has none */
  struct context_index completed;      /* the archive's files with that Dockerfile; it owns nothing */
  struct build_planner *planner;
  struct build_tags *tags;
  json_t *names;               /* from build_tags.h */
  struct buf dockerfile;       /* with these names replaced */
  struct context_index served; /* `context` with that Dockerfile */
  struct build_session *grpc;
  struct docker_lines lines;
  struct loop_timer deadline;
  struct build_limiter *limiter;
  Node__BuildImage *order; /* a copy */
  struct build_output output;
  struct buf text;  /* for the master */
  struct buf query; /* of POST /build */
  uint64_t memory, timeout_ms;
  uint32_t cpu_milli;
  bool limited; /* steps are behind the firewall, and have their limits */
  bool over, left_out;
};

static void on_unpack(void *arg);

static void stop(struct image_build *b) {
  loop_post_cancel(b->ctx->agent->loop, on_unpack, b);
  reply_error(&b->input, ERR_CONFLICT, "the build no longer accepts input");
  docker_cancel(b->docker); /* Docker ends a build whose client has gone */
  b->docker = NULL;
  build_session_close(b->grpc);
  b->grpc = NULL;
  build_planner_stop(b->planner);
  b->planner = NULL;
  build_tags_cancel(b->tags);
  b->tags = NULL;
  loop_timer_cancel(b->ctx->agent->loop, &b->deadline);
  build_limiter_stop(b->limiter);
  b->limiter = NULL;
  if (!b->ctx->agent->closing)
    network_release_builds(b->ctx->network);
}

static void build_free(struct image_build *b) {
  struct build_context *ctx = b->ctx;
  stop(b);
  context_spool_free(b->spool);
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
  buf_free(&b->dockerfile);
  buf_free(&b->generated);
  json_decref(b->names);
  ctx->build = NULL;
  free(b);
}

static void on_cancelled(void *arg) {
  log_info("build canceled");
  build_free(arg);
}

/* ---- to the master ---- */

/* Whoever ran nixpacks, here or before the upload, added its directory to the context. */
static const char *used_builder(const struct image_build *b) {
  if (b->generated.len)
    return BUILDER_GENERATED;
  return context_index_find(b->context, ".nixpacks") ? BUILDER_NIXPACKS : BUILDER_DOCKERFILE;
}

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
  if (ok) {
    out.image = b->output.image;
    out.builder = PB_BORROW(used_builder(b));
  } else {
    out.failure = b->output.error;
  }
  if (bus_push(b->call, NODE_ITEM(EXEC, .exec = &out)) == 1)
    return;
  bus_reply(b->call, NULL);
  build_free(b);
}

static void on_ready(void *arg) {
  flush(arg);
}

/* It may free b. */
static void finish(struct image_build *b) {
  stop(b);
  if (!b->output.error[0] && !b->output.image[0])
    snprintf(b->output.error, sizeof b->output.error, "Docker did not produce an image");
  if (!b->output.error[0])
    buf_printf(&b->text, "Successfully built %.12s\n", b->output.image + strlen("sha256:"));
  pb_make_utf8(b->output.error);
  log_info("build finished", "error", b->output.error[0] ? b->output.error : NULL);
  b->over = true;
  flush(b);
}

static void fail(struct image_build *b, const char *why) {
  snprintf(b->output.error, sizeof b->output.error, "%.500s", why);
  finish(b);
}

/* ---- from Docker ---- */

static bool on_line(void *arg, const char *text, size_t len) {
  struct image_build *b = arg;
  json_t *json = docker_parse_json(text, len);
  bool room = b->text.len < TEXT_HIGH;
  struct buf none = BUF_INIT((size_t)1 << 20);
  build_output_read(&b->output, json, room ? &b->text : &none);
  if (!room && !b->left_out)
    buf_add_str(&b->text, "\n[output dropped: the build writes faster than its log can be sent]\n");
  b->left_out = !room;
  buf_free(&none);
  json_decref(json);
  return !b->output.out_of_scope;
}

static bool on_data(void *arg, const uint8_t *data, size_t len) {
  struct image_build *b = arg;
  bool ok = docker_lines_feed(&b->lines, data, len, on_line, b);
  flush(b); /* it is not over: b stays */
  return ok;
}

static void on_done(void *arg, const struct docker_reply *reply) {
  struct image_build *b = arg;
  const struct docker_engine *engine = docker_engine(b->ctx->agent->docker);
  b->docker = NULL;
  if (reply->code != ERR_NONE && !b->output.error[0])
    snprintf(b->output.error, sizeof b->output.error, "%.500s", reply->message);
  build_output_explain(&b->output, &(struct build_setting){.version = engine->version,
                                                           .api = engine->api,
                                                           .memory = b->memory,
                                                           .dockerfile = (const char *)b->context->dockerfile.data,
                                                           .dockerfile_len = b->context->dockerfile.size});
  finish(b);
}

static void on_deadline(void *arg) {
  struct image_build *b = arg;
  snprintf(b->output.error, sizeof b->output.error, "timed out after %" PRIu64 " s: raise [build] timeout", b->timeout_ms / 1000);
  finish(b);
}

/* ---- the request ---- */

static void add(struct buf *url, const char *key, const char *value) {
  char escaped[3 * 4096 + 1];
  if (!*value)
    return;
  if (http_escape(value, escaped, sizeof escaped) < 0)
    url->failed = true;
  buf_printf(url, "&%s=%s", key, escaped);
}

/* Keeps projects apart in the node's one build cache. Cache mounts get a namespace. The cache key of a RUN step has the names of extra hosts, but not
 * the secrets that it has read: without a name of the project in it, the same Dockerfile would get another project's layers. */
static void add_project(struct buf *url, json_t *args, const char *image) {
  const char *project = image + strlen(IMAGE_REF_BUILT);
  int len = (int)strcspn(project, "/:");
  char *host = xasprintf("%.*s.build.orca.internal:127.0.0.1", len, project);
  json_object_set_new(args, "BUILDKIT_CACHE_MOUNT_NS", json_sprintf(IMAGE_REF_BUILT "%.*s", len, project));
  add(url, "extrahosts", host);
  free(host);
}

static json_t *build_arguments(const Node__BuildImage *m) {
  json_t *args = json_object();
  for (size_t i = 0; i < m->n_args; i++)
    json_object_set_new(args, PB_STR(m->args[i]->key), json_string(PB_STR(m->args[i]->value)));
  return args;
}

static void add_options(struct buf *url, const Node__BuildImage *m, const char *tag) {
  json_t *args = build_arguments(m);
  add(url, "t", tag);
  add(url, "target", PB_STR(m->target));
  if (PB_GET(m, fork, false)) /* without logins it gets what is public; the node may have other projects' images */
    add(url, "pull", "1");
  add_project(url, args, m->name);
  char *text = allocated(json_dumps(args, JSON_COMPACT));
  add(url, "buildargs", text);
  free(text);
  json_decref(args);
}

static void on_session(void *arg, const char *why) {
  struct image_build *b = arg;
  add(&b->query, "dockerfile", b->context->dockerfile.path);
  add(&b->query, "session", build_session_id(b->grpc));
  if (why || buf_failed(&b->query)) {
    fail(b, why ? why : "the build arguments are too long");
    return;
  }
  char *path = xasprintf("/build?version=2&remote=client-session%s", buf_str(&b->query));
  b->docker =
      docker_call(b->ctx->agent->docker, &(struct docker_options){.method = "POST", .path = path, .data = on_data, .done = on_done, .arg = b});
  free(path);
}

/* The files and the limits come in either order. */
static void open_session(struct image_build *b) {
  char api[DOCKER_API_PREFIX];
  struct err err;
  if (!b->context || !b->limited)
    return;

  AUTO_JSON json_t *args = build_arguments(b->order);
  if (build_scope_apply(b->order->name, &b->context->dockerfile, args, b->names, &b->dockerfile, &err) < 0) {
    fail(b, err.msg);
    return;
  }
  b->served = *b->context;
  b->served.dockerfile.data = b->dockerfile.data;
  b->served.dockerfile.size = b->dockerfile.len;

  docker_api_prefix(b->ctx->agent->docker, api);
  b->grpc = build_session_open(b->ctx->agent->loop, b->ctx->agent->daemon->config.docker, api, b->order, &b->served, on_session, b, &err);
  if (!b->grpc)
    fail(b, err.msg);
}

/* ---- the context ---- */

static void on_planned(void *arg, const char *error) {
  struct image_build *b = arg;
  struct err err;
  if (error || !(b->context = context_spool_index(b->spool, DOCKERFILE, &err)))
    fail(b, error ? error : err.msg);
  else
    open_session(b);
}

/* Returns 1 when `context` is set, 0 if the context is left to nixpacks, or -1. */
static int generate_dockerfile(struct image_build *b, struct err *err) {
  const struct context_index *files = context_spool_index(b->spool, NULL, err);
  int rc = files ? build_generate(files, b->order, build_planner_is_installed(), &b->generated, &b->text, err) : -1;
  if (rc <= 0)
    return rc;

  /* BuildKit may reuse an earlier file that has the same size and time. */
  b->completed = *files;
  b->completed.dockerfile.mode = S_IFREG | 0644;
  b->completed.dockerfile.data = b->generated.data;
  b->completed.dockerfile.size = b->generated.len;
  b->completed.dockerfile.modified_s = crypto_crc32c(0, b->generated.data, b->generated.len) >> 1;
  b->context = &b->completed;
  return 1;
}

static int explain_missing_nixpacks(const struct image_build *b, struct err *err) {
  const char *node = b->ctx->agent->core->node;
  if (builder_is(b->order->builder, BUILDER_NIXPACKS))
    return err_set(err, ERR_NOT_FOUND,
                   "no Dockerfile was found, and this service's builder is nixpacks, which node %s does not have: install the orca-nixpacks package "
                   "there, or set `builder = \"generated\"` in [service.build] for Node.js, Python or Go",
                   node);
  if (builder_may_generate(b->order->builder))
    return err_set(err, ERR_NOT_FOUND,
                   "no Dockerfile, static site or supported Node.js, Python or Go application was found: add a Dockerfile, or install the "
                   "orca-nixpacks package on node %s to build other languages",
                   node);
  return err_set(
      err, ERR_NOT_FOUND,
      "no Dockerfile or static site was found: add a Dockerfile, upgrade all masters to generate one, or install the orca-nixpacks package "
      "on node %s",
      node);
}

static int read_context(struct image_build *b, struct err *err) {
  const char *dockerfile = *PB_STR(b->order->dockerfile) ? b->order->dockerfile : DOCKERFILE;
  while (strncmp(dockerfile, "./", 2) == 0)
    dockerfile += 2;

  b->context = context_spool_index(b->spool, dockerfile, err);
  if (b->context)
    return 0;
  if (err->code != ERR_NOT_FOUND || strcmp(dockerfile, DOCKERFILE) != 0)
    return -1;

  int generated = generate_dockerfile(b, err);
  if (generated)
    return generated < 0 ? -1 : 0;
  if (!build_planner_is_installed())
    return explain_missing_nixpacks(b, err);

  b->planner = build_planner_start(b->ctx->agent, context_spool_path(b->spool), b->memory, on_planned, b);
  return 0;
}

/* One step per loop round, because a piece can expand to the whole size limit. It may free b. */
static void on_unpack(void *arg) {
  struct image_build *b = arg;
  struct err err;

  int more = context_spool_step(b->spool, &err);
  if (more > 0) {
    if (loop_post(b->ctx->agent->loop, on_unpack, b) < 0)
      fail(b, "out of memory while unpacking the build context");
    return;
  }

  b->unpacking = false;
  if (more < 0 || (b->last_input && read_context(b, &err) < 0)) {
    reply_error(&b->input, err.code, "%s", err.msg);
    fail(b, err.msg);
    return;
  }

  reply_done(&b->input);
  open_session(b);
}

bool image_build_input(struct build_context *ctx, struct bus_call *call, const Node__ExecInput *m) {
  struct image_build *b = ctx->build;
  if (!b || b->session != PB_GET(m, session, 0) || b->conn != bus_call_conn(call))
    return false;

  if (b->unpacking || b->last_input || b->over || m->data.len > EXEC_INPUT_MAX) {
    reply_error(&call, ERR_CONFLICT, "the build no longer accepts input");
    return true;
  }

  b->last_input = PB_GET(m, eof, false);
  context_spool_add(b->spool, m->data.data, m->data.len, b->last_input);
  reply_later(&b->input, call);
  b->unpacking = true;
  on_unpack(b);
  return true;
}

/* ---- the start ---- */

static void on_limited(void *arg) {
  struct image_build *b = arg;
  b->limited = true;
  open_session(b);
}

static void on_not_limited(void *arg, const char *text) {
  struct image_build *b = arg;
  log_warn("a build may slow services down", "error", text);
  buf_printf(&b->text, "warning: %s\n", text);
  flush(b);
}

static void on_guarded(void *arg, const struct err *why) {
  static const struct build_limiter_ops ops = {.ready = on_limited, .warn = on_not_limited};
  struct image_build *b = arg;

  if (why) {
    struct err err = *why;
    err_context(&err, "failed to apply the firewall to build steps on node %s", b->ctx->agent->core->node);
    fail(b, err.msg);
    return;
  }

  const struct build_limits limits = {.memory = b->memory, .cpu_milli = b->cpu_milli, .timeout_ms = b->timeout_ms};
  b->limiter = build_limiter_start(b->ctx->agent, &limits, &ops, b);

  Node__ExecOutput out = NODE__EXEC_OUTPUT__INIT;
  PB_SET(&out, started, true);                      /* the master sends the files now */
  bus_push(b->call, NODE_ITEM(EXEC, .exec = &out)); /* the first item: there is credit */
}

/* Steps run on Docker's default network, since BuildKit takes no other. An engine without that network gives them none. */
static void on_network(void *arg, const struct docker_reply *reply) {
  struct image_build *b = arg;
  struct err err;
  int rc = 0;
  b->docker = NULL;

  if (reply->code == ERR_NONE)
    rc = network_guard_builds(b->ctx->network, json_text(json_object_get(reply->json, "Options"), "com.docker.network.bridge.name"),
                              json_is_true(json_object_get(reply->json, "EnableIPv6")), on_guarded, b, &err);
  else if (reply->code != ERR_NOT_FOUND)
    rc = err_set(&err, reply->code, "%s", reply->message);

  if (rc <= 0)
    on_guarded(b, rc < 0 ? &err : NULL);
}

static void on_tags(void *arg, json_t *names, const char *error) {
  struct image_build *b = arg;
  b->tags = NULL;
  if (error) {
    fail(b, error);
    return;
  }

  b->names = json_incref(names);
  b->docker = docker_ask(b->ctx->agent->docker, on_network, b, QUICK, NULL, "GET", "/networks/bridge");
}

static int start(struct image_build *b, const Node__BuildImage *m, struct err *err) {
  uint64_t half = b->ctx->agent->node.memory / 2, memory = PB_GET(m, memory, MEMORY);
  b->cpu_milli = PB_GET(m, cpu_milli, b->ctx->agent->node.cpu_milli / 2);
  b->memory = half && memory > half ? half : memory;
  b->timeout_ms = PB_GET(m, timeout_ms, TIMEOUT_MS);

  AUTO_FREE char *tag = build_tag_randomize(m->name, err);
  if (!tag)
    return -1;

  add_options(&b->query, m, tag);
  if (buf_failed(&b->query))
    return err_set(err, ERR_INVALID, "the build arguments are too long");
  if (!(b->spool = context_spool_new(files_dir(b->ctx->agent->files), err)))
    return -1;
  loop_timer_in(b->ctx->agent->loop, &b->deadline, (int64_t)b->timeout_ms * NS_PER_MS);
  b->order = (Node__BuildImage *)(void *)pb_clone(&m->base);
  b->output.order = b->order;
  b->tags = build_tags_prepare(b->ctx, b->conn, b->order, on_tags, b);
  return 0;
}

void image_build_start(struct build_context *ctx, struct bus_call *call, const Node__StartExec *m) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_ready};
  struct image_ref ref;
  struct err err;
  struct image_build *b = ctx->build ? NULL : xcalloc(1, sizeof *b);
  if (!b) {
    err_set(&err, ERR_BUSY, "node %s is building another image", ctx->agent->core->node);
    bus_fail(call, &err);
    return;
  }
  *b = (struct image_build){.ctx = ctx,
                            .call = call,
                            .conn = bus_call_conn(call),
                            .session = PB_GET(m, session, 0),
                            .lines = DOCKER_LINES_INIT,
                            .text = BUF_INIT(2 * TEXT_HIGH),
                            .dockerfile = BUF_INIT(TEXT_HIGH),
                            .generated = BUF_INIT(TEXT_HIGH),
                            .query = BUF_INIT(URL_MAX)};
  b->deadline = (struct loop_timer){.cb = on_deadline, .arg = b};
  ctx->build = b;
  int rc = image_ref_parse(PB_STR(m->build->name), &ref) < 0 || strncmp(m->build->name, IMAGE_REF_BUILT, sizeof IMAGE_REF_BUILT - 1) != 0
               ? err_set(&err, ERR_INVALID, "invalid image name for a build")
               : start(b, m->build, &err);
  if (rc < 0) {
    bus_fail(call, &err);
    build_free(b);
    return;
  }
  log_info("build started", "image", m->build->name);
  bus_answer_on(call, &ops, b);
}

void image_build_close(struct build_context *ctx) {
  if (!ctx->build)
    return;
  reply_error(&ctx->build->call, ERR_UNAVAILABLE, "the agent of node %s was stopped", ctx->agent->core->node);
  build_free(ctx->build);
}
