/* node.toml: the little that one machine's daemons need before there is a cluster to ask (docs/reference/configuration.md).
 *
 * Every default of the reference is filled in; all strings are owned by the struct and never NULL unless said so.
 * Threads: read-only after reading. */
#ifndef ORCA_COMMON_SPEC_NODE_CONFIG_H
#define ORCA_COMMON_SPEC_NODE_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

struct spec_faults;

struct node_master {
  char *name, *address;
  char *key;       /* CURVE public key of its node gateway (apiserver), Z85 */
  char *store_key; /* CURVE public key of its store; only masters need it; "" elsewhere */
};

struct node_config {
  char *name, *address, *state_dir, *run_dir, *key_dir, *docker;
  bool behind_nat;      /* `address` is not on this machine: a router translates it */
  bool local_dns;       /* without a private network, the proxy answers DNS all the same: common/overlay/local_network.h */
  char *public_address; /* where people reach a master's API; "": at `address` */
  enum node_role { NODE_MASTER, NODE_WORKER } role;
  enum store_backend { STORE_RAFT, STORE_ETCD } store_backend;
  size_t store_endpoint_count; /* etcd's; the rest concerns etcd too */
  char **store_endpoints;
  char *store_ca, *store_cert, *store_cert_key, *store_prefix;
  char *cluster_id;
  struct node_master *masters;
  size_t master_count;
  uint16_t port_api, port_gateway, port_store, port_raft, port_gossip, port_http, port_https;
};

/* Reads and checks the file; -1 with every fault in *faults (and their sum in *err). */
int node_config_read(const char *path, struct node_config *ret, struct spec_faults *faults, struct err *err);
/* The same from text; `file` is for the faults. */
int node_config_parse(const char *file, const char *text, size_t len, struct node_config *ret, struct spec_faults *faults, struct err *err);
void node_config_free(struct node_config *config);

/* Files in key_dir that say that a state has existed, so that a missing one is not taken for a new one. The store writes the first, the apiserver
 * the second; each folder is the only one that its daemon may write to. */
#define NODE_STORE_MARK_DIR "store"
#define NODE_STORE_MARK NODE_STORE_MARK_DIR "/existed"
#define NODE_STATE_MARK "apiserver/state-existed"
/* Whether `orcactl init` made this master: it is the first in its own list. One that joined has the others before it. */
bool node_config_founds(const struct node_config *config);

/* Where this node's daemons listen for other nodes: its address, or behind NAT all addresses of the machine. */
const char *node_listen_address(const struct node_config *config);
/* Where this node connects to `address`: to loopback if that is its own one behind NAT, since not every router sends such packets back. */
const char *node_connect_address(const struct node_config *config, const char *address);

/* Where the API serves plain HTTP on a master: the node's address if it is a loopback one (several nodes on one machine), else 127.0.0.1. */
const char *node_api_address(const char *node_address);
/* The unix socket on which a master's apiserver takes what its node's proxy passes on. false: it does not fit. */
bool node_api_socket(const struct node_config *config, char *out, size_t size);

#endif
