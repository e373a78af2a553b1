/* A server that `orcactl setup` prepares, over the system's ssh. All steps may be repeated. Scripts are fixed; the values in them have been checked.
 * Threads: none. */
#ifndef ORCA_ORCACTL_SETUP_SERVER_H
#define ORCA_ORCACTL_SETUP_SERVER_H

#include <stdbool.h>

#include "common/err.h"

#define SERVER_CA_MAX 4096

struct server {
  const char *target; /* USER@HOST */
  char address[64];   /* at which this machine has reached it */
  bool has_orca;      /* its packages */
  bool is_node;
  char name[64], cluster_id[64]; /* of a node, from its node.toml */
  char ca[SERVER_CA_MAX];        /* of a node's cluster, PEM; "": it has none */
};

/* Finds out what the server has, and whether orca can run on it. */
int server_check(struct server *server, struct err *err);

/* Installs orca's packages for a master. from: the address of a package repository, or a folder with .deb files. */
int server_install(const struct server *server, const char *from, struct err *err);

struct server_login {
  char token[256];        /* of an admin; the caller wipes it */
  char ca[SERVER_CA_MAX]; /* PEM */
};
/* Makes the server a master, unless it is one, and opens its API to other machines, with TLS. */
int server_start(const struct server *server, struct server_login *ret, struct err *err);

#endif
