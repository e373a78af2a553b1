/* Inspects an image, or gets it: from its registry with the right login, from another node, or from a WebAssembly module. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/architecture.h"
#include "common/text_elide.h"
#include "orca-agent/containers/operation.h"
#include "orca-agent/node/rejected_logins.h"
#include "orca-agent/core/probes.h"
#include "orca-agent/docker/docker_auth.h"
#include "orca-agent/docker/docker_cause.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/docker/image_copies.h"
#include "orca-agent/gateway/gateway_rpc.h"
#include "orca-agent/gateway/queries.h"
#include "orca-agent/images/image_fetch.h"
#include "orca-agent/wasm/wasm_image.h"

#define PULL_TIMEOUT (3600 * NS_PER_SEC)
#define PULL_IDLE (120 * NS_PER_SEC)
#define BINFMT "/proc/sys/fs/binfmt_misc/"

/* Whether the kernel has an emulator for programs of the architecture. */
static bool is_emulated(const char *architecture) {
  char path[80];
  bool is_amd64 = strcmp(architecture, "amd64") == 0;
  snprintf(path, sizeof path, BINFMT "qemu-%.32s", is_amd64 ? "x86_64" : strcmp(architecture, "arm64") == 0 ? "aarch64" : architecture);
  return access(path, F_OK) == 0 || (is_amd64 && access(BINFMT "rosetta", F_OK) == 0);
}

/* Docker pulls an image of one architecture to any node, and its container then ends with "exec format error". */
static int check_architecture(const struct container_context *ctx, const json_t *image, struct err *err) {
  const char *architecture = json_text(image, "Architecture");
  char own[ARCHITECTURE_TEXT];
  if (architecture_fits(architecture_hosts_of_one(architecture), &ctx->agent->node) || is_emulated(architecture))
    return 0;
  return err_set(err, ERR_UNSUPPORTED, "the image architecture is %.32s, but node %s is %s", architecture, ctx->agent->core->node,
                 architecture_text(architecture_parse(ctx->agent->node.arch), own));
}

static bool has_nixpacks_entrypoint(const json_t *image) {
  AUTO_JSON json_t *entrypoint = allocated(json_pack("[s, s, s]", "/bin/bash", "-l", "-c"));
  return json_equal(json_object_get(json_object_get(image, "Config"), "Entrypoint"), entrypoint);
}

static void on_image(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  char id[AGENT_IMAGE_MAX] = "", digest[AGENT_IMAGE_MAX] = "", health[AGENT_HEALTH_MAX] = "";
  struct err err;
  struct agent_event ev = {.kind = AGENT_EV_IMAGE_INSPECTED, .op = d->act.op, .code = reply->code, .text = reply->message, .image_id = id};
  if (reply->code == ERR_NONE &&
      (docker_parse_image(reply->json, d->act.name, id, digest, &err) < 0 || check_architecture(d->ctx, reply->json, &err) < 0)) {
    ev.code = err.code;
    ev.text = err.msg;
  }
  ev.image_digest = *digest ? digest : NULL;
  ev.image_was_pulled = *id && image_copies_was_pulled(files_dir(d->ctx->agent->files), id);
  agent_health_label(reply->json, health);
  ev.image_health = health;
  ev.image_generated = *json_text(json_object_get(json_object_get(reply->json, "Config"), "Labels"), APPLICATION_LABEL);
  ev.image_takes_script = has_nixpacks_entrypoint(reply->json);
  agent_event(d->ctx->agent, &ev);
  free(d);
}

/* An image from a node with the other image store has another id here. */
static void on_image_by_id(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  char copy[IMAGE_ID_SIZE];
  if (reply->code == ERR_NOT_FOUND && strcmp(image_copies_find(files_dir(d->ctx->agent->files), d->act.name, copy), d->act.name) != 0)
    docker_ask(d->ctx->agent->docker, on_image, d, QUICK, NULL, "GET", "/images/%s/json", copy);
  else
    on_image(d, reply);
}

void image_action_inspect(struct container_context *ctx, const struct agent_action *act) {
  struct image_ref ref;
  /* The name becomes part of a URL path: only valid ones are allowed. */
  if (!image_ref_is_id(act->name) && image_ref_parse(act->name, &ref) < 0) {
    operation_answer(ctx, act, AGENT_EV_IMAGE_INSPECTED, ERR_INVALID, "invalid image name");
    return;
  }
  docker_ask(ctx->agent->docker, image_ref_is_id(act->name) ? on_image_by_id : on_image, operation_new(ctx, act), QUICK, NULL, "GET",
             "/images/%s/json", act->name);
}

struct pulling {
  struct container_context *ctx;
  struct agent_action act;
  struct docker_call *call;
  struct docker_lines lines;
  struct docker_pull pull;
  struct loop_timer idle;
  char said[64];
  int64_t said_at;
  struct docker_auth login;
  struct image_ref ref; /* act.name, parsed; for an id, the name in the spec */
  enum { LOGIN_OF_NODE, LOGIN_OF_CLUSTER, LOGIN_OF_NODE_AS_FALLBACK } login_source;
  int64_t login_updated_ms; /* identifies the cluster's credentials; 0: none */
  char pull_error[256];
  enum err_code pull_code; /* of the failed pull of a digest that other nodes are asked for; ERR_NONE otherwise */
};

static void pull_end(struct pulling *p, enum err_code code, const char *why) {
  char text[400];
  if (code != ERR_NONE && *p->login.why) /* the cause comes first, because messages are truncated at their end */
    text_format_elided(text, sizeof text, "failed to load registry credentials: %.200s; Docker: %s", p->login.why, why);
  else
    text_format_elided(text, sizeof text, "%s", why);
  operation_answer(p->ctx, &p->act, AGENT_EV_IMAGE_PULLED, code, text);
  docker_auth_fini(&p->login);
  loop_timer_cancel(p->ctx->agent->loop, &p->idle);
  docker_lines_fini(&p->lines);
  free(p);
}

static void on_pull_idle(void *arg) {
  struct pulling *p = arg;
  docker_cancel(p->call);
  pull_end(p, ERR_TIMEOUT, "the pull has made no progress for two minutes");
}

static bool on_pull_line(void *arg, const char *text, size_t len) {
  struct pulling *p = arg;
  json_t *line = docker_parse_json(text, len);
  if (!line)
    return false;
  docker_pull_line(&p->pull, line);
  json_decref(line);
  return true;
}

static bool on_pull_data(void *arg, const uint8_t *data, size_t len) {
  struct pulling *p = arg;
  if (!docker_lines_feed(&p->lines, data, len, on_pull_line, p))
    return false;
  char text[64];
  docker_pull_text(&p->pull, text);
  int64_t now = loop_now(p->ctx->agent->loop);
  /* Limit progress reports to two per second. */
  if (strcmp(text, p->said) != 0 && now - p->said_at >= 500 * NS_PER_MS) {
    memcpy(p->said, text, sizeof text);
    p->said_at = now;
    operation_answer(p->ctx, &p->act, AGENT_EV_IMAGE_PROGRESS, ERR_NONE, text);
  }
  loop_timer_in(p->ctx->agent->loop, &p->idle, PULL_IDLE);
  return true;
}

static void on_fetched(void *arg, enum err_code code, const char *why) {
  struct pulling *p = arg;
  char text[400];
  if (code == ERR_NONE || p->pull_code == ERR_NONE) {
    pull_end(p, code, why);
    return;
  }

  if (code == ERR_NOT_FOUND) { /* the master's advice is for images without a registry */
    log_info("no other node supplied the image", "image", p->act.name, "error", why);
    why = "no other node can supply the image";
  }
  text_format_elided(text, sizeof text, "%s; %s", p->pull_error, why);
  pull_end(p, p->pull_code, text);
}

/* Another node says that the spec's name stands for an image of its own. It is believed only if the registry does not have that name. */
static void on_registry_answer(void *arg, const struct docker_reply *reply) {
  struct pulling *p = arg;
  const char *at = strchr(p->act.name, '@');
  if (!at)
    p->login.why[0] = 0;
  if (p->ctx->agent->closing)
    pull_end(p, ERR_CANCELLED, "the agent is shutting down");
  else if (reply->code == ERR_NONE && at)
    on_fetched(p, ERR_DENIED, "this tag exists in the registry: if you built the image yourself, rename it");
  else if (reply->code == ERR_NONE)
    pull_end(p, ERR_DENIED, "a local image on another node has the same name as one in the registry: set pull = \"always\", or rename your image");
  else
    image_fetch(p->ctx->fetches, gateway_for_call(p->ctx->gateway), at ? at + 1 : p->act.name, on_fetched, p);
}

/* p->ref: the name in the spec. */
static void ask_registry(struct pulling *p) {
  char path[800];
  const char *headers[] = {p->login.header, NULL};
  snprintf(path, sizeof path, "/distribution/%s/%s:%s/json", p->ref.registry, p->ref.path, p->ref.tag);
  docker_call(p->ctx->agent->docker,
              &(struct docker_options){.method = "GET", .path = path, .headers = headers, .timeout_ns = QUICK, .done = on_registry_answer, .arg = p});
}

static void report_cluster_login(struct pulling *p, bool rejected) {
  struct agent_context *agent = p->ctx->agent;
  if (!p->login_updated_ms || !rejected_logins_set(&agent->node, p->ref.registry, p->login_updated_ms, rejected))
    return;

  agent->report.node_dirty = true;
}

static void use_own_login(struct pulling *p, const char *registry);

/* A credential helper on the node can outlast the stored password. Returns whether the pull is repeated. */
static bool retry_with_own_login(struct pulling *p, const char *why) {
  enum pull_refusal refusal = pull_refusal_of(why);
  if (p->ctx->agent->closing || p->login_source != LOGIN_OF_CLUSTER || refusal == PULL_NOT_REFUSED)
    return false;
  if (refusal == PULL_UNAUTHORIZED)
    report_cluster_login(p, true);

  struct docker_auth own;
  docker_auth_read(p->ref.registry, &own);
  bool has_own = own.header || *own.helper;
  docker_auth_fini(&own);
  if (!has_own)
    return false;

  log_warn("the registry rejected the cluster's credentials: trying those of this node", "image", p->act.name, "error", why);
  loop_timer_cancel(p->ctx->agent->loop, &p->idle);
  docker_auth_fini(&p->login);
  docker_lines_fini(&p->lines);
  p->lines = DOCKER_LINES_INIT;
  p->pull = (struct docker_pull){0};
  p->login_source = LOGIN_OF_NODE_AS_FALLBACK;
  use_own_login(p, p->ref.registry);
  return true;
}

/* The containerd image store gives an image that was built by hand a digest too, which no registry knows. */
static void on_pull_failed(struct pulling *p, enum err_code code, const char *why) {
  if (retry_with_own_login(p, why))
    return;

  log_warn("failed to pull an image", "image", p->act.name, "error", why);
  docker_pull_cause(why, p->ref.registry, p->pull_error, sizeof p->pull_error);

  const char *name = p->ctx->agent->closing ? NULL : agent_core_image_tag(p->ctx->agent->core, p->act.op);
  if (!name || image_ref_parse(name, &p->ref) < 0) {
    pull_end(p, code, p->pull_error);
    return;
  }
  loop_timer_cancel(p->ctx->agent->loop, &p->idle);
  p->pull_code = code;
  ask_registry(p);
}

/* The image is usable without the record, so a failure does not fail the pull. */
static void on_pulled_image(void *arg, const struct docker_reply *reply) {
  struct pulling *p = arg;
  struct err err;
  if (reply->code != ERR_NONE || image_copies_mark_pulled(files_dir(p->ctx->agent->files), json_text(reply->json, "Id"), &err) < 0)
    log_warn("failed to record an image pull", "image", p->act.name, "error", reply->code != ERR_NONE ? reply->message : err.msg);

  pull_end(p, ERR_NONE, "");
}

static void record_pull(struct pulling *p) {
  loop_timer_cancel(p->ctx->agent->loop, &p->idle);
  docker_ask(p->ctx->agent->docker, on_pulled_image, p, QUICK, NULL, "GET", "/images/%s/json", p->act.name);
}

static void on_pull_done(void *arg, const struct docker_reply *reply) {
  struct pulling *p = arg;
  if (reply->code == ERR_NONE && !p->pull.error[0])
    report_cluster_login(p, p->login_source == LOGIN_OF_NODE_AS_FALLBACK);

  if (reply->code == ERR_CANCELLED)
    pull_end(p, ERR_INVALID, "invalid response from Docker");
  else if (reply->code != ERR_NONE)
    on_pull_failed(p, reply->code, reply->message);
  else if (p->pull.error[0])
    on_pull_failed(p, ERR_NOT_FOUND, p->pull.error);
  else if (docker_engine(p->ctx->agent->docker)->containerd_store)
    record_pull(p);
  else
    pull_end(p, ERR_NONE, "");
}

static void begin_pull(struct pulling *p) {
  struct container_context *ctx = p->ctx;
  char name[600], escaped[1200], path[1600];
  if (image_ref_is_id(p->act.name)) {
    ask_registry(p);
    return;
  }
  snprintf(name, sizeof name, "%s/%s", p->ref.registry, p->ref.path);
  if (http_escape(name, escaped, sizeof escaped) < 0) {
    pull_end(p, ERR_INVALID, "the image name is too long");
    return;
  }
  const char *headers[] = {p->login.header, NULL}, *platform = agent_core_image_platform(ctx->agent->core, p->act.op);
  snprintf(path, sizeof path, "/images/create?fromImage=%s&tag=%s%s%.60s", escaped, *p->ref.digest ? p->ref.digest : p->ref.tag,
           platform ? "&platform=" : "", platform ? platform : "");
  log_info("pulling", "image", p->act.name);
  p->call = docker_call(
      ctx->agent->docker,
      &(struct docker_options){
          .method = "POST", .path = path, .headers = headers, .timeout_ns = PULL_TIMEOUT, .data = on_pull_data, .done = on_pull_done, .arg = p});
  loop_timer_in(ctx->agent->loop, &p->idle, PULL_IDLE);
}

static void on_login(void *arg, const char *user, const char *secret, const char *why) {
  struct pulling *p = arg;
  if (p->ctx->agent->closing) {
    pull_end(p, ERR_CANCELLED, why);
    return;
  }
  if (user) {
    docker_auth_fini(&p->login);
    p->login.header = docker_auth_header(p->ref.registry, user, secret);
  }
  if (*why)
    snprintf(p->login.why, sizeof p->login.why, "%s", why);
  begin_pull(p);
}

/* The login of `docker login` on this node. */
static void use_own_login(struct pulling *p, const char *registry) {
  struct err err;
  docker_auth_read(registry, &p->login);
  if (*p->login.helper) {
    if (docker_helper_get(&p->ctx->agent->login_helpers, p->login.helper, docker_auth_server(registry), on_login, p, &err) == 0)
      return;
    snprintf(p->login.why, sizeof p->login.why, "%.390s", err.msg);
  }
  begin_pull(p);
}

static void on_cluster_login(void *arg, const Node__RegistryLogin *login) {
  struct pulling *p = arg;
  if (p->ctx->agent->closing) {
    pull_end(p, ERR_CANCELLED, "the agent is shutting down");
  } else if (login) {
    p->login.header = docker_auth_header(p->ref.registry, PB_STR(login->username), PB_STR(login->password));
    p->login_source = LOGIN_OF_CLUSTER;
    p->login_updated_ms = login->updated_ms;
    begin_pull(p);
  } else {
    use_own_login(p, p->ref.registry);
  }
}

static void on_image_made(void *arg, enum err_code code, const char *why) {
  struct operation *d = arg;
  operation_answer(d->ctx, &d->act, AGENT_EV_IMAGE_PULLED, code, why);
  free(d);
}

void image_action_pull(struct container_context *ctx, const struct agent_action *act) {
  if (wasm_image_is(act->name)) {
    wasm_image_import(ctx->agent->loop, ctx->agent->daemon->config.docker, act->name, on_image_made, operation_new(ctx, act));
    return;
  }
  const char *name = image_ref_is_id(act->name) ? agent_core_image_name(ctx->agent->core, act->op) : act->name;
  if (!name) {
    operation_answer(ctx, act, AGENT_EV_IMAGE_PULLED, ERR_CANCELLED, "no longer assigned");
    return;
  }
  if (image_ref_is_id(act->name) && (image_ref_is_id(name) || strchr(name, '@') || wasm_image_is(name))) { /* no tag of a registry */
    image_fetch(ctx->fetches, gateway_for_call(ctx->gateway), act->name, on_image_made, operation_new(ctx, act));
    return;
  }
  struct pulling *p = xcalloc(1, sizeof *p);
  *p = (struct pulling){.ctx = ctx, .act = *act, .lines = DOCKER_LINES_INIT};
  p->idle = (struct loop_timer){.cb = on_pull_idle, .arg = p};
  if (image_ref_parse(name, &p->ref) < 0)
    pull_end(p, ERR_INVALID, "invalid image name");
  else if (ctx->gateway)
    gateway_get_login(ctx->gateway, name, on_cluster_login, p);
  else
    use_own_login(p, p->ref.registry);
}
