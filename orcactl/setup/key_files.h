/* Replaces the key pairs in a node's key_dir, in steps that can each be interrupted and repeated. common/bus/bus.h says which files count when.
 * Threads: none. */
#ifndef ORCA_ORCACTL_KEY_FILES_H
#define ORCA_ORCACTL_KEY_FILES_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "common/spec/node_config.h"

/* Returns a descriptor that keeps other processes from these steps until it is closed. */
int key_files_lock(const struct node_config *node, struct err *err);
bool key_files_are_switched(const struct node_config *node);

/* 1. Makes NAME.next.key and .pub, with the owners of the present ones. Those of an earlier attempt are deleted: they may have been stolen too. */
int key_files_make_next(const struct node_config *node, struct err *err);
int key_files_drop_next(const struct node_config *node, struct err *err); /* in place of the switch */
/* {"agent": KEY, …}: the public keys that are new, before or after the switch. The caller decrefs it. */
json_t *key_files_new_keys(const struct node_config *node, struct err *err);
/* 2. From now on the new keys count, and the daemons start again with them. */
int key_files_switch(const struct node_config *node, struct err *err);
/* 3. Deletes what is left of the old ones. */
int key_files_finish(const struct node_config *node, struct err *err);

#endif
