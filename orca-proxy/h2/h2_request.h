/* The head of an HTTP/2 request, written as one of HTTP/1.1, which is then checked and routed like all others. Threads: one owner. */
#ifndef ORCA_PROXY_H2_REQUEST_H
#define ORCA_PROXY_H2_REQUEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

struct h2_request {
  char method[32], authority[300];
  struct buf path, fields, cookies;
  bool websocket, has_length, too_large;
};

void h2_request_init(struct h2_request *r);
void h2_request_fini(struct h2_request *r);
void h2_request_reset(struct h2_request *r);
/* Takes a field as nghttp2 has decoded and checked it. */
void h2_request_add(struct h2_request *r, const uint8_t *name, size_t name_len, const uint8_t *value, size_t value_len);
/* Writes the head. ended: no body follows. ws_key: of a WebSocket, 24 characters. Returns its length; 0: it is too large. */
size_t h2_request_write(struct h2_request *r, bool ended, const char *ws_key, char *out, size_t cap);

/* Appends "name: value CR LF". A failure shows in buf_failed(). */
void h2_add_field_line(struct buf *lines, const uint8_t *name, size_t name_len, const uint8_t *value, size_t value_len);

#endif
