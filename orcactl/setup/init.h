/* Creates a master: keys, cluster CA, master.key, first token, node.toml and orcactl's context.
 *
 * node.toml is written last and atomically. An interrupted init can be repeated and keeps existing keys; a finished one can't. Threads: none. */
#ifndef ORCA_ORCACTL_INIT_H
#define ORCA_ORCACTL_INIT_H

#include <limits.h>
#include <stdbool.h>

#include "common/err.h"
#include "orcactl/setup/node_setup.h"

struct init_options {
  struct node_setup_options node;
  const char *context;    /* NULL: "default" */
  const char *cluster_id; /* ID of an earlier cluster whose volumes still exist; NULL: a new one */
  bool founds;            /* the state begins empty; else the caller restores one */
  bool use;               /* make it the current context */
};
struct init_result {
  char node_toml[PATH_MAX];
  char ca_hash[65]; /* SHA-256 of the cluster's CA, for `orcactl login` */
  char context[64];
};
/* ERR_CONFLICT: this node is already a master, or the context belongs to another cluster. */
int init_run(const struct init_options *options, struct init_result *ret, struct err *err);

#endif
