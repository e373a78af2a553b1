/* Tells a new store from one whose folder was emptied, by a mark in key_dir (NODE_STORE_MARK).
 *
 * An emptied founder would start a second cluster. Any other member would return under its id without the entries that it acknowledged and the vote
 * that it gave, on which the safety of Raft rests. Threads: none. */
#ifndef ORCA_STORE_MEMBER_EXISTED_H
#define ORCA_STORE_MEMBER_EXISTED_H

#include "common/err.h"
#include "common/spec/node_config.h"

/* Call it before the store in `dir` is opened. 0: it has a log, or is new. -1: it has lost its log, or that can't be told. */
int existed_check(const struct node_config *config, const char *dir, struct err *err);
/* Call it once the store has a log, before it answers anybody. Durable when it returns. */
int existed_mark(const struct node_config *config, struct err *err);
/* For a store whose state has moved to etcd: when it moves back, the members begin with empty folders. */
int existed_forget(const struct node_config *config, struct err *err);

#endif
