#include "orca-apiserver/gateway/gossip_groups.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"

#define BITS 16u
#define KEY_SIZE (BITS + 64)

/* The bits of the hash as digits, then the name: a group is the keys with one prefix. */
static void key_of(const char *node, char out[KEY_SIZE]) {
  uint8_t hash[32];
  crypto_sha256(node, strlen(node), hash);
  for (unsigned i = 0; i < BITS; i++)
    out[i] = hash[i] & 1 ? '1' : '0';
  snprintf(out + BITS, KEY_SIZE - BITS, "%s", node);
}

static unsigned prefix_length(const struct api_smap *nodes) {
  unsigned bits = 0;
  while (bits < BITS && nodes->count > (size_t)GOSSIP_GROUP << bits)
    bits++;
  return bits;
}

const struct api_smap_entry *gossip_groups_follow(struct api_smap *nodes, const Model__Node *old, const Model__Node *now, size_t *ret_count) {
  char key[KEY_SIZE];
  unsigned bits = prefix_length(nodes);
  key_of(now ? PB_STR(now->name) : old ? PB_STR(old->name) : "", key);
  Node__GossipMember *before = api_smap_take(nodes, key), member = NODE__GOSSIP_MEMBER__INIT;
  for (size_t i = 0; now && i < now->n_keys; i++)
    if (strcmp(PB_STR(now->keys[i]->role), "agent") == 0)
      member.key = now->keys[i]->key;
  if (now) {
    member.name = now->name;
    member.address = now->address;
    *api_smap_slot(nodes, key) = pb_clone(&member.base);
  }
  bool same = before && pb_equal(&before->base, &member.base);
  pb_free(before);
  key[bits == prefix_length(nodes) ? bits : 0] = 0;
  *ret_count = 0;
  return same ? NULL : api_smap_prefix(nodes, key, ret_count);
}

void gossip_group_of(const struct api_smap *nodes, const char *node, Node__GossipGroup *ret) {
  char key[KEY_SIZE];
  size_t count;
  key_of(node, key);
  key[prefix_length(nodes)] = 0;
  const struct api_smap_entry *group = api_smap_prefix(nodes, key, &count);
  node__gossip_group__init(ret);
  ret->members = xcalloc(count, sizeof(Node__GossipMember *));
  for (size_t i = 0; i < count; i++)
    if (strcmp(group[i].key + BITS, node) != 0)
      ret->members[ret->n_members++] = group[i].value;
}
