/* Writes the heads of requests to instances and of answers to clients. Framing and hop-by-hop fields come from the proxy, never from the peer.
 * Threads: pure functions. */
#ifndef ORCA_PROXY_SERIAL_H
#define ORCA_PROXY_SERIAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "orca-proxy/http/head.h"
#include "orca-proxy/http/target.h"

/* Buffer size for a head: the received one plus the fields that the proxy adds. */
#define SERIAL_MAX (HEAD_MAX + 4096)

struct serial_peer {
  const char *ip; /* the client's address as text, IPv6 without brackets */
  size_t ip_len;
  bool is_v6;
  bool trusted;         /* a trusted proxy: its forwarding fields are kept and extended */
  bool without_framing; /* the proxy collects the body, and adds its length to the head then */
  const char *proto;    /* "http" */
  struct span client;   /* of a trusted proxy: the address of its client; empty: not known */
  struct span prefix;   /* what strip_prefix has removed from the path; empty: nothing */
  struct span fields;   /* further lines for the instance, each with its CR LF */
};

/* Returns whether the client uses HTTPS: according to a trusted proxy, else peer->proto. */
bool serial_is_https(const struct head *h, const struct serial_peer *peer);
/* Both return the length, or 0 when the head does not fit. strip: the path to forward instead of t->path. */
size_t serial_request(uint8_t *out, size_t cap, const struct head *h, const struct target *t, struct span path, const struct serial_peer *peer);
/* Of a head that serial_request() has written: the value of a field that only the proxy writes, "Host" or "Upgrade". NULL: there is none. */
struct span serial_request_value(const uint8_t *head, size_t len, const char *name);

struct serial_answer {
  bool http10;         /* the client speaks 1.0 */
  bool keep_alive;     /* the client's connection stays */
  enum body_kind body; /* how the body goes to the client */
  struct span fields;  /* further lines, each with its CR LF */
};
size_t serial_answer(uint8_t *out, size_t cap, const struct head *h, const struct serial_answer *how);

#endif
