#include "common/spec/spec_networks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"

#define HASH_BYTES 16u /* in the name of a set: no project can find names that lead it into the subnet of another */

/* ---- as written ---- */

const char *spec_written_network(const Model__ServiceSpec *spec, size_t n) {
  if (spec->n_networks)
    return n < spec->n_networks && n < SPEC_NETWORKS_MAX ? spec->networks[n] : NULL;
  return n ? NULL : *PB_STR(spec->network) ? spec->network : "default";
}

const Model__NetworkDecl *spec_declared_network(const Model__ClusterSpec *cluster, const char *name) {
  for (size_t i = 0; cluster && i < cluster->n_networks; i++)
    if (strcmp(PB_STR(cluster->networks[i]->name), name) == 0)
      return cluster->networks[i];
  return NULL;
}

bool spec_shares_network(const Model__ClusterSpec *cluster, const char *name, const char *project) {
  const Model__NetworkDecl *network = spec_declared_network(cluster, name);
  for (size_t i = 0; network && i < network->n_projects; i++)
    if (strcmp(network->projects[i], project) == 0)
      return true;
  return false;
}

const Model__Egress *spec_egress(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster) {
  static const Model__Egress nothing = MODEL__EGRESS__INIT;
  const char *name;
  for (size_t n = 0; (name = spec_written_network(spec, n)); n++)
    if (!spec_shares_network(cluster, name, PB_STR(spec->project)) || !PB_GET(spec_declared_network(cluster, name), internal, false))
      return spec->egress;
  return &nothing;
}

bool spec_has_egress_rules(const Model__ServiceSpec *spec, bool may_be_compose) {
  return spec->egress && (!may_be_compose || spec->egress->n_allow || spec->egress->n_deny);
}

/* ---- in the cluster ---- */

static void add_sorted(struct spec_networks *all, const char *name) {
  size_t at = 0;
  while (at < all->count && strcmp(all->names[at], name) < 0)
    at++;
  if (at < all->count && strcmp(all->names[at], name) == 0)
    return;
  memmove(all->names + at + 1, all->names + at, (all->count++ - at) * sizeof *all->names);
  snprintf(all->names[at], sizeof *all->names, "%s", name);
}

void spec_networks(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct spec_networks *ret) {
  const char *project = PB_STR(spec->project), *written;
  char name[SPEC_NETWORK_MAX];
  ret->count = 0;
  if (strcmp(PB_STR(spec->network), "host") == 0)
    return;
  for (size_t n = 0; (written = spec_written_network(spec, n)); n++) {
    if (spec_shares_network(cluster, written, project))
      snprintf(name, sizeof name, ".%s", written);
    else if (strcmp(written, "default") == 0 || strcmp(written, project) == 0)
      snprintf(name, sizeof name, "%s", project);
    else
      snprintf(name, sizeof name, "%s.%s", project, written);
    add_sorted(ret, name);
  }
  if (PB_GET(spec, internal, false))
    add_sorted(ret, SPEC_NETWORK_INTERNAL);
}

bool spec_networks_meet(const struct spec_networks *a, const struct spec_networks *b) {
  for (size_t i = 0; i < a->count; i++)
    for (size_t k = 0; k < b->count; k++)
      if (strcmp(a->names[i], b->names[k]) == 0)
        return true;
  return false;
}

/* That of a set sorts before all others, since Docker sends what leaves a container through the network whose name comes first. */
static void name_of(const struct spec_networks *all, char out[SPEC_NETWORK_MAX]) {
  char joined[sizeof all->names];
  uint8_t hash[32];
  size_t len = 0;
  if (all->count < 2) {
    snprintf(out, SPEC_NETWORK_MAX, "%s", all->count ? all->names[0] : "");
    return;
  }
  for (size_t n = 0; n < all->count; n++)
    len += (size_t)snprintf(joined + len, sizeof joined - len, "%s", all->names[n]) + 1;
  crypto_sha256(joined, len, hash);
  len = (size_t)snprintf(out, SPEC_NETWORK_MAX, "-%.63s-", all->names[all->count - 1]);
  for (size_t n = 0; n < HASH_BYTES; n++)
    len += (size_t)snprintf(out + len, SPEC_NETWORK_MAX - len, "%02x", hash[n]);
}

void spec_network_name(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, char out[SPEC_NETWORK_MAX]) {
  struct spec_networks all;
  spec_networks(spec, cluster, &all);
  name_of(&all, out);
}

Model__Network *spec_network_record(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster) {
  Model__Network *record = pb_new(&model__network__descriptor);
  struct spec_networks all;
  spec_networks(spec, cluster, &all);
  record->name = xmalloc(SPEC_NETWORK_MAX);
  name_of(&all, record->name);
  if (all.count < 2)
    return record;
  record->members = xcalloc(all.count, sizeof *record->members);
  for (; record->n_members < all.count; record->n_members++)
    record->members[record->n_members] = xstrdup(all.names[record->n_members]);
  return record;
}

/* ---- records ---- */

const char *network_member(const Model__Network *network, size_t n) {
  if (network->n_members)
    return n < network->n_members ? network->members[n] : NULL;
  return n ? NULL : PB_STR(network->name);
}

enum network_bond network_bond_of(const char *name) {
  return strcmp(name, SPEC_NETWORK_INTERNAL) == 0 ? NETWORKS_INTERNAL : *name == '.' ? NETWORKS_SHARED : NETWORKS_OF_PROJECT;
}

enum network_bond network_bond(const Model__Network *a, const Model__Network *b) {
  enum network_bond closest = NETWORKS_APART;
  const char *one, *other;
  for (size_t i = 0; (one = network_member(a, i)); i++)
    for (size_t k = 0; (other = network_member(b, k)); k++)
      if (strcmp(one, other) == 0 && network_bond_of(one) > closest)
        closest = network_bond_of(one);
  return closest;
}
