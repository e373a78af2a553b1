/* Test fixture: masters m1 and m2, the witness w1, and the member lists of their store. */
#ifndef ORCA_TESTS_UNIT_APISERVER_QUORUM_VOTERS_H
#define ORCA_TESTS_UNIT_APISERVER_QUORUM_VOTERS_H

#include "tests/unit/apiserver/world.h"

static inline void put_master_state(struct world *w, const char *name, Model__NodeState state) {
  char key[KEY_MAX];
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = TEXT(name);
  status.packages = TEXT("1.0.0-1");
  PB_SET(&status, state, state);
  key_named(key, KEY_NODE_STATUS, name);
  put(w, key, &status.base);
}

static inline void put_ready_master(struct world *w, const char *name) {
  char key[KEY_MAX];
  Model__Master master = MODEL__MASTER__INIT;
  master.name = TEXT(name);
  key_named(key, KEY_MASTERS, name);
  put(w, key, &master.base);

  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT(name);
  node.role = TEXT("master");
  key_named(key, KEY_NODES, name);
  put(w, key, &node.base);
  put_master_state(w, name, MODEL__NODE_STATE__NODE_READY);
}

static inline void put_voters(struct world *w) {
  put_ready_master(w, "m1");
  put_ready_master(w, "m2");

  Model__Witness witness = MODEL__WITNESS__INIT;
  witness.name = TEXT("w1");
  put(w, KEY_WITNESSES "w1", &witness.base);
}

/* states: a letter for each of m1, m2, w1, m3 and m4. V: voter, L: learner. Lowercase: disconnected. */
static inline void observe(struct world *w, const char *states, int64_t now_ms) {
  static const char *const names[] = {"m1", "m2", "w1", "m3", "m4"};
  Store__Member members[5], *list[5];
  Store__Members all = STORE__MEMBERS__INIT;
  all.members = list;
  all.n_members = strlen(states);

  for (size_t i = 0; i < all.n_members; i++) {
    store__member__init(list[i] = &members[i]);
    members[i].name = TEXT(names[i]);
    PB_SET(&members[i], voter, states[i] == 'V' || states[i] == 'v');
    PB_SET(&members[i], connected, states[i] == 'V' || states[i] == 'L');
  }

  voters_observe(&w->api.cache, &all, now_ms);
}

static inline void observe_past_grace(struct world *w, const char *states) {
  observe(w, states, 0);
  observe(w, states, VOTER_GRACE_MS);
}

#endif
