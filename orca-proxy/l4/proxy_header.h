/* The PROXY protocol, version 1 (text) and 2 (binary): a load balancer says whose connection it passes on. Threads: pure functions. */
#ifndef ORCA_PROXY_PROXY_HEADER_H
#define ORCA_PROXY_PROXY_HEADER_H

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#define PROXY_HEADER_MAX 536u /* bytes: addresses and what else version 2 may tell */

enum proxy_header {
  PROXY_HEADER_NONE,    /* the connection begins with something else */
  PROXY_HEADER_PARTIAL, /* more bytes are needed */
  PROXY_HEADER_OK,
  PROXY_HEADER_LOCAL, /* of the load balancer itself, a health check: its address stays */
  PROXY_HEADER_BAD,
};

/* Writes version 2 for a TCP connection between these addresses. Returns its length; 0: they are of different families, or not IP. */
#define PROXY_HEADER_WRITTEN_MAX 52u
size_t proxy_header_write(const struct sockaddr_storage *from, const struct sockaddr_storage *to, uint8_t out[PROXY_HEADER_WRITTEN_MAX]);

/* *ret_len: its length. addr: the client's, IPv4 as ::ffff:a.b.c.d; written only with PROXY_HEADER_OK. */
enum proxy_header proxy_header_parse(const uint8_t *data, size_t len, size_t *ret_len, uint8_t addr[16]);

#endif
