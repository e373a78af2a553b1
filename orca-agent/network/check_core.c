#include "orca-agent/network/check_core.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"

#define TEXT_SIZE 300
#define SURE 3 /* rounds after which small packets are known to pass, or not to */

struct round {
  struct check_core *core;
  const struct check_facts *facts;
  const struct check_actions *actions;
};

uint32_t check_address(struct overlay_range subnet, uint32_t node) {
  return overlay_node_address(subnet, node) + 1;
}

static void report(const struct round *r, Model__NodeFaultKind kind, const char *peer, const char *text, const char *remedy) {
  r->actions->report(r->actions->arg, kind, peer, text, remedy);
}

/* ---- one check ---- */

static void count(struct check *check, bool passed) {
  check->misses = passed ? 0 : check->misses + (check->misses < CHECK_MISSES);
  check->passes = passed ? check->passes + (check->passes < SURE) : 0;
  if (check->misses == CHECK_MISSES)
    check->failed = true;
  if (check->passes >= CHECK_PASSES)
    check->failed = false;
}

/* An answer counts however late it is. */
static void count_answer(struct check *check) {
  if (check->asked)
    count(check, check->heard);
  check->asked = check->heard = false;
}

static bool is_due(const struct round *r, const struct check *check) {
  return r->core->round % CHECK_EVERY == 0 || check->passes < CHECK_PASSES;
}

/* ---- names ---- */

static void check_names(const struct round *r) {
  const struct check_facts *facts = r->facts;
  struct check *check = &r->core->names;
  char own[16], slice[20], text[TEXT_SIZE], remedy[TEXT_SIZE];
  uint8_t packet[CHECK_PACKET_MAX];
  if (!facts->subnet.prefix || !facts->can_send) {
    *check = (struct check){.misses = -CHECK_GRACE};
    report(r, MODEL__NODE_FAULT_KIND__FAULT_NAMES, "", NULL, NULL);
    return;
  }
  uint32_t proxy = overlay_node_address(facts->subnet, facts->node);
  count_answer(check);
  check->asked = is_due(r, check);
  if (check->asked)
    r->actions->send(r->actions->arg, packet, check_packet_query(check_address(facts->subnet, facts->node), proxy, (uint16_t)r->core->round, packet));
  overlay_print_address(proxy, own);
  overlay_print(overlay_node_slice(facts->subnet, facts->node), slice);
  snprintf(text, sizeof text, "containers cannot resolve names: the proxy is not responding to DNS queries at %s", own);
  snprintf(remedy, sizeof remedy,
           "run `systemctl status orca-proxy` on the node; if the proxy is healthy, allow UDP and TCP port 53 from %s in the firewall", slice);
  report(r, MODEL__NODE_FAULT_KIND__FAULT_NAMES, "", check->failed ? text : NULL, remedy);
}

/* ---- paths ---- */

static uint32_t add_settings(uint32_t hash, const Node__OverlayNode *node, bool encrypted) {
  const char *address = PB_STR(node->address), *key = encrypted ? PB_STR(node->wireguard_key) : "";
  return crypto_crc32c(crypto_crc32c(hash, address, strlen(address)), key, strlen(key));
}

/* Puts the nodes at their indexes; none if paths can't be checked. Of two with one index the first counts, as for routes. */
static void list_nodes(const struct check_facts *facts, const Node__OverlayNode *ret[OVERLAY_NODES]) {
  for (size_t n = 0; facts->overlay && facts->subnet.prefix && facts->can_send && facts->docker_runs && n < facts->overlay->n_nodes; n++) {
    uint32_t index = PB_GET(facts->overlay->nodes[n], index, 0);
    if (index && index < OVERLAY_NODES && !ret[index])
      ret[index] = facts->overlay->nodes[n];
  }
}

/* peer NULL: nobody is to be checked. A fault outlasts a change of the settings, until the path works. */
static void follow_peer(const struct round *r, struct check_path *path, const Node__OverlayNode *self, const Node__OverlayNode *peer) {
  if (strncmp(path->node, peer ? PB_STR(peer->name) : "", sizeof path->node - 1) != 0) {
    if (*path->node)
      report(r, MODEL__NODE_FAULT_KIND__FAULT_PATH, path->node, NULL, NULL);
    *path = (struct check_path){0};
  }
  if (!peer)
    return;
  uint32_t settings = add_settings(add_settings(r->facts->subnet.address, self, r->facts->encrypted), peer, r->facts->encrypted);
  if (!*path->node || settings != path->settings)
    path->full = (struct check){.misses = -CHECK_GRACE, .failed = path->full.failed};
  snprintf(path->node, sizeof path->node, "%s", PB_STR(peer->name));
  path->settings = settings;
}

static size_t full_size(const struct check_facts *facts, const Node__OverlayNode *peer) {
  size_t size = peer->mtu < facts->mtu ? peer->mtu : facts->mtu; /* as TCP agrees on it */
  return size > CHECK_PACKET_MAX ? CHECK_PACKET_MAX : size > CHECK_PACKET_SMALL ? size : CHECK_PACKET_SMALL + 1;
}

static void send_echo(const struct round *r, uint32_t to, size_t size) {
  uint8_t packet[CHECK_PACKET_MAX];
  uint32_t from = check_address(r->facts->subnet, r->facts->node);
  r->actions->send(r->actions->arg, packet, check_packet_echo(from, to, (uint16_t)r->core->round, size, packet));
}

static void check_path(const struct round *r, struct check_path *path, const Node__OverlayNode *peer) {
  uint32_t kernel = overlay_node_address(r->facts->subnet, peer->index), agent = check_address(r->facts->subnet, peer->index);
  count_answer(&path->full);
  count_answer(&path->small);
  if (path->small.passes >= SURE || path->small.misses >= SURE)
    path->only_small = path->small.passes >= SURE;
  path->full.asked = is_due(r, &path->full);
  path->small.asked = path->full.passes < CHECK_PASSES;
  if (path->full.asked)
    send_echo(r, kernel, full_size(r->facts, peer));
  if (!path->small.asked) {
    path->small = (struct check){0};
    return;
  }
  send_echo(r, agent, full_size(r->facts, peer));
  send_echo(r, kernel, CHECK_PACKET_SMALL);
  send_echo(r, agent, CHECK_PACKET_SMALL);
}

static void report_path(const struct round *r, const struct check_path *path, const Node__OverlayNode *self, const Node__OverlayNode *peer) {
  const struct check_facts *facts = r->facts;
  char text[TEXT_SIZE], remedy[TEXT_SIZE];
  if (facts->forwarding_is_off) {
    snprintf(text, sizeof text, "containers cannot reach node %s: IP forwarding is off", path->node);
    snprintf(remedy, sizeof remedy, "on %.63s, run `sysctl -w net.ipv4.ip_forward=1`, and remove any setting in /etc/sysctl.d that disables it",
             PB_STR(self->name));
  } else if (path->only_small) {
    snprintf(text, sizeof text, "large packets between containers and node %s are dropped (tested with %zu bytes)", path->node,
             full_size(facts, peer));
    snprintf(remedy, sizeof remedy,
             "lower the MTU on %.63s and %s to match the network between them (`ip link set DEVICE mtu 1400`), then restart their services",
             PB_STR(self->name), path->node);
  } else {
    snprintf(text, sizeof text, "containers have no connectivity to node %s", path->node);
    snprintf(remedy, sizeof remedy, "open UDP port %u between %.40s and %.40s, in both directions, in the host and provider firewalls",
             facts->encrypted ? OVERLAY_WIREGUARD_PORT : OVERLAY_UDP_PORT, PB_STR(self->address), PB_STR(peer->address));
  }
  report(r, MODEL__NODE_FAULT_KIND__FAULT_PATH, path->node, text, remedy);
}

/* ---- the node itself ---- */

/* VXLAN packets are sent to the node's address: if they arrive, a router translates it. Returns whether the address is lost. */
static bool check_own_address(const struct round *r) {
  char address[16], text[TEXT_SIZE];
  bool lost = r->facts->missing_address;
  for (size_t n = 0; n < OVERLAY_NODES && !r->facts->encrypted; n++)
    lost &= !r->core->paths[n].full.passes;
  count(&r->core->address, !lost);
  overlay_print_address(r->facts->missing_address, address);
  snprintf(text, sizeof text, "the server no longer has the node's address %s", address);
  if (lost || !r->core->address.failed)
    report(r, MODEL__NODE_FAULT_KIND__FAULT_ADDRESS, "", r->core->address.failed ? text : NULL,
           "restore that IP address, or run `orcactl node address NEW` on the server");
  return lost;
}

static void check_overlay(const struct round *r) {
  const struct err *error = &r->facts->error;
  struct check *check = &r->core->overlay;
  char text[TEXT_SIZE];
  bool is_part = r->facts->subnet.prefix;
  const char *colon = error->code == ERR_CONFLICT ? strstr(error->msg, ": ") : NULL;
  count(check, error->code == ERR_NONE);
  check->failed |= colon && !is_part; /* no reason to wait, and instances would be placed on a node that has just joined */
  snprintf(text, sizeof text, "%s: %.*s",
           !is_part ? "not connected to the private network"
           : colon  ? "will not rejoin the private network after a reboot"
                    : "failed to repair the private network",
           colon && colon - error->msg < 200 ? (int)(colon - error->msg) : 200, error->msg);
  if (error->code != ERR_NONE || !check->failed)
    report(r, MODEL__NODE_FAULT_KIND__FAULT_OVERLAY, "", check->failed ? text : NULL,
           colon ? colon + 2 : "fix the cause on the node (the agent retries every second); see `journalctl -u orca-agent` for the full error");
}

/* ---- events ---- */

void check_round(struct check_core *core, const struct check_facts *facts, const struct check_actions *actions) {
  const struct round r = {core, facts, actions};
  const Node__OverlayNode *nodes[OVERLAY_NODES] = {0};
  if (!core->round++)
    core->names.misses = -CHECK_GRACE;
  check_overlay(&r);
  check_names(&r);
  list_nodes(facts, nodes);
  const Node__OverlayNode *self = nodes[facts->node];
  for (uint32_t n = 1; n < OVERLAY_NODES; n++) {
    bool is_checked = self && n != facts->node && nodes[n] && PB_GET(nodes[n], mtu, 0);
    follow_peer(&r, &core->paths[n], self, is_checked ? nodes[n] : NULL);
    if (is_checked)
      check_path(&r, &core->paths[n], nodes[n]);
  }
  bool lacks_address = check_own_address(&r);
  for (uint32_t n = 1; n < OVERLAY_NODES; n++) {
    struct check_path *path = &core->paths[n];
    if (!self || !nodes[n] || !*path->node)
      continue;
    if (lacks_address) /* that is the cause, and advice about ports would be wrong */
      path->full.misses = path->full.failed = 0;
    if (!path->full.failed)
      report(&r, MODEL__NODE_FAULT_KIND__FAULT_PATH, path->node, NULL, NULL);
    else if (path->full.misses == CHECK_MISSES)
      report_path(&r, path, self, nodes[n]);
  }
}

void check_each_passed(const struct check_core *core, void (*passed)(void *arg, Model__NodeFaultKind kind, const char *peer), void *arg) {
  if (core->names.passes >= CHECK_PASSES)
    passed(arg, MODEL__NODE_FAULT_KIND__FAULT_NAMES, "");
  if (core->overlay.passes >= CHECK_PASSES)
    passed(arg, MODEL__NODE_FAULT_KIND__FAULT_OVERLAY, "");
  if (core->address.passes >= CHECK_PASSES)
    passed(arg, MODEL__NODE_FAULT_KIND__FAULT_ADDRESS, "");

  for (size_t n = 1; n < OVERLAY_NODES; n++)
    if (core->paths[n].full.passes >= CHECK_PASSES)
      passed(arg, MODEL__NODE_FAULT_KIND__FAULT_PATH, core->paths[n].node);
}

void check_receive(struct check_core *core, const struct check_facts *facts, uint8_t *packet, size_t len, const struct check_actions *actions) {
  uint32_t from = 0, node, network;
  enum check_packet kind = check_packet_read(packet, len, &from);
  if (!facts->subnet.prefix || !overlay_find(facts->subnet, from, &node, &network) || network)
    return;
  switch (kind) {
  case CHECK_PACKET_OTHER:
    break;
  case CHECK_PACKET_REQUEST:
    check_packet_reply(packet, len);
    actions->send(actions->arg, packet, len);
    break;
  case CHECK_PACKET_SMALL_ECHO:
    core->paths[node].small.heard = true;
    break;
  case CHECK_PACKET_FULL_ECHO:
    core->paths[node].full.heard = true;
    break;
  case CHECK_PACKET_DNS_ANSWER:
    core->names.heard |= node == facts->node;
    break;
  }
}
