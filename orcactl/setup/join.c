#include "orcactl/setup/join.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/json.h"
#include "common/socket_address.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "orcactl/connect/ca_pin.h"
#include "orcactl/core/api.h"
#include "orcactl/setup/address_change.h"
#include "orcactl/setup/machine_checks.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/systemd_units.h"

#define READY_AFTER 60 /* seconds; Docker may have to start */

/* ---- before anything is changed ---- */

static int use_word(struct ctl *ctl, const struct join_word *word, struct err *err) {
  struct context *c = &ctl->context;
  bool tls = *word->ca_sha256 != 0;
  snprintf(c->name, sizeof c->name, "join");
  snprintf(c->url, sizeof c->url, strchr(word->host, ':') ? "http%s://[%s]:%u" : "http%s://%s:%u", tls ? "s" : "", word->host, word->port);
  snprintf(c->token, sizeof c->token, "%s", word->token);
  ctl->has_context = true;
  if (!tls)
    return 0;
  char *pem = NULL, hash[65] = "";
  int rc = ca_pin_fetch(word->host, word->port, word->ca_sha256, &pem, hash, err);
  if (rc == 0 && strlen(pem) >= sizeof c->ca)
    rc = err_set(err, ERR_TOO_LARGE, "the CA's certificate is too large");
  if (rc == 0)
    memcpy(c->ca, pem, strlen(pem) + 1);
  free(pem);
  if (rc < 0 && !*hash && err->code != ERR_INVALID)
    return err_context(err, "the master's API is not responding (is TCP %u open to this machine?)", word->port);
  return rc;
}

/* *ret NULL: the master is of a release that does not say them. */
static int read_requirements(struct ctl *ctl, bool is_new, bool master, json_t **ret, struct err *err) {
  char path[128];
  snprintf(path, sizeof path, "/api/v1/cluster/join-requirements?new=%s&master=%s", is_new ? "true" : "false", master ? "true" : "false");
  *ret = NULL;
  return api_call(ctl, "GET", path, NULL, ret, err) < 0 && err->code != ERR_NOT_FOUND ? -1 : 0;
}

/* seen: the address at which the master sees this machine. */
static int choose_in_network(const char *text, const struct machine_network *machine, const char *seen, char out[INET6_ADDRSTRLEN], struct err *err) {
  struct cidr range;
  char has[160];
  if (!cidr_parse(text, &range))
    return err_set(err, ERR_INVALID, "--network %.80s: expected a CIDR range such as 10.0.0.0/16", text);
  const char *address = address_is_in(seen, &range) ? seen : machine_network_address_in(machine, &range);
  machine_network_print(machine, has);
  if (!address)
    return err_set(err, ERR_CONFLICT, "this machine has no address in %s; it has %s", text, has);
  snprintf(out, INET6_ADDRSTRLEN, "%.45s", address);
  return 0;
}

/* The address that faces the master, or what a router on the way makes of it. */
static int choose_by_route(const char *master, const struct machine_network *machine, const char *seen, char out[INET6_ADDRSTRLEN], struct err *err) {
  union socket_address at;
  if (!socket_address_set(&at, master, 1))
    return err_set(err, ERR_INVALID, "%s is a hostname, so this server's address cannot be detected: specify it with --address IP", master);
  if (!socket_address_facing(master, out))
    return err_set(err, ERR_UNAVAILABLE, "there is no route to %s from this machine", master);
  if (!socket_address_is_for_others(seen) || machine_network_has(machine, seen) || !address_is_private(out))
    return 0;
  if (strcmp(seen, master) == 0)
    return err_set(err, ERR_CONFLICT,
                   "this server (%s) is behind the same router as master %s: specify the address that other nodes should use with --address IP", out,
                   master);
  snprintf(out, INET6_ADDRSTRLEN, "%.45s", seen);
  return 0;
}

/* Sets the address in the options, unless they have one. room: for its text. */
static int choose_address(const struct ctl *ctl, const char *master, const struct machine_network *machine, const json_t *needs,
                          const struct join *join, struct node_setup_options *options, char room[INET6_ADDRSTRLEN], struct err *err) {
  const char *network = ctl_value(ctl, "network"), *seen = json_text(needs, "client_address");
  options->behind_nat |= join->again && join->node.behind_nat;
  if (options->address)
    return network ? err_set(err, ERR_INVALID, "--address and --network cannot be used together") : 0;
  options->address = room;
  options->behind_nat = true;
  if (network)
    return choose_in_network(network, machine, seen, room, err);
  if (!join->again || node_setup_port_taken(join->node.address, 0) == EADDRNOTAVAIL)
    return choose_by_route(master, machine, seen, room, err);
  memcpy(room, join->node.address, INET6_ADDRSTRLEN);
  return 0;
}

static int plan_node(const struct node_setup_options *options, struct join *join, struct err *err) {
  struct node_setup *node = &join->node;
  bool was_behind_nat = node->behind_nat;
  if (!join->again)
    return node_setup_plan(options, node, err) < 0 || (!node->worker && node_setup_check_no_store(node, err) < 0) ? -1 : 0;
  if (node_setup_check_address(options->address, options->behind_nat, &node->behind_nat, err) < 0)
    return -1;
  join->moved = strcmp(node->address, options->address) != 0 || node->behind_nat != was_behind_nat;
  snprintf(node->address, sizeof node->address, "%.45s", options->address);
  return 0;
}

/* A store that is alone does not listen for others yet. */
static int check_port(const json_t *master, json_int_t port, bool must_listen, const char *purpose, struct err *err) {
  int why = port ? machine_try_port(json_text(master, "address"), (uint16_t)port) : 0;
  if (!why || why == EINVAL /* a name */ || (why == ECONNREFUSED && !must_listen))
    return 0;
  return err_set(err, ERR_CONFLICT, "TCP port %lld on master %.64s (%.64s) is unreachable: %s. Open it in the firewall: %s", port,
                 json_text(master, "name"), json_text(master, "address"), strerror(why), purpose);
}

/* Of a master that is starting, only the way is checked; one that is down does not keep machines from joining. */
static int check_masters(const json_t *needs, const char *answering, const struct node_setup *node, bool witness, struct err *err) {
  json_each(master, json_object_get(needs, "masters")) {
    bool must_listen = strcmp(json_text(master, "address"), answering) == 0;
    if (!json_flag(master, "ready") || strcmp(json_text(master, "name"), node->name) == 0)
      continue;
    if ((!witness && check_port(master, json_int(needs, "gateway_port"), must_listen, "nodes connect to it", err) < 0) ||
        (!node->worker && check_port(master, json_int(needs, "raft_port"), false, "the masters' stores connect to it", err) < 0))
      return -1;
  }
  return 0;
}

static int check_machine(const struct join *join, const struct machine_network *machine, const json_t *needs, struct err *err) {
  const struct node_setup *node = &join->node;
  if (machine_check_docker(node->docker, err) < 0)
    return -1;
  if (!socket_address_is_for_others(node->address)) /* it has no private network */
    return 0;
  if (machine_check_program("nft", "nftables", err) < 0 || (json_flag(needs, "wireguard") && machine_check_program("wg", "wireguard-tools", err) < 0))
    return -1;
  return needs ? machine_check_subnet(machine, json_text(needs, "subnet"), json_text(needs, "cluster_id"), join->again ? NULL : node->docker, err)
               : 0;
}

static void print_notes(const struct node_setup *node, const json_t *needs) {
  if (node->behind_nat)
    fprintf(stderr, "This machine is behind NAT: other nodes reach it at %s.\n", node->address);
  if (needs && !json_flag(needs, "wireguard") && (node->behind_nat || !address_is_private(node->address)))
    fprintf(stderr, "Warning: container traffic to and from %s is not encrypted. Set [overlay] encrypt = \"wireguard\" in cluster.toml.\n",
            node->address);
}

int join_prepare(struct ctl *ctl, const struct join_word *word, struct join *ret, struct err *err) {
  char address[INET6_ADDRSTRLEN];
  bool witness = ctl_flag(ctl, "witness");
  struct node_setup_options options = {.name = ctl_value(ctl, "name"),
                                       .address = ctl_value(ctl, "address"),
                                       .behind_nat = ctl_flag(ctl, "behind-nat"),
                                       .public_address = ctl_value(ctl, "public-address"),
                                       .root = ctl_value(ctl, "root"),
                                       .docker = ctl_value(ctl, "docker"),
                                       .free_ports = ctl_flag(ctl, "free-ports"),
                                       .worker = !ctl_flag(ctl, "master") && !witness};
  json_t *needs = NULL;
  *ret = (struct join){0};
  int again = node_setup_again(&options, word->host, &ret->node, err);
  struct machine_network *machine = again < 0 ? NULL : machine_read_network(err);
  ret->again = again > 0;
  bool failed = !machine || use_word(ctl, word, err) < 0 ||
                read_requirements(ctl, !node_setup_has_keys(&ret->node), !options.worker, &needs, err) < 0 ||
                choose_address(ctl, word->host, machine, needs, ret, &options, address, err) < 0 || plan_node(&options, ret, err) < 0 ||
                (!witness && check_machine(ret, machine, needs, err) < 0) || check_masters(needs, word->host, &ret->node, witness, err) < 0;
  if (!failed && !witness)
    print_notes(&ret->node, needs);
  json_decref(needs);
  free(machine);
  return failed ? -1 : 0;
}

/* ---- joining ---- */

/* A witness has only a store. Sent again, this says whether the store is connected. */
static int ask_as_witness(struct ctl *ctl, const struct node_setup *node, json_t **ret, struct err *err) {
  char key[BUS_KEY_LEN + 1];
  if (node_setup_public_key(node, "store", key, err) < 0)
    return -1;
  json_t *body = json_pack("{s:s,s:s,s:s}", "name", node->name, "address", node->address, "store_key", key);
  int rc = api_call(ctl, "POST", "/api/v1/cluster/witnesses", body, ret, err);
  json_decref(body);
  return rc;
}

static int ask(struct ctl *ctl, const struct node_setup *node, json_t **ret, struct err *err) {
  static const char *const daemons[] = {"agent", "proxy", "keeper", "scheduler", "apiserver", "store"}; /* the last three: of a master */
  if (ctl_flag(ctl, "witness"))
    return ask_as_witness(ctl, node, ret, err);
  json_t *keys = json_object(), *body;
  int rc = 0;
  for (size_t i = 0; i < (node->worker ? 3 : 6) && rc == 0; i++) {
    char key[BUS_KEY_LEN + 1];
    rc = node_setup_public_key(node, daemons[i], key, err);
    if (rc == 0)
      json_object_set_new(keys, daemons[i], json_string(key));
  }
  body = json_pack("{s:s,s:s,s:o,s:b}", "name", node->name, "address", node->address, "keys", keys, "master", !node->worker);
  if (rc == 0)
    rc = api_call(ctl, "POST", "/api/v1/cluster/join", body, ret, err);
  json_decref(body);
  return rc;
}

/* A master is in its own list, behind the others: by that its store knows that it joins. All masters use the same ports. */
static int add_itself(struct node_setup *node, const json_t *reply, struct node_setup_master *self, struct err *err) {
  static const char *const names[] = {"api", "gateway", "store", "raft"};
  const json_t *ports = json_object_get(reply, "ports");
  for (unsigned i = 0; i < 4; i++)
    if (json_int(ports, names[i]))
      node->ports[i] = (uint16_t)json_int(ports, names[i]);
  memcpy(self->name, node->name, sizeof self->name);
  memcpy(self->address, node->address, sizeof self->address);
  return node_setup_public_key(node, "apiserver", self->key, err) < 0 || node_setup_public_key(node, "store", self->store_key, err) < 0 ? -1 : 0;
}

static int write_files(struct node_setup *node, const json_t *reply, struct err *err) {
  const json_t *list = json_object_get(reply, "masters");
  const char *ca = json_text(reply, "ca_pem"), *id = json_text(reply, "cluster_id");
  size_t count = json_array_size(list);
  char path[PATH_MAX];
  if (!count || strlen(id) >= sizeof node->cluster_id)
    return err_set(err, ERR_INTERNAL, "the master's response is missing the master list or cluster ID");
  struct node_setup_master *masters = xcalloc(count + 1, sizeof *masters);
  bool valid = strspn(id, "abcdefghijklmnopqrstuvwxyz0123456789") == strlen(id) && *id;
  for (size_t i = 0; i < count; i++) {
    const json_t *one = json_array_get(list, i);
    valid = valid && spec_name_valid(json_text(one, "name")) && !spec_check_host(json_text(one, "address")) && *json_text(one, "key") &&
            !spec_check_curve_key(json_text(one, "key"));
    snprintf(masters[i].name, sizeof masters[i].name, "%s", json_text(one, "name"));
    snprintf(masters[i].address, sizeof masters[i].address, "%s", json_text(one, "address"));
    snprintf(masters[i].key, sizeof masters[i].key, "%s", json_text(one, "key"));
    valid = valid && (!*json_text(one, "store_key") || !spec_check_curve_key(json_text(one, "store_key")));
    if (!node->worker)
      snprintf(masters[i].store_key, sizeof masters[i].store_key, "%s", json_text(one, "store_key"));
  }
  if (!valid) {
    free(masters);
    return err_set(err, ERR_INVALID, "the master's response has an invalid name, address or key");
  }
  memcpy(node->cluster_id, id, strlen(id) + 1);
  node->ports[PORT_GATEWAY] = (uint16_t)json_int(reply, "gateway_port");
  if (!node->worker && add_itself(node, reply, &masters[count++], err) < 0) {
    free(masters);
    return -1;
  }
  int rc = node_setup_exists(node->key_dir, "ca.pem", path, err) < 0 || file_write(path, ca, strlen(ca), 0444, err) < 0 ||
                   node_setup_finish(node, masters, count, err) < 0
               ? -1
               : 0;
  free(masters);
  return rc;
}

/* Waits until the masters see the node as ready, or says what they see instead. */
static int wait_ready(struct ctl *ctl, const char *name, struct err *err) {
  char path[128], why[256] = "it has not reported yet";
  snprintf(path, sizeof path, "/api/v1/cluster/join/%s", name);
  for (time_t end = time(NULL) + READY_AFTER; time(NULL) < end; nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL)) {
    json_t *reply = NULL;
    if (api_call(ctl, "GET", path, NULL, &reply, err) < 0)
      return -1;
    const json_t *node = json_object_get(reply, "node");
    bool ready = strcmp(json_text(node, "state"), "ready") == 0;
    snprintf(why, sizeof why, "%s", json_text(node, "reason"));
    json_decref(reply);
    if (ready)
      return 0;
  }
  return err_set(err, ERR_TIMEOUT, "node %s has joined, but is not ready after %d s: %.200s. Check `systemctl status 'orca-*'` and `orcactl doctor`",
                 name, READY_AFTER, why);
}

static int wait_for_witness(struct ctl *ctl, const struct node_setup *node, struct err *err) {
  for (time_t end = time(NULL) + READY_AFTER; time(NULL) < end; nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL)) {
    json_t *reply = NULL;
    if (ask_as_witness(ctl, node, &reply, err) < 0)
      return -1;
    bool connected = json_flag(reply, "connected");
    json_decref(reply);
    if (connected)
      return 0;
  }
  return err_set(err, ERR_TIMEOUT,
                 "the masters cannot reach this server's store: open TCP 6883 between them, and check `systemctl status orca-store`");
}

static int start(struct ctl *ctl, const struct node_setup *node, struct err *err) {
  bool witness = ctl_flag(ctl, "witness");
  const char *target = witness ? "orca-witness.target" : node->worker ? "orca-worker.target" : "orca-master.target";
  const char *const enable[] = {"systemctl", "enable", "--now", "--quiet", target, NULL};
  if (!node->system_wide || !systemd_units_installed()) {
    if (ctl->output != CTL_JSON && witness)
      printf("Witness %s has joined. Start orca-store with %s\n", node->name, node->node_toml);
    else if (ctl->output != CTL_JSON)
      printf("Node %s has joined. Start its daemons with %s: orca-agent, orca-keeper and orca-proxy%s\n", node->name, node->node_toml,
             node->worker ? "" : ", orca-store, orca-apiserver and orca-scheduler");
    return 0;
  }
  if (run_program(enable, err) < 0 || (witness ? wait_for_witness(ctl, node, err) : wait_ready(ctl, node->name, err)) < 0)
    return -1;
  ctl_say(ctl, "%s %s is ready.\n", witness ? "Witness" : "Node", node->name);
  return 0;
}

/* After any other error the cluster may have the node, and the same keys let the join be repeated. */
static bool is_refusal(const struct err *err) {
  return err->code == ERR_INVALID || err->code == ERR_UNAUTHENTICATED || err->code == ERR_DENIED || err->code == ERR_CONFLICT;
}

static int move(const struct node_setup *node, struct err *err) {
  struct node_address change = {.address = node->address, .behind_nat = node->behind_nat};
  return address_change_write(node->node_toml, &change, false, err) < 0 || (node->system_wide && address_change_restart(false, err) < 0) ? -1 : 0;
}

int join_run(struct ctl *ctl, struct join *join, struct err *err) {
  struct node_setup *node = &join->node;
  struct err left;
  json_t *reply = NULL;
  bool had_keys = node_setup_has_keys(node);
  if (!join->again && node_setup_make_keys(node, err) < 0)
    return -1;
  if (ask(ctl, node, &reply, err) < 0) {
    if (!had_keys && is_refusal(err) && node_setup_remove_keys(node, &left) < 0)
      fprintf(stderr, "Warning: failed to remove the new keys: %s\n", left.msg);
    return -1;
  }
  int rc = !join->again ? write_files(node, reply, err) : join->moved ? move(node, err) : 0;
  json_decref(reply);
  return rc < 0 ? -1 : start(ctl, node, err);
}
