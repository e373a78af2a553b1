/* What both sides of HTTP/2 share: frames onto a connection, once for each round of events, and the body that an exchange writes as HTTP/1.1 into
 * DATA frames. Threads: all of it belongs to one worker. */
#ifndef ORCA_PROXY_H2_WIRE_H
#define ORCA_PROXY_H2_WIRE_H

#include <nghttp2/nghttp2.h>

#include "orca-proxy/conn.h"

struct h2_wire {
  struct worker *w;
  struct sock *sock; /* NULL: closed, to be freed by flush() */
  nghttp2_session *session;
  void (*flush)(struct h2_wire *wire);
  struct block *out; /* what the socket has not taken */
  size_t out_at, out_len;
  bool unsent; /* h2_wire_send() ended before the socket was full */
  bool dirty;
  int64_t dirty_us; /* since then */
  struct h2_wire *next_dirty;
};

nghttp2_mem h2_allocator(struct worker *w); /* for a new session, which copies it */

void h2_touch(struct h2_wire *wire); /* it has something to send, or to acknowledge, or is closed */
/* Sends what nghttp2 has, as far as the socket takes it, and at most that many times 64 KiB. false: the connection has failed. */
bool h2_wire_send(struct h2_wire *wire, unsigned most);
void h2_wire_release(struct h2_wire *wire); /* of a closed one: its block */

enum h2_phase { H2_HEAD, H2_BODY, H2_ENDED };

struct h2_body {
  enum h2_phase phase;
  enum body_kind kind;
  uint64_t left; /* BODY_LENGTH */
  struct chunk_decoder chunks;
  bool deferred; /* nghttp2 waits for more */
  struct block *block;
  size_t at, len;
};
/* After the head: what follows. */
void h2_body_begin(struct h2_body *b, enum body_kind kind, uint64_t length);
/* Takes bytes as HTTP/1.1 frames them; returns how many. 0: no room now; -1: malformed, or no memory. */
ssize_t h2_body_take(struct worker *w, struct h2_body *b, uint8_t *data, size_t len);
/* For nghttp2_data_source_read_callback. */
ssize_t h2_body_next(struct h2_wire *wire, struct h2_body *b, int32_t id, uint8_t *buf, size_t length, uint32_t *flags);
void h2_body_fini(struct worker *w, struct h2_body *b);

static inline nghttp2_nv h2_field(struct span name, struct span value) {
  return (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name.at, .value = (uint8_t *)(uintptr_t)value.at, .namelen = name.len, .valuelen = value.len};
}

/* name: a literal in lower case, which nghttp2 neither copies nor converts. */
static inline nghttp2_nv h2_static_field(struct span name, struct span value) {
  nghttp2_nv field = h2_field(name, value);
  field.flags = NGHTTP2_NV_FLAG_NO_COPY_NAME;
  return field;
}

bool h2_is_hop_by_hop(enum field_id id);

#endif
