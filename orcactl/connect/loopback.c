#include "orcactl/connect/loopback.h"

#include <arpa/inet.h>
#include <pwd.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "orcactl/connect/socket_holder.h"

#define STATE_LISTEN 0x0au

struct place {
  uint32_t address[4]; /* IPv4 as ::ffff:a.b.c.d; in network order */
  unsigned port;
};

static bool parse(const char *text, int port, struct place *ret) {
  *ret = (struct place){.address = {[2] = htonl(0xffff)}, .port = (unsigned)port};
  return inet_pton(AF_INET, text, &ret->address[3]) == 1 || inet_pton(AF_INET6, text, ret->address) == 1;
}

/* Parses "0100007F:1AE0", or four such words before the colon, in this machine's byte order. */
static bool read_place(const char *text, struct place *ret) {
  *ret = (struct place){.address = {[2] = htonl(0xffff)}};
  uint32_t *a = ret->address;
  return strcspn(text, ":") == 8 ? sscanf(text, "%8x:%x", &a[3], &ret->port) == 2
                                 : sscanf(text, "%8x%8x%8x%8x:%x", &a[0], &a[1], &a[2], &a[3], &ret->port) == 5;
}

static bool same(const struct place *a, const struct place *b) {
  return a->port == b->port && memcmp(a->address, b->address, sizeof a->address) == 0;
}

static bool is_v4(const struct place *p) {
  return !p->address[0] && !p->address[1] && p->address[2] == htonl(0xffff);
}

/* Whether the socket listens on all addresses; :: includes IPv4. */
static bool is_any_for(const struct place *p, const struct place *server) {
  return !p->address[0] && !p->address[1] && !p->address[3] && (!p->address[2] || is_v4(server));
}

static bool is_apiserver(uid_t user) {
  const struct passwd *apiserver = getpwnam("orca-apiserver");
  return apiserver && user == apiserver->pw_uid;
}

/* The server's end of the connection, or its listening socket: a connection that isn't accepted yet has no owner and is listed as root's. */
static bool is_meant(const struct place *local, const struct place *remote, unsigned state, const struct place *server, const struct place *own) {
  if (state == STATE_LISTEN)
    return local->port == server->port && (same(local, server) || is_any_for(local, server));
  return same(local, server) && same(remote, own);
}

/* Sockets at the server's end with an accepted user. */
struct ends {
  bool of_apiserver;
  unsigned long inodes[16]; /* of root and the current user: their program must be checked */
  size_t count;
};

static int check_table(const char *path, const struct place *server, const struct place *own, struct ends *ends, struct err *err) {
  FILE *table = fopen(path, "re");
  char line[512], local[64], remote[64];
  int rc = 0;
  while (table && rc == 0 && fgets(line, sizeof line, table)) {
    struct place at, from;
    unsigned state, user;
    unsigned long inode;
    if (sscanf(line, " %*[^:]: %63s %63s %x %*s %*s %*s %u %*s %lu", local, remote, &state, &user, &inode) != 5 || !read_place(local, &at) ||
        !read_place(remote, &from) || !is_meant(&at, &from, state, server, own))
      continue;
    if (is_apiserver(user)) {
      ends->of_apiserver = true;
      continue;
    }
    if (user == 0 || user == geteuid()) {
      if (inode && ends->count < sizeof ends->inodes / sizeof *ends->inodes) /* 0: not accepted yet */
        ends->inodes[ends->count++] = inode;
      continue;
    }
    const struct passwd *who = getpwuid(user);
    rc = err_set(err, ERR_DENIED, "local port %u belongs to user %s (%u), not to the API server: no request was sent", server->port,
                 who ? who->pw_name : "?", user);
  }
  if (table)
    fclose(table);
  return rc;
}

/* Programs of root and the current user may forward a port, like docker-proxy for containers. */
static int check_holder(const struct ends *ends, unsigned port, struct err *err) {
  char program[16] = "";
  switch (socket_holder(ends->inodes, ends->count, program)) {
  case SOCKET_HELD:
    return 0;
  case SOCKET_OF_CONTAINER:
    return err_set(err, ERR_DENIED, "local port %u is forwarded to a container (by %s), not to the API server: no request was sent", port, program);
  case SOCKET_HIDDEN:
    if (socket_has_root_apiserver() && !socket_is_published(port))
      return 0;
    return err_set(err, ERR_DENIED, "local port %u belongs to a root process other than orca-apiserver: no request was sent", port);
  case SOCKET_GONE:
    break;
  }
  return err_set(err, ERR_UNAVAILABLE, "the process listening on local port %u has exited", port);
}

int loopback_check(const char *server, int server_port, const char *own, int own_port, struct err *err) {
  struct place there, here;
  struct ends ends = {0};
  if (!parse(server, server_port, &there) || !parse(own, own_port, &here))
    return err_set(err, ERR_INTERNAL, "invalid IP addresses: %s, %s", server, own);
  if (check_table("/proc/self/net/tcp", &there, &here, &ends, err) < 0 || check_table("/proc/self/net/tcp6", &there, &here, &ends, err) < 0)
    return -1;
  if (ends.count)
    return check_holder(&ends, there.port, err);
  return ends.of_apiserver
             ? 0
             : err_set(err, ERR_UNAVAILABLE,
                       "no local process is listening on port %u; the server may be running in a container: no request was sent", there.port);
}
