/* Reads one HTTP/1 response with llhttp, in pieces of any size: its status and its decoded body. It skips interim responses (1xx), refuses a change
 * of protocol (see upgrade.h), and is not for responses to HEAD. It allocates nothing. Threads: none; one owner. */
#ifndef ORCA_COMMON_HTTP_RESPONSE_H
#define ORCA_COMMON_HTTP_RESPONSE_H

#include <llhttp.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

#define HTTP_RESPONSE_FRAMING_MAX ((size_t)64 << 10) /* consecutive bytes outside the body: all heads together, a chunk's head, or the trailers */

enum http_response_state { HTTP_RESPONSE_HEAD, HTTP_RESPONSE_BODY, HTTP_RESPONSE_DONE, HTTP_RESPONSE_BAD };

struct http_response {
  enum http_response_state state;
  int status;        /* of the final response, from the end of its status line on; before that 0 */
  const char *fault; /* with HTTP_RESPONSE_BAD; a static text */

  /* Private. */
  llhttp_t parser;
  size_t framing;
  uint8_t *out;
  const uint8_t *body_end;
};

void http_response_init(struct http_response *r);
/* Decodes received data in place. Returns the number of body bytes that are now at its start, also those before a fault. */
size_t http_response_decode(struct http_response *r, uint8_t *data, size_t len);
/* Call it when the peer has closed the connection. Afterward the state is HTTP_RESPONSE_DONE or HTTP_RESPONSE_BAD. */
void http_response_end(struct http_response *r);

/* Reads a whole response from a blocking descriptor, and returns its status. Appends as much of the body as fits, and discards the rest.
 * timeout_ms: for the whole response; negative: none. Fails with ERR_TIMEOUT, ERR_INVALID or the error of the read. */
int http_response_read(int fd, int64_t timeout_ms, struct buf *body, struct err *err);

#endif
