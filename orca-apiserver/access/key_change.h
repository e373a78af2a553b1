/* Rules for replacing the keys of a node's daemons, without I/O.
 *
 *   announced   the node's record has the new keys beside the old ones, with the roles "next-agent", …; both are accepted, and nodes and stores
 *               learn those of a master's apiserver and store
 *   switched    on the node: its daemons start again with the new keys
 *   replaced    the records have only the new keys
 *
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_KEY_CHANGE_H
#define ORCA_APISERVER_KEY_CHANGE_H

#include <stdbool.h>

#include "orca-apiserver/state/cache.h"

#define KEY_CHANGE_NEXT "next-"

/* A worker has the first three. The current keys of the last two are in the master's record, not in the node's. */
enum key_change_daemon { KEY_OF_AGENT, KEY_OF_PROXY, KEY_OF_KEEPER, KEY_OF_SCHEDULER, KEY_OF_APISERVER, KEY_OF_STORE, KEY_OF_COUNT };
extern const char *const key_change_daemons[KEY_OF_COUNT];

struct key_change {
  char keys[KEY_OF_COUNT][41]; /* "": the node has no such daemon */
};

/* For "next-agent": "agent". NULL: the role is not that of an announced key. */
const char *key_change_next_role(const char *role);
/* The announced key of this daemon, borrowed. NULL: there is none, or node is NULL. */
char *key_change_next(const Model__Node *node, enum key_change_daemon daemon);

/* Refuses keys that another machine has, or that two daemons would share; to be announced, also those that the node uses now. */
int key_change_check(const struct api_cache *cache, const Model__Node *node, const struct key_change *change, bool announce, struct err *err);
/* These return a changed copy, which the caller frees. */
Model__Node *key_change_announced(const Model__Node *node, const struct key_change *change);
Model__Node *key_change_replaced(const Model__Node *node, const struct key_change *change);

#endif
