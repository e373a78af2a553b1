/* The masters that this node's daemons know: those of node.toml, and the cluster's own list, which the masters send and a file keeps.
 * Threads: none; one owner. */
#ifndef ORCA_COMMON_DAEMON_MASTERS_H
#define ORCA_COMMON_DAEMON_MASTERS_H

#include <stdint.h>

#include "common/bus/bus.h"
#include "common/err.h"
#include "common/spec/node_config.h"

#define MASTERS_ENDPOINT_MAX 320

struct masters {
  struct bus_address *list; /* their endpoints are in `endpoints`, their keys the configuration's, or `own_key` */
  char *own_key;
  size_t count;
  char (*endpoints)[MASTERS_ENDPOINT_MAX];
};

/* For this node's own daemons the keys in key_dir count, which may have been replaced since node.toml was written; what it says of other masters
 * may be out of date.
 *
 * The node gateway of this node; on a node without one, those of all masters. There may be none. */
int masters_gateways(const struct node_config *config, struct masters *ret, struct err *err);
/* The store of this node, which passes on what only another one can answer. On a node without one: those whose store_key is known. -1: none. */
int masters_stores(const struct node_config *config, struct masters *ret, struct err *err);
void masters_free(struct masters *m); /* frees the addresses, not the configuration */

/* "tcp://10.0.0.1:6881", "tcp://[fd00::1]:6881". */
int masters_endpoint(const char *address, uint16_t port, char out[MASTERS_ENDPOINT_MAX], struct err *err);

/* ---- the list that the masters send ---- */

#define MASTERS_MAX 16u

struct master_entry {
  char name[64], address[256];
  char key[BUS_KEY_LEN + 1];      /* of its node gateway */
  char next_key[BUS_KEY_LEN + 1]; /* that will replace it; "": none */
};
struct master_list {
  struct master_entry list[MASTERS_MAX];
  size_t count;
};

/* Appends a master. false: a field is not valid, the name is in the list already, or the list is full. */
bool master_list_add(struct master_list *m, const char *name, const char *address, const char *key);
/* The same, for a master that may have a next key. */
bool master_list_add_with_next(struct master_list *m, const char *name, const char *address, const char *key, const char *next_key);
bool master_entry_equal(const struct master_entry *a, const struct master_entry *b);
const struct master_entry *master_list_get(const struct master_list *m, const char *name); /* NULL: not in the list */
bool master_list_equal(const struct master_list *a, const struct master_list *b);
#define MASTERS_FILE "masters" /* in the daemon's folder of state_dir */
/* The file has one line for each master. -1 with ERR_NOT_FOUND: there is none yet. */
int master_list_read(const char *path, struct master_list *ret, struct err *err);
int master_list_write(const char *path, const struct master_list *m, struct err *err); /* replaces the file as a whole */
/* The same for root, whose file the daemon must be able to read. */
int master_list_give(const char *path, const struct master_list *m, struct err *err);

#endif
