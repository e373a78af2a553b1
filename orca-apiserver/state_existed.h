/* Tells the state of a new cluster from one that was emptied, with any backend of the store, by a mark in key_dir (NODE_STATE_MARK).
 *
 * On an emptied state the apiserver would found a second cluster, and its nodes would remove their containers. Threads: the loop's. Blocking I/O of
 * a small file. */
#ifndef ORCA_APISERVER_STATE_EXISTED_H
#define ORCA_APISERVER_STATE_EXISTED_H

#include "common/err.h"
#include "common/spec/node_config.h"

/* Call it when the state has no master's record. 0: this master may found the cluster. -1: the state is lost, or that can't be told. */
int state_may_be_new(const struct node_config *config, struct err *err);
/* Call it when the state has one. Durable when it returns. */
int state_mark_existed(const struct node_config *config, struct err *err);

#endif
