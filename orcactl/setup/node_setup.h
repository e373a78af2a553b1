/* What `orcactl init` and `orcactl join` create on a machine: folders, keys of the daemons, node.toml.
 *
 * node.toml is written last and atomically, so an interrupted setup can be repeated; keys that exist are kept. Threads: none. */
#ifndef ORCA_ORCACTL_NODE_SETUP_H
#define ORCA_ORCACTL_NODE_SETUP_H

#include <limits.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/bus/bus.h"
#include "common/err.h"

enum { PORT_API, PORT_GATEWAY, PORT_STORE, PORT_RAFT, PORT_GOSSIP, PORT_HTTP, PORT_HTTPS, PORT_COUNT };

struct node_setup_options {
  const char *name;               /* NULL: the host name */
  const char *address;            /* NULL: 127.0.0.1 */
  bool behind_nat;                /* the address need not be on this machine */
  const char *public_address;     /* of a master: where people reach its API; NULL: at its address */
  const char *root;               /* folder for all files; NULL: /etc/orca, /var/lib/orca, /run/orca */
  const char *docker;             /* NULL: /run/docker.sock */
  bool free_ports;                /* choose a free port if one is in use; else that is an error */
  uint16_t http_port, https_port; /* 0: 80, 443 */
  bool worker;
};

struct node_setup {
  char name[64], address[INET6_ADDRSTRLEN], node_toml[PATH_MAX], config_dir[PATH_MAX], state_dir[PATH_MAX], run_dir[PATH_MAX], key_dir[PATH_MAX];
  char api_dir[PATH_MAX];        /* of a master, readable only by the apiserver: the CA's key, master.key, the first token */
  char store_mark_dir[PATH_MAX]; /* of a master: NODE_STORE_MARK_DIR */
  bool system_wide;              /* in /etc, /var/lib and /run */
  bool worker, behind_nat;
  char public_address[INET6_ADDRSTRLEN], docker[PATH_MAX];
  uint16_t ports[PORT_COUNT];
  char cluster_id[17];
};

struct node_setup_master {
  char name[64], address[INET6_ADDRSTRLEN];
  char key[BUS_KEY_LEN + 1], store_key[BUS_KEY_LEN + 1]; /* store_key "": this node is a worker */
};

/* Fills in only the paths; creates `root`, which may be NULL. */
int node_setup_paths(struct node_setup *plan, const char *root, struct err *err);
/* Checks the options and this machine; creates only `root`. ERR_CONFLICT: it is a node already, or a port is in use. */
int node_setup_plan(const struct node_setup_options *options, struct node_setup *ret, struct err *err);
/* For `join` on a machine that has joined the cluster of this master before, and was removed from it since, or lost the answer. Returns 1 with its
 * name, address and paths, 0 when it has no node.toml. -1: ERR_CONFLICT if it is a master, another cluster's, or has another name. */
int node_setup_again(const struct node_setup_options *options, const char *master, struct node_setup *ret, struct err *err);
/* For a master that joins. ERR_CONFLICT: a store has run with the keys that are there, so it would get that one's id. */
int node_setup_check_no_store(const struct node_setup *setup, struct err *err);
/* For a new cluster with the keys of an earlier one: its daemons may begin with an empty state. */
int node_setup_forget_state(const struct node_setup *setup, struct err *err);
int node_setup_make_keys(const struct node_setup *setup, struct err *err); /* and the folders */
bool node_setup_has_keys(const struct node_setup *setup);
/* Undoes node_setup_make_keys() on a machine that had no keys before. */
int node_setup_remove_keys(const struct node_setup *setup, struct err *err);
int node_setup_public_key(const struct node_setup *setup, const char *daemon, char ret[BUS_KEY_LEN + 1], struct err *err);
/* Gives files to the daemons' users, where those exist, and writes node.toml. */
int node_setup_finish(const struct node_setup *setup, const struct node_setup_master *masters, size_t count, struct err *err);

/* Writes FOLDER/NAME to `out`, and returns whether it exists; -1: the path is too long. */
int node_setup_exists(const char *folder, const char *name, char out[PATH_MAX], struct err *err);
/* The node's name for a host name: lower case, [-a-z0-9], up to the first dot. */
void node_setup_name_of_host(const char *host, char out[64]);
/* Whether the address is on this machine (*ret_behind_nat false), or may be a router's for it (true). ERR_INVALID: neither. */
int node_setup_check_address(const char *address, bool allow_nat, bool *ret_behind_nat, struct err *err);
int node_setup_check_public_address(const char *address, bool is_worker, struct err *err);
/* Tries to listen on the port. 0: it is free; else the error. */
int node_setup_port_taken(const char *address, uint16_t port);

#endif
