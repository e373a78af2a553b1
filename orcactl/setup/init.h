/* Creates a master: keys, cluster CA, master.key, first token, node.toml and orcactl's context.
 *
 * node.toml is written last and atomically. An interrupted init can be repeated and keeps existing keys; a finished one can't. Threads: none. */
#ifndef ORCA_ORCACTL_INIT_H
#define ORCA_ORCACTL_INIT_H

#include <limits.h>
#include <stdbool.h>

#include "common/err.h"
#include "orcactl/setup/node_setup.h"

/* `orcactl setup --local` saves its settings under the first name before it creates the node, and renames the file once the cluster has them. */
#define LOCAL_SETUP_PENDING "/etc/orca/setup.pending"
#define LOCAL_SETUP_DONE "/etc/orca/setup.done"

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
/* Describes the master that `orcactl setup --local` has created, if the options ask for nothing else. Returns 1 if so, 0 if there is no such
 * master or other options are set, and -1 if only the address differs or on errors. */
int init_find_installed(const struct init_options *options, struct init_result *ret, struct err *err);

#endif
