/* The server name in the first bytes of a TLS connection (RFC 8446 section 4.1.2, RFC 6066 section 3). The input is untrusted.
 * Threads: pure functions. */
#ifndef ORCA_PROXY_TLS_CLIENT_HELLO_H
#define ORCA_PROXY_TLS_CLIENT_HELLO_H

#include <stddef.h>
#include <stdint.h>

#include "orca-proxy/http/head.h"

enum client_hello {
  CLIENT_HELLO_PARTIAL,
  CLIENT_HELLO_NAMED,
  CLIENT_HELLO_UNNAMED, /* it has no name, is malformed, or is no TLS */
};

/* Joins the records in place. *ret_name points into the data. */
enum client_hello client_hello_read(uint8_t *data, size_t len, struct span *ret_name);

#endif
