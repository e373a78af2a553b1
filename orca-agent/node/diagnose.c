#include "orca-agent/node/diagnose.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/doctor/probe.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/replies.h"

#define DOCKER_TIMEOUT (3 * NS_PER_SEC)

struct diagnosis {
  struct agent_context *agent;
  struct gossip *gossip;
  struct bus_call *call; /* NULL once it was cancelled */
  json_t *info, *version;
  char error[256];
};

/* ---- Docker ---- */

static bool has_selinux(const json_t *info) {
  const json_t *options = json_object_get(info, "SecurityOptions");
  for (size_t i = 0; i < json_array_size(options); i++) {
    const char *text = json_string_value(json_array_get(options, i));
    if (text && strncmp(text, "name=selinux", 12) == 0)
      return true;
  }
  return false;
}

/* Evaluates GET /info and GET /version; either may be NULL. */
static void diagnose_docker(struct doctor_report *r, const json_t *info, const json_t *version, const char *error) {
  struct docker_engine engine;
  struct err unsupported = {.msg = ""};
  if (json_is_object(info) && json_is_object(version) && docker_engine_version(version, &engine, &unsupported) == 0)
    docker_engine_info(info, &engine, &unsupported);
  const struct doctor_docker d = {
      .reachable = json_is_object(info) && json_is_object(version),
      .error = error,
      .unsupported = unsupported.msg,
      .version = json_text(version, "Version"),
      .api_version = json_text(version, "ApiVersion"),
      .storage_driver = json_text(info, "Driver"),
      .cgroup_driver = json_text(info, "CgroupDriver"),
      .log_driver = json_text(info, "LoggingDriver"),
      .root = json_text(info, "DockerRootDir"),
      .memory_limit = json_flag(info, "MemoryLimit"),
      .cpu_quota = json_flag(info, "CpuCfsQuota") || json_flag(info, "CPUCfsQuota"),
      .pids_limit = json_flag(info, "PidsLimit"),
      .selinux = has_selinux(info),
  };
  doctor_check_docker(r, &d);
  if (!d.reachable || d.root[0] != '/')
    return;
  struct doctor_disk disk;
  doctor_read_disk(d.root, &disk);
  if (!disk.error) /* under systemd the agent may have no access to the folder */
    doctor_check_disk(r, "Docker's root", &disk);
}

/* ---- ports ---- */

static size_t add_port(struct doctor_port *list, size_t count, size_t size, const char *who, uint32_t port, bool expected, bool wanted) {
  if (count >= size || !port || port > UINT16_MAX)
    return count;
  list[count] = (struct doctor_port){.port = (uint16_t)port, .expected = expected, .wanted = wanted};
  snprintf(list[count].who, sizeof list[count].who, "%.95s", who);
  return count + 1;
}

/* Writes the host ports of all assigned instances to list. Returns how many there are. */
static size_t diagnose_ports(const struct agent_core *core, struct doctor_port *list, size_t size) {
  size_t count = 0;
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    const Model__Revision *revision = i->assigned ? i->assigned->revision : NULL;
    const Model__ServiceSpec *spec = revision ? revision->spec : NULL;
    if (!spec)
      continue;
    /* A running instance holds its ports itself. For one that should run, another process may hold them. */
    bool wanted = i->want == AGENT_WANT_RUN && i->c.state != AGENT_C_RUNNING;
    Model__PortMap map;
    for (size_t k = 0; spec_node_port(spec, k, &map); k++)
      for (uint32_t more = 0; map.protocol == MODEL__PROTOCOL__TCP && more < PB_GET(&map, count, 1); more++)
        count = add_port(list, count, size, i->id, map.host_port + more, false, wanted);
  }
  return count;
}

static void check_ports(struct agent_context *agent, struct doctor_report *r) {
  const struct node_config *c = &agent->daemon->config;
  struct doctor_port *list = xcalloc(DIAGNOSE_PORTS, sizeof *list);
  size_t count = diagnose_ports(agent->core, list, DIAGNOSE_PORTS - 16);
  bool master = c->role == NODE_MASTER;
  const Model__ClusterSpec *cluster = agent->core->cluster;
  uint16_t http = cluster && cluster->has_http_port ? (uint16_t)cluster->http_port : c->port_http;
  uint16_t https = cluster && cluster->has_https_port ? (uint16_t)cluster->https_port : c->port_https;
  count = add_port(list, count, DIAGNOSE_PORTS, "orca-proxy (http)", http, false, false);
  count = add_port(list, count, DIAGNOSE_PORTS, "orca-proxy (https)", https, false, false);
  count = add_port(list, count, DIAGNOSE_PORTS, "orca-apiserver (REST)", c->port_api, master, false);
  count = add_port(list, count, DIAGNOSE_PORTS, "orca-apiserver (node gateway)", c->port_gateway, master, false);
  count = add_port(list, count, DIAGNOSE_PORTS, "orca-store", c->port_store, master, false);
  count = add_port(list, count, DIAGNOSE_PORTS, "orca-store (raft)", c->port_raft, false, false);
  doctor_probe_sockets(r, list, count);
  free(list);
  struct doctor_holder holder;
  doctor_read_holder(c->address, http, &holder);
  doctor_check_proxy_port(r, "http_port", http, true, &holder);
  doctor_read_holder(c->address, https, &holder);
  doctor_check_proxy_port(r, "https_port", https, cluster && cluster->acme && *PB_STR(cluster->acme->email) && holder.found, &holder);
}

static void check_gossip(const struct agent_context *agent, const struct gossip *gossip, struct doctor_report *r) {
  struct buf silent = BUF_INIT(8192);
  if (gossip)
    gossip_list_silent(gossip, &silent);
  if (silent.len)
    doctor_add(r, DOCTOR_WARNING, "gossip",
               "if these nodes are running, open the port between all nodes; otherwise a failed node receives requests for 3 s longer",
               "no response on UDP port %u from %.150s", agent->daemon->config.port_gossip, buf_str(&silent));
  buf_free(&silent);
}

static void check_tun(const struct agent_context *agent, struct doctor_report *r) {
  if (agent->core->overlay.subnet.prefix && access("/dev/net/tun", R_OK | W_OK) < 0)
    doctor_add(r, DOCTOR_WARNING, "network",
               errno == EACCES ? "run `chmod 666 /dev/net/tun`, then `systemctl restart orca-agent`"
                               : "run `modprobe tun` or pass the device through to this server, then run `systemctl restart orca-agent`",
               "DNS and connectivity checks are disabled because /dev/net/tun is unavailable");
}

/* ---- the whole report ---- */

static void check_all(struct diagnosis *d, struct doctor_report *r) {
  static const char *const keys[] = {"agent.key"};
  const struct node_config *c = &d->agent->daemon->config;
  struct doctor_clock clock;
  struct doctor_disk disk;
  doctor_read_clock(&clock);
  doctor_check_clock(r, &clock);
  doctor_read_disk(c->state_dir, &disk);
  doctor_check_disk(r, "state directory", &disk);
  diagnose_docker(r, d->info, d->version, d->error);
  const char *images = docker_engine(d->agent->docker)->image_root;
  if (*images)
    doctor_read_disk(images, &disk);
  if (*images && !disk.error)
    doctor_check_disk(r, "containerd's root", &disk);
  check_ports(d->agent, r);
  check_gossip(d->agent, d->gossip, r);
  check_tun(d->agent, r);
  doctor_probe_files(r, "the agent");
  doctor_probe_cgroup(r);
  doctor_probe_forward(r);
  doctor_probe_keys(r, c->key_dir, keys, sizeof keys / sizeof *keys);
}

static void answer(struct diagnosis *d) {
  struct doctor_report r = {0};
  check_all(d, &r);
  Node__Diagnosis diagnosis = NODE__DIAGNOSIS__INIT;
  Node__Finding *findings = xcalloc(r.count + 1, sizeof *findings), **list = xcalloc(r.count + 1, sizeof(Node__Finding *));
  diagnosis.findings = list;
  for (size_t i = 0; i < r.count; i++) {
    node__finding__init(&findings[i]);
    findings[i].check = r.list[i].check;
    findings[i].text = r.list[i].text;
    findings[i].advice = r.list[i].advice;
    PB_SET(&findings[i], level, (uint32_t)r.list[i].level);
    list[diagnosis.n_findings++] = &findings[i];
  }
  PB_SET(&diagnosis, now_ms, loop_wall(d->agent->loop) / NS_PER_MS);
  bus_reply(d->call, NODE_REPLY(DIAGNOSIS, .diagnosis = &diagnosis));
  free(list);
  free(findings);
  doctor_free(&r);
}

static void finish(struct diagnosis *d) {
  if (d->agent->closing)
    reply_error(&d->call, ERR_UNAVAILABLE, "the agent is shutting down");
  if (d->call)
    answer(d);
  json_decref(d->info);
  json_decref(d->version);
  free(d);
}

static void store_answer(struct diagnosis *d, const struct docker_reply *reply, json_t **to) {
  if (reply->code == ERR_NONE && reply->json)
    *to = json_deep_copy(reply->json);
  else
    snprintf(d->error, sizeof d->error, "%.250s", reply->message);
}

static void on_info(void *arg, const struct docker_reply *reply) {
  struct diagnosis *d = arg;
  store_answer(d, reply, &d->info);
  finish(d);
}

static void request_info(struct diagnosis *d, const char *path, docker_done_fn *done) {
  docker_call(d->agent->docker,
              &(struct docker_options){.method = "GET", .path = path, .any_version = true, .timeout_ns = DOCKER_TIMEOUT, .done = done, .arg = d});
}

static void on_version(void *arg, const struct docker_reply *reply) {
  struct diagnosis *d = arg;
  store_answer(d, reply, &d->version);
  if (d->version)
    request_info(d, "/info", on_info);
  else
    finish(d);
}

void diagnose(struct agent_context *agent, struct gossip *gossip, struct bus_call *call) {
  struct diagnosis *d = xcalloc(1, sizeof *d);
  d->agent = agent;
  d->gossip = gossip;
  reply_later(&d->call, call);
  request_info(d, "/version", on_version);
}
