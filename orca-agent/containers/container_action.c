/* Creates, starts, inspects, stops and removes the container of an instance. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/overlay/local_network.h"
#include "common/spec/daemon_ports.h"
#include "common/spec/rules/spec_options.h"
#include "common/spec/spec.h"
#include "common/spec/spec_networks.h"
#include "orca-agent/balancer/balancer.h"
#include "orca-agent/containers/agent_docker.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/container_json.h"
#include "orca-agent/containers/container_removal.h"
#include "orca-agent/containers/exit_check.h"
#include "orca-agent/containers/operation.h"
#include "orca-agent/containers/own_addresses.h"
#include "orca-agent/containers/start_check.h"
#include "orca-agent/containers/stop_delay.h"
#include "orca-agent/containers/subpath_hold.h"
#include "orca-agent/gc/cleaner.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/wasm/wasm_image.h"

#define START_TIMEOUT (120 * NS_PER_SEC) /* enough for a busy machine; Docker itself has no timeout */
#define PORT_TIMEOUT (500 * NS_PER_MS)   /* more for each published port: Docker starts a process for it */
#define STOP_MARGIN (10 * NS_PER_SEC)

/* Returns whether the core still waits for this action. An action may be delayed by a request to a master or by the end of a log. If the connection
 * to Docker was lost meanwhile, the core has started again and ignores the result. */
static bool is_in_flight(const struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  return i && i->op == act->op_kind && i->op_id == act->op;
}

static void on_simple(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  operation_answer(d->ctx, &d->act, AGENT_EV_DONE, reply->code, reply->message);
  free(d);
}

static void on_disconnected(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  log_warn("a stale network endpoint blocked a container start", "instance", d->act.instance, "error",
           reply->code == ERR_NONE ? NULL : reply->message);
  operation_answer(d->ctx, &d->act, AGENT_EV_DONE, ERR_INTERNAL, d->act.text);
  free(d);
}

/* Docker quotes the program that it can't start. */
static bool program_is_secret(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  if (!spec)
    return i && *i->c.secrets;
  const char *program = spec->n_entrypoint && *spec->entrypoint[0] ? spec->entrypoint[0] : spec->n_command ? spec->command[0] : "";
  return strstr(program, "${secrets.") != NULL;
}

/* If dockerd stops during a start, the container's endpoint stays on its network and every later start fails: disconnect it first. */
static void on_started(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  const struct agent_instance *i = agent_core_find(d->ctx->agent->core, d->act.instance);
  if (reply->code != ERR_NONE && strstr(reply->message, "is ambiguous")) {
    operation_answer(d->ctx, &d->act, AGENT_EV_DONE, ERR_BUSY, reply->message);
    free(d);
    return;
  }
  if (reply->code != ERR_NONE && program_is_secret(i) && (strstr(reply->message, "exec") || strstr(reply->message, "has no program"))) {
    operation_answer(
        d->ctx, &d->act, AGENT_EV_DONE, reply->code,
        "failed to start the program (its name is hidden because it contains a secret): check the first argument of `entrypoint` or `command`");
    free(d);
    return;
  }
  if (reply->code == ERR_NONE || !i || !*i->c.network || !strstr(reply->message, "already exists in network")) {
    on_simple(arg, reply);
    return;
  }
  char name[AGENT_NAME_MAX];
  agent_container_name(d->ctx->agent->core, i, name);
  snprintf(d->act.text, sizeof d->act.text, "%s", reply->message);
  json_t *body = json_pack("{s:s, s:b}", "Container", name, "Force", 1);
  docker_ask(d->ctx->agent->docker, on_disconnected, d, QUICK, body, "POST", "/networks/%s/disconnect", i->c.network);
}

static void on_joined(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code != ERR_NONE) /* it has its own network; only instances that are older than that one don't reach it */
    log_warn("failed to join a previous network", "instance", d->act.instance, "error", reply->message);
  operation_answer(d->ctx, &d->act, AGENT_EV_DONE, ERR_NONE, d->act.container);
  free(d);
}

/* Instances that are on the earlier network of the project find this one there. */
static bool join_earlier_network(struct operation *d) {
  const struct agent_core *core = d->ctx->agent->core;
  const struct agent_instance *i = agent_core_find(core, d->act.instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  const struct agent_network *earlier = spec && !*i->sidecar ? agent_network_before_overlay(core, spec) : NULL;
  json_t *body = earlier ? agent_network_join_json(core, i, d->act.container, earlier->name) : NULL;
  if (!body)
    return false;
  docker_ask(d->ctx->agent->docker, on_joined, operation_new(d->ctx, &d->act), QUICK, body, "POST", "/networks/%s/connect", earlier->name);
  return true;
}

static void on_created(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  const char *id = json_text_or_null(reply->json, "Id");
  if (reply->code != ERR_NONE) {
    operation_answer(d->ctx, &d->act, AGENT_EV_DONE, reply->code, reply->message);
  } else if (!id || strlen(id) >= AGENT_CONTAINER_ID) {
    operation_answer(d->ctx, &d->act, AGENT_EV_DONE, ERR_CONFLICT, "Docker's response has no container ID");
  } else {
    snprintf(d->act.container, sizeof d->act.container, "%s", id);
    image_volumes_note_created(d->ctx->image_volumes, id);
    if (!join_earlier_network(d))
      operation_answer(d->ctx, &d->act, AGENT_EV_DONE, ERR_NONE, id);
  }
  free(d);
}

static void on_inspected(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  struct agent_container c = {0};
  struct err err;
  struct agent_event ev = {
      .kind = AGENT_EV_DONE, .op = d->act.op, .instance = d->act.instance, .code = reply->code, .text = reply->message, .containers = &c};
  if (reply->code == ERR_NONE && docker_parse_inspect(reply->json, &d->ctx->agent->self, &c, &err) < 0) {
    ev.code = err.code;
    ev.text = err.msg;
  }
  if (ev.code == ERR_NONE && c.ours) {
    cleaner_note_inspected(d->ctx->cleaner, reply->json);
    image_volumes_note_inspected(d->ctx->image_volumes, reply->json, agent_core_find(d->ctx->agent->core, d->act.instance));
  }
  if (ev.code == ERR_NONE && exit_check_needed(d->ctx, &d->act, &c))
    exit_check(d->ctx, &d->act, &c);
  else
    agent_event(d->ctx->agent, &ev);
  free(d);
}

static int host_sources(struct container_context *ctx, const struct agent_instance *i, const Model__ServiceSpec *spec, char **sources,
                        struct err *err) {
  char name[AGENT_NAME_MAX], path[PATH_MAX];
  agent_container_name(ctx->agent->core, i, name);
  for (size_t n = 0; n < spec->n_mounts; n++) {
    if (spec->mounts[n]->n_template_secrets) {
      char folder[PATH_MAX];
      if (secret_files_path(&ctx->secret_files, name, folder, err) < 0)
        return -1;
      snprintf(path, sizeof path, "%.4000s/" SECRET_TEMPLATE, folder, n);
    } else if (files_source(ctx->agent->files, name, n, spec->mounts[n], ctx->agent->core->cluster, path, err) < 0)
      return -1;
    sources[n] = xstrdup(path);
  }
  return 0;
}

static int check_ports(const struct container_context *ctx, const Model__ServiceSpec *spec, struct err *err) {
  const char *key;
  return daemon_ports_check(&ctx->agent->daemon->config, ctx->agent->core->cluster, spec, &key, err) < 0 ? err_context(err, "%s", key) : 0;
}

/* Leaves *ret as it is where the network has no such bridge here: it is older than `local_dns`, or Docker runs in a virtual machine. */
static int find_local_dns(const struct container_context *ctx, const Model__ServiceSpec *spec, uint32_t *ret, struct err *err) {
  char name[SPEC_NETWORK_MAX];
  struct local_bridge *bridges;
  size_t count;
  spec_network_name(spec, ctx->agent->core->cluster, name);
  if (!ctx->agent->daemon->config.local_dns || !*name)
    return 0;
  if (local_bridges_read(ctx->agent->core->cluster_id, &bridges, &count, err) < 0)
    return -1;
  for (size_t n = 0; n < count; n++)
    if (bridges[n].network == local_network_number(name))
      *ret = bridges[n].address;
  free(bridges);
  if (*ret && spec_options(spec)->n_dns && !balancer_has_addresses(ctx->balancer))
    return err_set(err, ERR_UNSUPPORTED, "dns: requires [overlay] service_addresses = true when node.toml sets local_dns");
  return 0;
}

static void do_create(struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  const struct agent_image *image = i ? agent_core_image(ctx->agent->core, i) : NULL;
  if (!spec || !image) {
    operation_answer(ctx, act, AGENT_EV_DONE, ERR_CONFLICT, "no longer assigned");
    return;
  }
  struct err err;
  uint32_t local_dns = 0;
  if (check_ports(ctx, spec, &err) < 0 || find_local_dns(ctx, spec, &local_dns, &err) < 0) {
    operation_answer(ctx, act, AGENT_EV_DONE, err.code, err.msg);
    return;
  }
  json_t *body = NULL;
  char name[AGENT_NAME_MAX], secrets_dir[PATH_MAX] = "";
  agent_container_name(ctx->agent->core, i, name);
  const Node__Secrets *secrets = agent_secrets_held(ctx, act->instance);
  if ((!secrets && spec_names_secrets(spec)) || (spec->n_secret_files && secret_files_path(&ctx->secret_files, name, secrets_dir, &err) < 0)) {
    operation_answer(ctx, act, AGENT_EV_DONE, ERR_INTERNAL, "the service's secrets are not available");
    return;
  }
  char **sources = xcalloc(spec->n_mounts + 1, sizeof *sources);
  char compiled_dir[PATH_MAX];
  const char *platform = spec_options(spec)->platform;
  bool wasm = wasm_image_is(image->run);
  json_t *own = spec->n_extra_ports ? own_addresses_read(ctx->agent->core, &err) : NULL;
  if ((own || !spec->n_extra_ports) && host_sources(ctx, i, spec, sources, &err) == 0 &&
      (!wasm || files_compiled(ctx->agent->files, name, i->project, i->service, compiled_dir, &err) == 0))
    body = agent_container_json(
        ctx->agent->core, i,
        &(struct agent_container_source){image->run, node_listen_address(&ctx->agent->daemon->config), sources, secrets, secrets_dir, image->health,
                                         files_dir(ctx->agent->files), local_dns, wasm ? compiled_dir : NULL, balancer_has_addresses(ctx->balancer),
                                         docker_engine(ctx->agent->docker)->cores, own, image->generated, image->takes_script},
        &err);
  agent_secrets_drop(ctx, act->instance);
  json_decref(own);
  free_strings(sources, spec->n_mounts);
  if (body)
    docker_ask(ctx->agent->docker, on_created, operation_new(ctx, act), CREATE_TIMEOUT, body, "POST", "/containers/create?name=%s%s%s", name,
               platform ? "&platform=" : "", PB_STR(platform));
  else
    operation_answer(ctx, act, AGENT_EV_DONE, err.code, err.msg);
}

static int64_t start_timeout(const struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  int64_t timeout = START_TIMEOUT;
  Model__PortMap map;
  for (size_t n = 0; spec && spec_node_port(spec, n, &map); n++)
    timeout += PB_GET(&map, count, 1) * PORT_TIMEOUT;
  return timeout;
}

static void start_now(struct container_context *ctx, const struct agent_action *act);

static void on_further_joined(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  d->act.number++;
  if (reply->code == ERR_NONE || strstr(reply->message, "already exists") || strstr(reply->message, "already attached"))
    start_now(d->ctx, &d->act);
  else
    operation_answer(d->ctx, &d->act, AGENT_EV_DONE, reply->code, reply->message);
  free(d);
}

/* Docker before version 25 creates a container on one network only. The others are joined before each start, so that none is left out when the agent
 * ends in between. act->number: how many are joined. */
static bool join_further_network(struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  char name[AGENT_NAME_MAX];
  if (!spec || *i->sidecar || !agent_network_further(ctx->agent->core, spec, act->number, name))
    return false;
  docker_ask(ctx->agent->docker, on_further_joined, operation_new(ctx, act), QUICK,
             agent_network_join_json(ctx->agent->core, i, act->container, name), "POST", "/networks/%s/connect", name);
  return true;
}

static void start_now(struct container_context *ctx, const struct agent_action *act) {
  if (!is_in_flight(ctx, act)) {
    log_debug("a start was overtaken", "instance", act->instance);
    return;
  }
  if (join_further_network(ctx, act))
    return;
  /* A start during the engine's shutdown leaves the container's root mounted, and it can't be removed until the machine reboots. */
  char *path = xasprintf("/containers/%s/start", act->container);
  docker_call(ctx->agent->docker, &(struct docker_options){.method = "POST",
                                                           .path = path,
                                                           .fresh_connection = true,
                                                           .timeout_ns = start_timeout(ctx, act),
                                                           .done = on_started,
                                                           .arg = operation_new(ctx, act)});
  free(path);
}

void agent_docker_start_container(struct container_context *ctx, const struct agent_action *act) {
  struct err err;
  if (!is_in_flight(ctx, act))
    return;
  const Model__ServiceSpec *spec = agent_instance_spec(agent_core_find(ctx->agent->core, act->instance));
  if (spec && check_ports(ctx, spec, &err) < 0) /* the container may have been created before its ports were reserved */
    operation_answer(ctx, act, AGENT_EV_DONE, err.code, err.msg);
  else if (!start_check_needed(ctx, act))
    start_now(ctx, act);
  else
    start_check(ctx, act, start_now);
}

static void begin_start(struct container_context *ctx, const struct agent_action *act) {
  if (!agent_secrets_before_start(ctx, act))
    agent_docker_start_container(ctx, act);
}

static void hold_subpaths(struct container_context *ctx, const struct agent_action *act) {
  subpath_hold_start(ctx, act, begin_start);
}

static void stop_now(struct container_context *ctx, const struct agent_action *act) {
  if (is_in_flight(ctx, act))
    docker_ask(ctx->agent->docker, on_simple, operation_new(ctx, act), (int64_t)act->grace_ms * NS_PER_MS + STOP_MARGIN, NULL, "POST",
               "/containers/%s/stop?t=%" PRIu64, act->container, (act->grace_ms + 999) / 1000);
}

void container_action_do(struct container_context *ctx, const struct agent_action *act) {
  if (!is_in_flight(ctx, act))
    return;
  switch (act->op_kind) {
  case AGENT_OP_CREATE:
    do_create(ctx, act);
    break;
  case AGENT_OP_START:
    if (subpath_hold_needed(ctx, act)) /* that mounts the volumes, so their paths of the host are checked first */
      start_check(ctx, act, hold_subpaths);
    else
      begin_start(ctx, act);
    break;
  case AGENT_OP_INSPECT:
    docker_ask(ctx->agent->docker, on_inspected, operation_new(ctx, act), QUICK, NULL, "GET", "/containers/%s/json", act->container);
    break;
  case AGENT_OP_STOP:
    stop_delay(ctx, act, stop_now);
    break;
  case AGENT_OP_KILL:
    docker_ask(ctx->agent->docker, on_simple, operation_new(ctx, act), QUICK, NULL, "POST", "/containers/%s/kill?signal=SIGKILL", act->container);
    break;
  case AGENT_OP_REMOVE:
    container_remove(ctx, act, on_simple, operation_new(ctx, act));
    break;
  case AGENT_OP_PREPARE:
  case AGENT_OP_NONE:
    break;
  }
}

static void on_stray(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  log_warn("removed a duplicate container", "container", d->act.container, "error", reply->code == ERR_NONE ? NULL : reply->message);
  free(d);
}

void container_action_remove_stray(struct container_context *ctx, const struct agent_action *act) {
  container_remove(ctx, act, on_stray, operation_new(ctx, act));
}
