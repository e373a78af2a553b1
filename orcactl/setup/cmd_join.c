/* orcactl join: makes this machine a node of an existing cluster. Its daemons' private keys are made here and stay here. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "common/socket_address.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "orcactl/connect/ca_pin.h"
#include "orcactl/core/api.h"
#include "orcactl/setup/join_word.h"
#include "orcactl/setup/node_setup.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/systemd_units.h"

#define READY_AFTER 60 /* seconds; Docker may have to start */

/* The address of this machine that faces the master. */
static int own_address(const struct join_word *word, char ret[INET6_ADDRSTRLEN], struct err *err) {
  union socket_address at;
  if (!socket_address_set(&at, word->host, word->port))
    return err_set(err, ERR_INVALID, "%s is a name: say which address the other nodes reach this machine at, --address IP", word->host);
  int family = at.sa.sa_family, fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  socklen_t len = socket_address_len(&at);
  bool ok = fd >= 0 && connect(fd, &at.sa, len) == 0 && getsockname(fd, &at.sa, &len) == 0 &&
            inet_ntop(family, family == AF_INET ? (void *)&at.in.sin_addr : (void *)&at.in6.sin6_addr, ret, INET6_ADDRSTRLEN);
  if (fd >= 0)
    close(fd);
  return ok ? 0 : err_set(err, ERR_UNAVAILABLE, "there is no route to %s from this machine", word->host);
}

static int use_word(struct ctl *ctl, const struct join_word *word, struct err *err) {
  struct context *c = &ctl->context;
  bool tls = *word->ca_sha256 != 0;
  snprintf(c->name, sizeof c->name, "join");
  snprintf(c->url, sizeof c->url, strchr(word->host, ':') ? "http%s://[%s]:%u" : "http%s://%s:%u", tls ? "s" : "", word->host, word->port);
  snprintf(c->token, sizeof c->token, "%s", word->token);
  ctl->has_context = true;
  if (!tls)
    return 0;
  char *pem = NULL, hash[65];
  int rc = ca_pin_fetch(word->host, word->port, word->ca_sha256, &pem, hash, err);
  if (rc == 0 && strlen(pem) >= sizeof c->ca)
    rc = err_set(err, ERR_TOO_LARGE, "the CA's certificate is too large");
  if (rc == 0)
    memcpy(c->ca, pem, strlen(pem) + 1);
  free(pem);
  return rc;
}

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
    return err_set(err, ERR_INTERNAL, "the master's answer names no master or no cluster");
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
    return err_set(err, ERR_INVALID, "the master's answer has an invalid name, address or key");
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
  return err_set(err, ERR_TIMEOUT,
                 "node %s has joined, but is not ready after %d s: %.200s. Look at `systemctl status 'orca-*'` and `orcactl doctor`", name,
                 READY_AFTER, why);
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
                 "the masters can't reach the store of this machine: open TCP 6883 between them, and look at `systemctl status orca-store`");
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

int cmd_join(struct ctl *ctl) {
  struct join_word word;
  struct node_setup node;
  struct err err;
  char address[INET6_ADDRSTRLEN];
  struct node_setup_options options = {.name = ctl_value(ctl, "name"),
                                       .address = ctl_value(ctl, "address"),
                                       .root = ctl_value(ctl, "root"),
                                       .docker = ctl_value(ctl, "docker"),
                                       .free_ports = ctl_flag(ctl, "free-ports"),
                                       .worker = !ctl_flag(ctl, "master") && !ctl_flag(ctl, "witness")};
  json_t *reply = NULL;
  int rc = join_word_parse(ctl->argv[0], &word, &err);
  int again = rc == 0 ? node_setup_again(&options, word.host, &node, &err) : -1; /* keeps its files */
  if (again < 0)
    rc = -1;
  if (again == 0 && !options.address) {
    rc = own_address(&word, address, &err);
    options.address = address;
  }
  if (rc == 0 && !again)
    rc = node_setup_plan(&options, &node, &err);
  if (rc == 0 && !again && !node.worker)
    rc = node_setup_check_no_store(&node, &err);
  if (rc == 0)
    rc = use_word(ctl, &word, &err);
  if (rc == 0 && !again)
    rc = node_setup_make_keys(&node, &err);
  if (rc == 0)
    rc = ask(ctl, &node, &reply, &err);
  if (rc == 0 && !again)
    rc = write_files(&node, reply, &err);
  json_decref(reply);
  if (rc == 0)
    rc = start(ctl, &node, &err);
  crypto_wipe(&word, sizeof word);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  ctl_print_done(ctl, "node", json_string(node.name));
  return CTL_OK;
}
