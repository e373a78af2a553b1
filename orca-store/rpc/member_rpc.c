#include "orca-store/rpc/member_rpc.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-store/member/member_id.h"
#include "orca-store/member/membership.h"

int member_rpc_find(const struct store *store, const char *name, uint64_t *ret, struct err *err) {
  const struct raft_member *m = membership_by_name(store_members(store, NULL), name);
  *ret = m ? m->id : 0;
  return m || !*name ? 0 : err_set(err, ERR_NOT_FOUND, "node %.64s is not a store member", name);
}

static bool is_there(const struct store *store, const struct peers *peers, uint64_t id) {
  return id == store_id(store) || (peers && peers_is_connected(peers, id));
}

/* Whether those that answer now are a majority once `without` has left. */
static int check_majority(const struct store *store, const struct peers *peers, uint64_t without, struct err *err) {
  const struct raft_members *members = store_members(store, NULL);
  size_t voters = 0, there = 0;
  for (size_t i = 0; i < members->n; i++) {
    if (!members->m[i].voter || members->m[i].id == without)
      continue;
    voters++;
    there += is_there(store, peers, members->m[i].id);
  }
  if (there >= voters / 2 + 1)
    return 0;
  return err_set(err, ERR_CONFLICT, "the store would lose quorum: of the %zu remaining voting members, only %zu can be reached", voters, there);
}

static int add(const Store__MemberAdd *a, struct raft_change *ret, struct raft_member *m, struct err *err) {
  if (strlen(PB_STR(a->key)) != BUS_KEY_LEN || !*PB_STR(a->name) || strlen(a->name) >= sizeof m->name || !*PB_STR(a->address) ||
      strlen(a->address) >= sizeof m->address || (a->next_key && strlen(a->next_key) != BUS_KEY_LEN))
    return err_set(err, ERR_INVALID, "a member requires a name, an address and a public key of %d characters", BUS_KEY_LEN);
  snprintf(m->name, sizeof m->name, "%s", a->name);
  snprintf(m->address, sizeof m->address, "%s", a->address);
  snprintf(m->key, sizeof m->key, "%s", a->key);
  snprintf(m->next_key, sizeof m->next_key, "%s", PB_STR(a->next_key));
  *ret = (struct raft_change){.type = RAFT_ADD_LEARNER, .id = member_id_of_key(a->key), .member = m};
  return 0;
}

int member_rpc_change(const struct store *store, const struct peers *peers, const Store__Call *q, struct raft_change *ret, struct raft_member *member,
                      struct err *err) {
  *member = (struct raft_member){0};
  *ret = (struct raft_change){.type = RAFT_PROMOTE};
  if (q->body_case == STORE__CALL__BODY_MEMBER_ADD) {
    const struct raft_member *same = membership_by_name(store_members(store, NULL), PB_STR(q->member_add->name));
    if (same && same->key[0] && !raft_member_has_key(same, PB_STR(q->member_add->key)))
      return err_set(err, ERR_CONFLICT, "node %s is already a store member: remove it first", same->name);
    int rc = add(q->member_add, ret, member, err);
    if (rc == 0 && same)
      ret->id = same->id;                                                               /* the founder's does not follow from its key */
    if (rc == 0 && same && !member->next_key[0] && strcmp(same->key, member->key) == 0) /* the caller may not have heard of it yet */
      memcpy(member->next_key, same->next_key, sizeof member->next_key);
    return rc;
  }
  const char *name = PB_STR(q->body_case == STORE__CALL__BODY_MEMBER_REMOVE ? q->member_remove->name : q->member_promote->name);
  if (!*name)
    return err_set(err, ERR_INVALID, "specify the member's node name");
  if (member_rpc_find(store, name, &ret->id, err) < 0)
    return -1;
  if (q->body_case == STORE__CALL__BODY_MEMBER_PROMOTE)
    return 0;
  ret->type = RAFT_REMOVE;
  return PB_GET(q->member_remove, force, false) ? 0 : check_majority(store, peers, ret->id, err);
}

void member_rpc_list(const struct store *store, const struct peers *peers, struct bus_call *call) {
  struct raft_members members = *store_members(store, NULL);
  Store__Reply reply = STORE__REPLY__INIT;
  Store__Members all = STORE__MEMBERS__INIT;
  Store__Member m[RAFT_MEMBERS_MAX], *list[RAFT_MEMBERS_MAX];
  for (size_t i = 0; i < members.n; i++) {
    struct raft_member *from = &members.m[i];
    store__member__init(list[i] = &m[i]);
    m[i].name = from->name;
    m[i].address = from->address;
    m[i].key = from->key;
    m[i].next_key = from->next_key;
    PB_SET(&m[i], has_members, store_has_members(store, from->id));
    PB_SET(&m[i], id, from->id);
    PB_SET(&m[i], voter, from->voter);
    PB_SET(&m[i], leader, from->id == store_leader(store));
    PB_SET(&m[i], connected, is_there(store, peers, from->id));
  }
  all.n_members = members.n;
  all.members = list;
  reply.body_case = STORE__REPLY__BODY_MEMBERS;
  reply.members = &all;
  bus_reply(call, &reply.base);
}
