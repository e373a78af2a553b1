/* Bridge networks: one per project (and one per named network in it), created before the first container that needs it, and removed by the agent that
 * created it once no container on the node needs it. Agents of one cluster that use the same Docker share them.
 *
 * With the private network of all nodes (common/overlay) a bridge network has a subnet of it, and another name. The one before it, whose subnet
 * Docker chose, stays while containers use it that were created on it. New ones join it as well, so that they and the older ones reach each other:
 *
 *   containers on the earlier network    new containers join      the earlier network
 *   some                                 both                     stays
 *   only such as joined both             the new one              is left by them and removed
 *
 * A container on several networks is on the bridge of that set of them (common/spec/spec_networks.h). Without the private network, whose rules
 * connect such bridges, it joins the bridge of each of its networks too.
 *
 * Docker sends what leaves a container through the network whose name sorts first: the names of new ones do ("--" before "-NAME" and "-."). */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec_networks.h"
#include "common/text_elide.h"
#include "orca-agent/core/core_internal.h"

/* ---- names and subnets ---- */

/* Returns the network's index in the private network; 0: it has none. */
static uint32_t network_index(const struct agent_overlay *overlay, const char *in_cluster) {
  for (size_t n = 0; overlay->message && n < overlay->message->n_networks; n++) {
    const Model__Network *network = overlay->message->networks[n];
    uint32_t index = PB_GET(network, index, 0);
    if (index < OVERLAY_NETWORKS && strcmp(PB_STR(network->name), in_cluster) == 0)
      return index;
  }
  return 0;
}

/* in_cluster: its name by spec_network_name() */
static void name_before_overlay(const struct agent_core *core, const char *in_cluster, char out[AGENT_NAME_MAX]) {
  snprintf(out, AGENT_NAME_MAX, "orca-%s-%.200s", core->cluster8, in_cluster);
}

const char *agent_network_in_cluster(const struct agent_core *core, const char *name) {
  char start[AGENT_NAME_MAX];
  name_before_overlay(core, "", start);
  return name + strnlen(name, strlen(start));
}

void agent_network_name(const struct agent_core *core, const Model__ServiceSpec *spec, char out[AGENT_NAME_MAX]) {
  char in_cluster[SPEC_NETWORK_MAX], address[16];
  spec_network_name(spec, core->cluster, in_cluster);
  out[0] = 0;
  if (!*in_cluster)
    return;
  uint32_t index = core->overlay.subnet.prefix ? network_index(&core->overlay, in_cluster) : 0;
  if (!index) {
    name_before_overlay(core, in_cluster, out);
    return;
  }
  overlay_print_address(overlay_network(core->overlay.subnet, core->overlay.node, index).address, address);
  snprintf(out, AGENT_NAME_MAX, "orca-%s--%s-%.200s", core->cluster8, address, in_cluster);
}

bool agent_network_further(const struct agent_core *core, const Model__ServiceSpec *spec, size_t n, char out[AGENT_NAME_MAX]) {
  struct spec_networks all;
  if (core->overlay.subnet.prefix || (!spec->n_networks && !spec->internal))
    return false;
  spec_networks(spec, core->cluster, &all);
  if (all.count < 2 || n >= all.count)
    return false;
  name_before_overlay(core, all.names[n], out);
  return true;
}

bool agent_network_awaits_subnet(const struct agent_core *core, const Model__ServiceSpec *spec) {
  char in_cluster[SPEC_NETWORK_MAX];
  spec_network_name(spec, core->cluster, in_cluster);
  return (core->overlay.subnet.prefix || core->overlay.pending) && *in_cluster && !network_index(&core->overlay, in_cluster);
}

/* Finds the address and the name in the cluster in the name of a network that has a subnet of the private one. */
static bool split_name(const struct agent_core *core, const char *name, uint32_t *ret_address, const char **ret_in_cluster) {
  char prefix[32], address[16];
  struct in_addr in;
  size_t skip = (size_t)snprintf(prefix, sizeof prefix, "orca-%s--", core->cluster8);
  if (strncmp(name, prefix, skip) != 0)
    return false;
  size_t len = strcspn(name + skip, "-");
  if (!name[skip + len] || len >= sizeof address)
    return false;
  memcpy(address, name + skip, len);
  address[len] = 0;
  if (inet_pton(AF_INET, address, &in) != 1)
    return false;
  *ret_address = ntohl(in.s_addr);
  *ret_in_cluster = name + skip + len + 1;
  return true;
}

bool agent_network_subnet(const struct agent_core *core, const char *name, struct overlay_range *ret) {
  uint32_t address, node, network;
  const char *in_cluster;
  if (!core->overlay.subnet.prefix || !split_name(core, name, &address, &in_cluster) ||
      !overlay_find(core->overlay.subnet, address, &node, &network) || node != core->overlay.node)
    return false;
  *ret = overlay_network(core->overlay.subnet, node, network);
  return true;
}

bool agent_network_is_unguarded(const struct agent_core *core, const char *name) {
  uint32_t address;
  const char *in_cluster;
  struct overlay_range range;
  return split_name(core, name, &address, &in_cluster) && !agent_network_subnet(core, name, &range);
}

bool agent_network_is_joined_too(const struct agent_core *core, const struct agent_container *c, const char *name) {
  uint32_t address;
  const char *in_cluster;
  char before[AGENT_NAME_MAX];
  if (!c->id[0] || !split_name(core, c->network, &address, &in_cluster))
    return false;
  name_before_overlay(core, in_cluster, before);
  return strcmp(before, name) == 0;
}

/* ---- addresses of containers ---- */

#define ADDRESSES_MAX ((UINT32_C(1) << (32 - OVERLAY_PREFIX_MIN)) / OVERLAY_NODES / OVERLAY_NETWORKS) /* of one network on one node */

bool agent_network_has_v6(const struct agent_core *core, const char *name) {
  for (size_t n = 0; n < core->network_count; n++)
    if (strcmp(core->networks[n]->name, name) == 0)
      return core->networks[n]->v6;
  return false;
}

static void mark_used(bool used[ADDRESSES_MAX], struct overlay_range range, uint32_t address) {
  if (address - range.address < ADDRESSES_MAX)
    used[address - range.address] = true;
}

/* Routes and names on all nodes lead to addresses, and only a master changes them: so an instance keeps its address when its container, Docker or
 * the machine restarts. Addresses are taken from the end of the subnet, since Docker gives other containers those from its beginning. */
void agent_network_fix_address(const struct agent_core *core, struct agent_instance *i, const char *name) {
  bool used[ADDRESSES_MAX] = {false};
  struct overlay_range range;
  struct in_addr in;
  uint32_t before = i->fixed_address;
  bool taken = i->fixed_address_taken;
  i->fixed_address = 0;
  i->fixed_address_taken = false;
  if (!agent_network_subnet(core, name, &range))
    return;
  for (size_t n = 0; n < core->count; n++) {
    mark_used(used, range, core->instances[n]->fixed_address);
    if (inet_pton(AF_INET, core->instances[n]->c.address, &in) == 1)
      mark_used(used, range, ntohl(in.s_addr));
  }
  /* The first two are the subnet's and the bridge's, the last one is for broadcasts. */
  uint32_t hosts = (UINT32_MAX >> range.prefix) - 2, at = before - range.address - 2;
  uint32_t first = at < hosts ? at + hosts - taken : 2 * hosts - 1;
  for (uint32_t n = 0; n < hosts && !i->fixed_address; n++)
    if (!used[2 + (first - n) % hosts])
      i->fixed_address = range.address + 2 + (first - n) % hosts;
}

/* ---- life ---- */

struct agent_network *agent_network_for(struct agent_step *s, const char *name, const char *project) {
  struct agent_core *core = s->core;
  for (size_t n = 0; n < core->network_count; n++)
    if (strcmp(core->networks[n]->name, name) == 0)
      return core->networks[n];
  struct agent_network *network = xcalloc(1, sizeof *network);
  agent_copy(network->name, sizeof network->name, name);
  agent_copy(network->project, sizeof network->project, project);
  ARRAY_PUSH(core->networks, core->network_count, core->network_size) = network;
  return network;
}

static bool needed(const struct agent_core *core, const struct agent_network *network) {
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    if (i->c.id[0] && strcmp(i->c.network, network->name) == 0)
      return true;
    const Model__ServiceSpec *spec = agent_instance_spec(i);
    char name[AGENT_NAME_MAX];
    for (size_t k = 0; spec && (i->c.id[0] || i->want == AGENT_WANT_RUN) && agent_network_further(core, spec, k, name); k++)
      if (strcmp(name, network->name) == 0)
        return true;
    if (!spec || i->want != AGENT_WANT_RUN)
      continue;
    agent_network_name(core, spec, name);
    if (strcmp(name, network->name) == 0)
      return true;
  }
  return false;
}

const struct agent_network *agent_network_before_overlay(const struct agent_core *core, const Model__ServiceSpec *spec) {
  char in_cluster[SPEC_NETWORK_MAX], name[AGENT_NAME_MAX], before[AGENT_NAME_MAX];
  spec_network_name(spec, core->cluster, in_cluster);
  if (!*in_cluster || spec_has_egress_rules(spec, true)) /* egress rules would not cover the second interface */
    return NULL;
  name_before_overlay(core, in_cluster, before);
  agent_network_name(core, spec, name);
  for (size_t n = 0; n < core->network_count && strcmp(name, before) != 0; n++) {
    const struct agent_network *network = core->networks[n];
    if (strcmp(network->name, before) == 0)
      return network->state == AGENT_NETWORK_READY && needed(core, network) ? network : NULL;
  }
  return NULL;
}

static void add_removal(struct agent_step *s, struct agent_network *network) {
  struct agent_action *act = agent_add_action(s, AGENT_ACT_NETWORK_REMOVE);
  if (!act)
    return;
  agent_copy(act->name, sizeof act->name, network->name);
  act->op = network->op_id = ++s->core->next_op;
  network->state = AGENT_NETWORK_REMOVING;
}

/* Docker can't give IPv6 to a network that exists: an empty one is removed, and created anew for its next container. */
static bool lacks_v6(const struct agent_core *core, const struct agent_network *network) {
  struct overlay_range range;
  if (!core->overlay.v6 || network->v6 || !network->ours || network->state != AGENT_NETWORK_READY ||
      !agent_network_subnet(core, network->name, &range))
    return false;
  for (size_t n = 0; n < core->count; n++)
    if (core->instances[n]->c.id[0] && strcmp(core->instances[n]->c.network, network->name) == 0)
      return false;
  return true;
}

void agent_network_reconcile(struct agent_step *s, struct agent_network *network) {
  bool due = network->state == AGENT_NETWORK_NEW || (network->state == AGENT_NETWORK_FAILED && s->now.mono_ns >= network->next_try);
  if (s->core->docker == AGENT_DOCKER_UP && lacks_v6(s->core, network))
    add_removal(s, network);
  if (s->core->docker != AGENT_DOCKER_UP || !due)
    return;
  network->state = AGENT_NETWORK_NEW; /* a network that is not needed any more needs no retry */
  if (!needed(s->core, network))
    return;
  struct agent_action *act = agent_add_action(s, AGENT_ACT_NETWORK_CREATE);
  if (!act)
    return;
  agent_copy(act->name, sizeof act->name, network->name);
  agent_copy(act->project, sizeof act->project, network->project);
  act->op = network->op_id = ++s->core->next_op;
  network->state = AGENT_NETWORK_CREATING;
}

const struct agent_network *agent_networks_prepare(struct agent_step *s, const struct agent_instance *i, const char *name) {
  const struct agent_network *worst = NULL;
  char further[AGENT_NAME_MAX];
  for (size_t n = 0; name; n++) {
    struct agent_network *network = agent_network_for(s, name, i->project);
    agent_network_reconcile(s, network);
    if (!worst || worst->state == AGENT_NETWORK_READY || network->state == AGENT_NETWORK_FAILED)
      worst = network;
    name = agent_network_further(s->core, agent_instance_spec(i), n, further) ? further : NULL;
  }
  return worst;
}

void agent_networks_listed(struct agent_step *s, const struct agent_event *ev) {
  struct agent_core *core = s->core;
  for (size_t n = 0; n < ev->network_count; n++) {
    const struct agent_found_network *found = &ev->networks[n];
    struct agent_network *network = agent_network_for(s, found->name, found->project);
    if (network->op_id)
      continue;
    network->ours = found->ours;
    network->v6 = found->v6;
    network->state = AGENT_NETWORK_READY;
  }
  for (size_t n = 0; n < core->network_count; n++) {
    struct agent_network *network = core->networks[n];
    bool there = false;
    for (size_t m = 0; m < ev->network_count && !there; m++)
      there = strcmp(network->name, ev->networks[m].name) == 0;
    if (!there && network->state == AGENT_NETWORK_READY)
      network->state = AGENT_NETWORK_NEW;
  }
}

void agent_network_event(struct agent_step *s, const struct agent_event *ev) {
  struct agent_core *core = s->core;
  struct agent_network *network = NULL;
  for (size_t n = 0; n < core->network_count && !network; n++)
    if (ev->op && core->networks[n]->op_id == ev->op)
      network = core->networks[n];
  if (!network)
    return;
  bool removing = network->state == AGENT_NETWORK_REMOVING;
  network->op_id = 0;
  if (removing) {
    /* ERR_DENIED: the network is still in use and exists. After any other result it is created again when needed. */
    network->state = ev->code == ERR_DENIED ? AGENT_NETWORK_READY : AGENT_NETWORK_NEW;
  } else if (ev->code == ERR_NONE) {
    network->state = AGENT_NETWORK_READY;
    network->ours = ev->ours;
    network->v6 = core->overlay.v6;
    network->failure.failures = 0;
  } else {
    network->state = AGENT_NETWORK_FAILED;
    text_format_elided(network->error, sizeof network->error, "%s", ev->text);
    network->next_try = s->now.mono_ns + agent_backoff_failure(&network->failure, AGENT_BACKOFF_FIRST);
  }
}

void agent_networks_remove_unused(struct agent_step *s) {
  struct agent_core *core = s->core;
  if (!core->have_desired)
    return;
  size_t kept = 0;
  for (size_t n = 0; n < core->network_count; n++) {
    struct agent_network *network = core->networks[n];
    bool idle = !network->op_id && !needed(core, network);
    if (idle && network->state != AGENT_NETWORK_READY) {
      free(network);
      continue;
    }
    core->networks[kept++] = network;
    if (idle && network->ours)
      add_removal(s, network);
  }
  core->network_count = kept;
}
