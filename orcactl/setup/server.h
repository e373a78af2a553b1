/* A server that `orcactl setup` prepares, over the system's ssh or locally. All steps may be repeated. Scripts are fixed; the values in them have
 * been checked. Threads: none. */
#ifndef ORCA_ORCACTL_SETUP_SERVER_H
#define ORCA_ORCACTL_SETUP_SERVER_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"
#include "orcactl/setup/network_choice.h"

#define SERVER_CA_MAX 4096

struct server {
  const char *target;                /* USER@HOST */
  bool is_local;                     /* this machine: scripts run without ssh, and `target` is only a label */
  char ssh_client[INET6_ADDRSTRLEN]; /* with is_local: where the user has logged in from, or "" */
  char host[254];                    /* the name or address at which this machine reaches it */
  struct server_network network;
  uint16_t ssh_port;
  char architecture[16];
  bool has_orca; /* its packages */
  bool is_node;
  char name[64];          /* of the node that it is, or will be */
  char cluster_id[64];    /* of a node, from its node.toml, as network.address */
  char ca[SERVER_CA_MAX]; /* of a node's cluster, PEM; "": it has none */
};

/* Where ssh connects to for the target, by its configuration: a name or an address, and that as an address. False: the name has no address here, or
 * one of this machine's own, as with a forwarded port. */
bool server_locate(const char *target, char ret_host[254], char ret_address[INET6_ADDRSTRLEN]);
/* Finds out what the server has, and whether orca can run on it. The error names all that is wrong. */
int server_check(struct server *server, bool master, struct err *err);

/* Tries TCP connections from the server, to "ADDRESS/PORT ADDRESS/PORT …". Copies those whose way is closed to `ret_closed`; a refusal shows an open
 * way. */
int server_probe(const struct server *server, const char *places, char ret_closed[256], struct err *err);

/* Whether the folder has packages for the architecture. True for the address of a repository. */
bool server_packages_fit(const char *from, const char *architecture);
/* Installs orca's packages for a master. from: the URL of a package repository or of its install script, or a directory with .deb files. */
int server_install(const struct server *server, const char *from, struct err *err);

struct server_login {
  char token[256];        /* of an admin; the caller wipes it */
  char ca[SERVER_CA_MAX]; /* PEM */
};
/* [overlay] of a new cluster. */
struct server_overlay {
  char subnet[20]; /* "": the default */
  bool wireguard;
};
/* Appends the section for cluster.toml, after an empty line; nothing if all is as by default. */
void server_overlay_print(const struct server_overlay *overlay, struct buf *to);
/* Makes the server a master, unless it is one, and opens its API to other machines, with TLS. Warnings go to stderr. */
int server_start(const struct server *server, const struct server_overlay *overlay, struct server_login *ret, struct err *err);
/* Appends the cluster.toml that server_start() deploys. */
void server_print_settings(const struct server *server, const struct server_overlay *overlay, struct buf *to);
/* Like server_start(), but deploys these settings and creates no further token. */
int server_start_local(const struct server *server, const char *settings, struct err *err);

#endif
