/* Error pages of the proxy, which contain the error and the proxy's name ("orca-proxy on n1"). HTML for browsers, JSON when Accept asks
 * for it, else one line of text.
 * Threads: pure functions. */
#ifndef ORCA_PROXY_PAGE_H
#define ORCA_PROXY_PAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "orca-proxy/http/head.h"

#define PAGE_MAX ((size_t)4096)

struct page {
  unsigned status;
  const char *detail, *node; /* an error message, and the proxy's node; escaped */
  const char *fields;        /* further lines of the head, each with its CR LF; NULL: none */
  struct span html;          /* for browsers, in place of the proxy's own; empty: none */
  struct span accept;        /* the request's Accept field, or a NULL span */
  bool to_head, keep_alive;
  bool grpc; /* to a gRPC client, which reads a status of its own instead of a page */
};
/* Writes a complete answer, head and body (no body for to_head). Returns the length; 0: it does not fit into cap, PAGE_MAX and what fields and html
 * take. */
size_t page_write(uint8_t *out, size_t cap, const struct page *page);
bool page_is_for_browser(struct span accept);
bool page_is_for_grpc(struct span content_type);
const char *page_reason(unsigned status);

#endif
