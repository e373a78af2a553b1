/* Validates tls-alpn-01 as an authority does (RFC 8737 section 3), to find out who answers at an address. */
#ifndef ORCA_ACME_PREFLIGHT_TLS_H
#define ORCA_ACME_PREFLIGHT_TLS_H

#include <stdint.h>

#include "orca-apiserver/helpers/acme/preflight.h"

/* address: IPv6, or IPv4 as ::ffff:a.b.c.d. Blocks for at most some seconds. */
enum preflight_answer preflight_ask_tls(const uint8_t address[16], uint16_t port, const char *name, const char *key_authorization);

#endif
