/* Carries out the core's actions as calls of Docker's API, and passes the results to the core as events. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/daemon_ports.h"
#include "common/spec/spec.h"
#include "orca-agent/agent.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/container_json.h"
#include "orca-agent/docker/docker_auth.h"
#include "orca-agent/docker/docker_cause.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/gateway/queries.h"
#include "orca-agent/gc/cleaner.h"
#include "orca-agent/containers/start_check.h"
#include "orca-agent/core/probes.h"
#include "orca-agent/images/image_fetch.h"
#include "orca-agent/wasm/wasm_image.h"
#include "orca-agent/volumes/volume_hold.h"
#include "orca-agent/volumes/volume_list.h"
#include "common/image_ref.h"

#define QUICK (30 * NS_PER_SEC)
#define CREATE_TIMEOUT (60 * NS_PER_SEC)
#define START_TIMEOUT (120 * NS_PER_SEC) /* enough for a busy machine; Docker itself has no timeout */
#define PORT_TIMEOUT (500 * NS_PER_MS)   /* more for each published port: Docker starts a process for it */
#define STOP_MARGIN (10 * NS_PER_SEC)
#define PULL_TIMEOUT (3600 * NS_PER_SEC)
#define PULL_IDLE (120 * NS_PER_SEC)

/* One action in progress. */
struct operation {
  struct agent *a;
  struct agent_action act;
};

static struct operation *operation_new(struct agent *a, const struct agent_action *act) {
  return xmemdup(&(struct operation){a, *act}, sizeof(struct operation));
}

static void answer(struct agent *a, const struct agent_action *act, enum agent_event_kind kind, enum err_code code, const char *text) {
  char why[1024];
  if (code != ERR_NONE)
    docker_cause_first(text, why, sizeof why);
  struct agent_event ev = {.kind = kind, .op = act->op, .instance = act->instance, .code = code, .text = code == ERR_NONE ? text : why};
  agent_event(a, &ev);
}

/* ---- one container ---- */

/* Returns whether the core still waits for this action. An action may be delayed by a request to a master or by the end of a log. If the connection
 * to Docker was lost meanwhile, the core has started again and ignores the result. */
static bool is_in_flight(const struct agent *a, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  return i && i->op == act->op_kind && i->op_id == act->op;
}

static void on_simple(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  answer(d->a, &d->act, AGENT_EV_DONE, reply->code, reply->message);
  free(d);
}

static void on_disconnected(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  log_warn("a dead endpoint stood in the way of a start", "instance", d->act.instance, "error", reply->code == ERR_NONE ? NULL : reply->message);
  answer(d->a, &d->act, AGENT_EV_DONE, ERR_INTERNAL, d->act.text);
  free(d);
}

/* If dockerd stops during a start, the container's endpoint stays on its network and every later start fails: disconnect it first. */
static void on_started(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  const struct agent_instance *i = agent_core_find(&d->a->core, d->act.instance);
  if (reply->code == ERR_NONE || !i || !*i->c.network || !strstr(reply->message, "already exists in network")) {
    on_simple(arg, reply);
    return;
  }
  char name[AGENT_NAME_MAX];
  agent_container_name(&d->a->core, i, name);
  snprintf(d->act.text, sizeof d->act.text, "%s", reply->message);
  json_t *body = json_pack("{s:s, s:b}", "Container", name, "Force", 1);
  docker_ask(d->a->docker, on_disconnected, d, QUICK, body, "POST", "/networks/%s/disconnect", i->c.network);
}

static void on_joined(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code != ERR_NONE) /* it has its own network; only instances that are older than that one don't reach it */
    log_warn("an earlier network was not joined", "instance", d->act.instance, "error", reply->message);
  answer(d->a, &d->act, AGENT_EV_DONE, ERR_NONE, d->act.container);
  free(d);
}

/* Instances that are on the earlier network of the project find this one there. */
static bool join_earlier_network(struct operation *d) {
  const struct agent_core *core = &d->a->core;
  const struct agent_instance *i = agent_core_find(core, d->act.instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  const struct agent_network *earlier = spec && !*i->sidecar ? agent_network_before_overlay(core, spec) : NULL;
  json_t *body = earlier ? agent_network_join_json(core, i, d->act.container) : NULL;
  if (!body)
    return false;
  docker_ask(d->a->docker, on_joined, operation_new(d->a, &d->act), QUICK, body, "POST", "/networks/%s/connect", earlier->name);
  return true;
}

static void on_created(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  const char *id = json_text_or_null(reply->json, "Id");
  if (reply->code != ERR_NONE) {
    answer(d->a, &d->act, AGENT_EV_DONE, reply->code, reply->message);
  } else if (!id || strlen(id) >= AGENT_CONTAINER_ID) {
    answer(d->a, &d->act, AGENT_EV_DONE, ERR_CONFLICT, "Docker's answer names no container");
  } else {
    snprintf(d->act.container, sizeof d->act.container, "%s", id);
    if (!join_earlier_network(d))
      answer(d->a, &d->act, AGENT_EV_DONE, ERR_NONE, id);
  }
  free(d);
}

static void on_inspected(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  struct agent_container c = {0};
  struct err err;
  struct agent_event ev = {
      .kind = AGENT_EV_DONE, .op = d->act.op, .instance = d->act.instance, .code = reply->code, .text = reply->message, .containers = &c};
  if (reply->code == ERR_NONE && docker_parse_inspect(reply->json, &d->a->self, &c, &err) < 0) {
    ev.code = err.code;
    ev.text = err.msg;
  }
  agent_event(d->a, &ev);
  free(d);
}

static int host_sources(struct agent *a, const struct agent_instance *i, const Model__ServiceSpec *spec, char **sources, struct err *err) {
  char name[AGENT_NAME_MAX], path[PATH_MAX];
  agent_container_name(&a->core, i, name);
  for (size_t n = 0; n < spec->n_mounts; n++) {
    if (spec->mounts[n]->n_template_secrets) {
      char folder[PATH_MAX];
      if (secret_files_path(&a->secret_files, name, folder, err) < 0)
        return -1;
      snprintf(path, sizeof path, "%.4000s/" SECRET_TEMPLATE, folder, n);
    } else if (files_source(a->files, name, n, spec->mounts[n], a->core.cluster, path, err) < 0)
      return -1;
    sources[n] = xstrdup(path);
  }
  return 0;
}

static int check_ports(const struct agent *a, const Model__ServiceSpec *spec, struct err *err) {
  const char *key;
  return daemon_ports_check(&a->daemon->config, a->core.cluster, spec, &key, err) < 0 ? err_context(err, "%s", key) : 0;
}

static void do_create(struct agent *a, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  const struct agent_image *image = i ? agent_core_image(&a->core, i) : NULL;
  if (!spec || !image) {
    answer(a, act, AGENT_EV_DONE, ERR_CONFLICT, "no longer assigned");
    return;
  }
  struct err err;
  if (check_ports(a, spec, &err) < 0) {
    answer(a, act, AGENT_EV_DONE, err.code, err.msg);
    return;
  }
  json_t *body = NULL;
  char name[AGENT_NAME_MAX], secrets_dir[PATH_MAX] = "";
  agent_container_name(&a->core, i, name);
  const Node__Secrets *secrets = agent_secrets_held(a, act->instance);
  if ((!secrets && spec_names_secrets(spec)) || (spec->n_secret_files && secret_files_path(&a->secret_files, name, secrets_dir, &err) < 0)) {
    answer(a, act, AGENT_EV_DONE, ERR_INTERNAL, "its secrets are not at hand");
    return;
  }
  char **sources = xcalloc(spec->n_mounts + 1, sizeof *sources);
  if (host_sources(a, i, spec, sources, &err) == 0)
    body = agent_container_json(
        &a->core, i,
        &(struct agent_container_source){image->run, a->daemon->config.address, sources, secrets, secrets_dir, image->health, files_dir(a->files)},
        &err);
  agent_secrets_drop(a, act->instance);
  free_strings(sources, spec->n_mounts);
  if (body)
    docker_ask(a->docker, on_created, operation_new(a, act), CREATE_TIMEOUT, body, "POST", "/containers/create?name=%s", name);
  else
    answer(a, act, AGENT_EV_DONE, err.code, err.msg);
}

static int64_t start_timeout(const struct agent *a, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  int64_t timeout = START_TIMEOUT;
  Model__PortMap map;
  for (size_t n = 0; spec && spec_node_port(spec, n, &map); n++)
    timeout += PB_GET(&map, count, 1) * PORT_TIMEOUT;
  return timeout;
}

static void start_now(struct agent *a, const struct agent_action *act) {
  if (!is_in_flight(a, act)) {
    log_debug("a start was overtaken", "instance", act->instance);
    return;
  }
  docker_ask(a->docker, on_started, operation_new(a, act), start_timeout(a, act), NULL, "POST", "/containers/%s/start", act->container);
}

void agent_docker_start_container(struct agent *a, const struct agent_action *act) {
  struct err err;
  if (!is_in_flight(a, act))
    return;
  const Model__ServiceSpec *spec = agent_instance_spec(agent_core_find(&a->core, act->instance));
  if (spec && check_ports(a, spec, &err) < 0) /* the container may have been created before its ports were reserved */
    answer(a, act, AGENT_EV_DONE, err.code, err.msg);
  else if (!start_check_needed(a, act))
    start_now(a, act);
  else
    start_check(a, act, start_now);
}

static void do_instance(struct agent *a, const struct agent_action *act) {
  if (!is_in_flight(a, act))
    return;
  switch (act->op_kind) {
  case AGENT_OP_CREATE:
    do_create(a, act);
    break;
  case AGENT_OP_START:
    if (!agent_secrets_before_start(a, act))
      agent_docker_start_container(a, act);
    break;
  case AGENT_OP_INSPECT:
    docker_ask(a->docker, on_inspected, operation_new(a, act), QUICK, NULL, "GET", "/containers/%s/json", act->container);
    break;
  case AGENT_OP_STOP:
    docker_ask(a->docker, on_simple, operation_new(a, act), (int64_t)act->grace_ms * NS_PER_MS + STOP_MARGIN, NULL, "POST",
               "/containers/%s/stop?t=%" PRIu64, act->container, (act->grace_ms + 999) / 1000);
    break;
  case AGENT_OP_KILL:
    docker_ask(a->docker, on_simple, operation_new(a, act), QUICK, NULL, "POST", "/containers/%s/kill?signal=SIGKILL", act->container);
    break;
  case AGENT_OP_REMOVE:
    /* v: with its anonymous volumes; named ones stay. */
    docker_ask(a->docker, on_simple, operation_new(a, act), CREATE_TIMEOUT, NULL, "DELETE", "/containers/%s?v=1&force=1", act->container);
    break;
  case AGENT_OP_PREPARE:
  case AGENT_OP_NONE:
    break;
  }
}

static void on_stray(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  log_warn("removed a second container of an instance", "container", d->act.container, "error", reply->code == ERR_NONE ? NULL : reply->message);
  free(d);
}

/* Docker lets two agents create networks of the same name at the same time, and then starts no container on either. The older one stays; the agent
 * that created the other removes it. Returns the id of list[n] if it must be removed, else NULL. */
static const char *duplicate(const struct agent_found_network *list, size_t count, size_t n) {
  for (size_t m = 0; m < count && list[n].ours; m++) {
    if (m == n || strcmp(list[m].name, list[n].name) != 0)
      continue;
    if (list[m].created_ns < list[n].created_ns || (list[m].created_ns == list[n].created_ns && strcmp(list[m].id, list[n].id) < 0))
      return list[n].id;
  }
  return NULL;
}

static void on_duplicate_removed(void *arg, const struct docker_reply *reply) {
  (void)arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    log_warn("a second network of the same name could not be removed", "error", reply->message);
}

/* ---- lists of containers and networks ---- */

struct listing {
  struct agent *a;
  uint64_t op;
  unsigned left;
  struct agent_container *containers;
  size_t container_count;
  struct agent_found_network *networks;
  size_t network_count;
  struct err err;
};

static void listing_note(struct listing *l, enum err_code code, const char *why) {
  if (l->err.code == ERR_NONE && code != ERR_NONE)
    err_set(&l->err, code, "%s", why);
}

static void listing_part(struct listing *l) {
  if (--l->left)
    return;
  struct agent_event ev = {.kind = AGENT_EV_LISTED,
                           .op = l->op,
                           .code = l->err.code,
                           .text = l->err.msg,
                           .containers = l->containers,
                           .container_count = l->container_count,
                           .networks = l->networks,
                           .network_count = l->network_count};
  if (l->err.code != ERR_NONE && l->err.code != ERR_CANCELLED)
    log_warn("Docker could not be listed", "error", l->err.msg);
  agent_event(l->a, &ev);
  if (!l->a->closing)
    agent_secrets_sweep(l->a);
  if (!l->a->closing && l->a->core.have_desired && l->a->core.ever_listed)
    files_sweep(l->a->files, agent_knows, l->a, loop_wall(l->a->loop) / (1000 * NS_PER_MS));
  free(l->containers);
  free(l->networks);
  free(l);
}

static void on_containers(void *arg, const struct docker_reply *reply) {
  struct listing *l = arg;
  struct err err;
  listing_note(l, reply->code, reply->message);
  if (reply->code == ERR_NONE && docker_parse_list(reply->json, &l->a->self, &l->containers, &l->container_count, &err) < 0)
    listing_note(l, err.code, err.msg);
  if (reply->code == ERR_NONE && !l->a->closing) {
    cleaner_note(l->a->cleaner, reply->json);
    volume_holds_remove_leftovers(l->a, reply->json);
  }
  listing_part(l);
}

static void on_networks(void *arg, const struct docker_reply *reply) {
  struct listing *l = arg;
  struct err err;
  listing_note(l, reply->code, reply->message);
  if (reply->code == ERR_NONE && docker_parse_networks(reply->json, &l->a->self, &l->networks, &l->network_count, &err) < 0)
    listing_note(l, err.code, err.msg);
  for (size_t n = 0; n < l->network_count; n++) {
    const char *id = duplicate(l->networks, l->network_count, n);
    if (id)
      docker_ask(l->a->docker, on_duplicate_removed, NULL, QUICK, NULL, "DELETE", "/networks/%s", id);
  }
  listing_part(l);
}

static void do_list(struct agent *a, const struct agent_action *act) {
  struct listing *l = xmalloc(sizeof *l);
  *l = (struct listing){.a = a, .op = act->op, .left = 2};
  docker_list(a->docker, on_containers, l, "/containers/json?all=1&", a->self.cluster_id, a->self.node);
  docker_list(a->docker, on_networks, l, "/networks?", a->self.cluster_id, NULL);
  volume_list_refresh(a);
}

/* ---- images ---- */

static void on_image(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  char id[AGENT_IMAGE_MAX] = "", digest[AGENT_IMAGE_MAX] = "", health[AGENT_HEALTH_MAX] = "";
  struct err err;
  struct agent_event ev = {.kind = AGENT_EV_IMAGE_INSPECTED, .op = d->act.op, .code = reply->code, .text = reply->message, .image_id = id};
  if (reply->code == ERR_NONE && docker_parse_image(reply->json, d->act.name, id, digest, &err) < 0) {
    ev.code = err.code;
    ev.text = err.msg;
  }
  ev.image_digest = *digest ? digest : NULL;
  agent_health_label(reply->json, health);
  ev.image_health = health;
  agent_event(d->a, &ev);
  free(d);
}

static void do_image_inspect(struct agent *a, const struct agent_action *act) {
  struct image_ref ref;
  /* The name becomes part of a URL path: only valid ones are allowed. */
  if (!image_ref_is_id(act->name) && image_ref_parse(act->name, &ref) < 0) {
    answer(a, act, AGENT_EV_IMAGE_INSPECTED, ERR_INVALID, "not a name of an image");
    return;
  }
  docker_ask(a->docker, on_image, operation_new(a, act), QUICK, NULL, "GET", "/images/%s/json", act->name);
}

struct pulling {
  struct agent *a;
  struct agent_action act;
  struct docker_call *call;
  struct docker_lines lines;
  struct docker_pull pull;
  struct loop_timer idle;
  char said[64];
  int64_t said_at;
  struct docker_auth login;
  struct image_ref ref; /* act.name, parsed; for an id, the name in the spec */
};

static void pull_end(struct pulling *p, enum err_code code, const char *why) {
  char text[400];
  if (code != ERR_NONE && *p->login.why) /* the cause comes first, because messages are truncated at their end */
    snprintf(text, sizeof text, "the registry's login cannot be used: %.200s; Docker: %.150s", p->login.why, why);
  else
    snprintf(text, sizeof text, "%.390s", why);
  answer(p->a, &p->act, AGENT_EV_IMAGE_PULLED, code, text);
  docker_auth_fini(&p->login);
  loop_timer_cancel(p->a->loop, &p->idle);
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
  int64_t now = loop_now(p->a->loop);
  /* Limit progress reports to two per second. */
  if (strcmp(text, p->said) != 0 && now - p->said_at >= 500 * NS_PER_MS) {
    memcpy(p->said, text, sizeof text);
    p->said_at = now;
    answer(p->a, &p->act, AGENT_EV_IMAGE_PROGRESS, ERR_NONE, text);
  }
  loop_timer_in(p->a->loop, &p->idle, PULL_IDLE);
  return true;
}

static void on_pull_done(void *arg, const struct docker_reply *reply) {
  struct pulling *p = arg;
  if (reply->code != ERR_NONE)
    pull_end(p, reply->code == ERR_CANCELLED ? ERR_INVALID : reply->code,
             reply->code == ERR_CANCELLED ? "Docker's answer is not understood" : reply->message);
  else if (p->pull.error[0])
    pull_end(p, ERR_NOT_FOUND, p->pull.error);
  else
    pull_end(p, ERR_NONE, "");
}

static void on_fetched(void *arg, enum err_code code, const char *why) {
  pull_end(arg, code, why);
}

/* Another node says that the spec's name stands for an image of its own. It is believed only if the registry does not have that name. */
static void on_registry_answer(void *arg, const struct docker_reply *reply) {
  struct pulling *p = arg;
  p->login.why[0] = 0;
  if (p->a->closing)
    pull_end(p, ERR_CANCELLED, "the agent ends");
  else if (reply->code == ERR_NONE)
    pull_end(p, ERR_DENIED,
             "another node has its own image with a name that the registry has too: write pull = \"always\", or give yours another name");
  else
    image_fetch(p->a, p->act.name, on_fetched, p);
}

static void begin_pull(struct pulling *p) {
  struct agent *a = p->a;
  char name[600], escaped[1200], path[1600];
  snprintf(name, sizeof name, "%s/%s", p->ref.registry, p->ref.path);
  if (http_escape(name, escaped, sizeof escaped) < 0) {
    pull_end(p, ERR_INVALID, "the image's name is too long");
    return;
  }
  const char *headers[] = {p->login.header, NULL};
  if (image_ref_is_id(p->act.name)) {
    snprintf(path, sizeof path, "/distribution/%s:%s/json", name, p->ref.tag);
    docker_call(a->docker, &(struct docker_options){
                               .method = "GET", .path = path, .headers = headers, .timeout_ns = QUICK, .done = on_registry_answer, .arg = p});
    return;
  }
  snprintf(path, sizeof path, "/images/create?fromImage=%s&tag=%s", escaped, *p->ref.digest ? p->ref.digest : p->ref.tag);
  log_info("pulling", "image", p->act.name);
  p->call = docker_call(
      a->docker,
      &(struct docker_options){
          .method = "POST", .path = path, .headers = headers, .timeout_ns = PULL_TIMEOUT, .data = on_pull_data, .done = on_pull_done, .arg = p});
  loop_timer_in(a->loop, &p->idle, PULL_IDLE);
}

static void on_login(void *arg, const char *user, const char *secret, const char *why) {
  struct pulling *p = arg;
  if (p->a->closing) {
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
    if (docker_helper_get(&p->a->login_helpers, p->login.helper, docker_auth_server(registry), on_login, p, &err) == 0)
      return;
    snprintf(p->login.why, sizeof p->login.why, "%.390s", err.msg);
  }
  begin_pull(p);
}

static void on_cluster_login(void *arg, const char *user, const char *password) {
  struct pulling *p = arg;
  if (p->a->closing) {
    pull_end(p, ERR_CANCELLED, "the agent ends");
  } else if (user) {
    p->login.header = docker_auth_header(p->ref.registry, user, password);
    begin_pull(p);
  } else {
    use_own_login(p, p->ref.registry);
  }
}

static void on_image_made(void *arg, enum err_code code, const char *why) {
  struct operation *d = arg;
  answer(d->a, &d->act, AGENT_EV_IMAGE_PULLED, code, why);
  free(d);
}

static void do_pull(struct agent *a, const struct agent_action *act) {
  if (wasm_image_is(act->name)) {
    wasm_image_import(a->loop, a->daemon->config.docker, act->name, on_image_made, operation_new(a, act));
    return;
  }
  const char *name = image_ref_is_id(act->name) ? agent_core_image_name(&a->core, act->op) : act->name;
  if (!name) {
    answer(a, act, AGENT_EV_IMAGE_PULLED, ERR_CANCELLED, "no longer assigned");
    return;
  }
  if (image_ref_is_id(act->name) && (image_ref_is_id(name) || strchr(name, '@') || wasm_image_is(name))) { /* no tag of a registry */
    image_fetch(a, act->name, on_image_made, operation_new(a, act));
    return;
  }
  struct pulling *p = xcalloc(1, sizeof *p);
  *p = (struct pulling){.a = a, .act = *act, .lines = DOCKER_LINES_INIT};
  p->idle = (struct loop_timer){.cb = on_pull_idle, .arg = p};
  if (image_ref_parse(name, &p->ref) < 0)
    pull_end(p, ERR_INVALID, "not a name of an image");
  else if (a->gateway)
    gateway_get_login(a->gateway, name, on_cluster_login, p);
  else
    use_own_login(p, p->ref.registry);
}

/* ---- networks ---- */

static void network_answer(struct agent *a, const struct agent_action *act, enum err_code code, const char *why, bool ours) {
  struct agent_event ev = {.kind = AGENT_EV_NETWORK_DONE, .op = act->op, .code = code, .text = why, .ours = ours};
  agent_event(a, &ev);
}

static void on_network_found(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  const json_t *labels = json_object_get(reply->json, "Labels");
  const char *cluster = json_text_or_null(labels, AGENT_LABEL_CLUSTER), *node = json_text_or_null(labels, AGENT_LABEL_NODE);
  bool cluster_ok = cluster && strcmp(cluster, d->a->self.cluster_id) == 0;
  if (reply->code == ERR_NONE && !cluster_ok)
    network_answer(d->a, &d->act, ERR_CONFLICT, "its name is taken by a network that is not this cluster's", false);
  else
    network_answer(d->a, &d->act, reply->code, reply->message, cluster_ok && node && strcmp(node, d->a->self.node) == 0);
  free(d);
}

static void on_duplicate_created_removed(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  network_answer(d->a, &d->act, reply->code == ERR_NOT_FOUND ? ERR_NONE : reply->code, reply->message, false);
  free(d);
}

static void on_networks_after(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  struct agent_found_network *list = NULL;
  size_t count = 0;
  struct err err;
  char path[AGENT_CONTAINER_ID + 32] = "";
  if (reply->code == ERR_NONE && docker_parse_networks(reply->json, &d->a->self, &list, &count, &err) == 0)
    for (size_t n = 0; n < count; n++)
      if (strcmp(list[n].name, d->act.name) == 0 && duplicate(list, count, n))
        snprintf(path, sizeof path, "/networks/%s", list[n].id);
  free(list);
  if (*path)
    docker_ask(d->a->docker, on_duplicate_created_removed, operation_new(d->a, &d->act), CREATE_TIMEOUT, NULL, "DELETE", "%s", path);
  else
    network_answer(d->a, &d->act, reply->code, reply->message, true);
  free(d);
}

static void on_network_created(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code == ERR_NONE) {
    docker_list(d->a->docker, on_networks_after, operation_new(d->a, &d->act), "/networks?", d->a->self.cluster_id, NULL);
  } else if (reply->code == ERR_CONFLICT) {
    /* The name is in use: by another agent of this cluster on the same Docker, or by something else. */
    docker_ask(d->a->docker, on_network_found, operation_new(d->a, &d->act), QUICK, NULL, "GET", "/networks/%s", d->act.name);
  } else {
    network_answer(d->a, &d->act, reply->code, reply->message, true);
  }
  free(d);
}

static void on_network_removed(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code != ERR_NONE && reply->code != ERR_DENIED && reply->code != ERR_NOT_FOUND)
    log_warn("network not removed", "network", d->act.name, "error", reply->message);
  network_answer(d->a, &d->act, reply->code, reply->message, true);
  free(d);
}

static void leave_and_remove(struct agent *a, const struct agent_action *act);

static void on_left(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code != ERR_NONE) /* most had left it already, or never joined */
    log_debug("a network was not left", "network", d->act.name, "error", reply->message);
  leave_and_remove(d->a, &d->act);
  free(d);
}

/* Containers that joined the network only for the sake of older ones leave it, one after the other: Docker removes no network that is in use.
 * act->number: how many instances have been asked. */
static void leave_and_remove(struct agent *a, const struct agent_action *act) {
  struct agent_action next = *act;
  while (next.number < a->core.count) {
    const struct agent_instance *i = a->core.instances[next.number++];
    if (!agent_network_is_joined_too(&a->core, &i->c, act->name))
      continue;
    docker_ask(a->docker, on_left, operation_new(a, &next), QUICK, json_pack("{s:s}", "Container", i->c.id), "POST", "/networks/%s/disconnect",
               act->name);
    return;
  }
  docker_ask(a->docker, on_network_removed, operation_new(a, act), CREATE_TIMEOUT, NULL, "DELETE", "/networks/%s", act->name);
}

void agent_docker_do(struct agent *a, const struct agent_action *act) {
  switch (act->kind) {
  case AGENT_ACT_LIST:
    do_list(a, act);
    break;
  case AGENT_ACT_INSTANCE:
    do_instance(a, act);
    break;
  case AGENT_ACT_IMAGE_INSPECT:
    do_image_inspect(a, act);
    break;
  case AGENT_ACT_IMAGE_PULL:
    do_pull(a, act);
    break;
  case AGENT_ACT_NETWORK_CREATE:
    docker_ask(a->docker, on_network_created, operation_new(a, act), CREATE_TIMEOUT,
               agent_network_json(&a->core, act->name, act->project, a->daemon->config.address), "POST", "/networks/create");
    break;
  case AGENT_ACT_NETWORK_REMOVE:
    leave_and_remove(a, act);
    break;
  case AGENT_ACT_REMOVE_STRAY:
    docker_ask(a->docker, on_stray, operation_new(a, act), CREATE_TIMEOUT, NULL, "DELETE", "/containers/%s?v=1&force=1", act->container);
    break;
  case AGENT_ACT_RESOLVED:
  case AGENT_ACT_GONE:
  case AGENT_ACT_LOG_TAIL:
  case AGENT_ACT_EVENT:
    break;
  }
}

/* ---- the connection to Docker ---- */

static void on_up(void *arg, const char *version) {
  struct agent *a = arg;
  log_info("Docker answers", "version", version);
  snprintf(a->docker_version, sizeof a->docker_version, "%s", version);
  a->docker_error[0] = 0;
  a->node.has_docker_ok = 1;
  a->node.docker_ok = 1;
  a->report.node_dirty = true;
  daemon_status(a->daemon, "running");
  agent_event(a, &(struct agent_event){.kind = AGENT_EV_DOCKER_UP});
}

static void on_down(void *arg, const char *why) {
  struct agent *a = arg;
  log_error("Docker does not answer", "error", why);
  snprintf(a->docker_error, sizeof a->docker_error, "%s", why);
  pb_make_utf8(a->docker_error);
  a->node.docker_ok = 0;
  a->report.node_dirty = true;
  daemon_status(a->daemon, "Docker does not answer");
  agent_event(a, &(struct agent_event){.kind = AGENT_EV_DOCKER_DOWN, .text = a->docker_error});
}

static void on_event(void *arg, const json_t *event) {
  struct agent *a = arg;
  struct agent_event ev;
  if (docker_parse_event(event, &a->self, &ev))
    agent_event(a, &ev);
}

void agent_docker_start(struct agent *a) {
  static const struct docker_link_ops ops = {.up = on_up, .down = on_down, .event = on_event};
  char filters[512];
  snprintf(filters, sizeof filters,
           "{\"type\":[\"container\"],\"event\":[\"start\",\"die\",\"oom\",\"destroy\"],\"label\":[\"" AGENT_LABEL_CLUSTER "=%s\",\"" AGENT_LABEL_NODE
           "=%s\"]}",
           a->self.cluster_id, a->self.node);
  docker_link_start(a->docker, filters, &ops, a);
}
