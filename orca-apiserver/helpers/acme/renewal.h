/* When a certificate should be renewed, as its authority suggests it (ACME Renewal Information, RFC 9773). */
#ifndef ORCA_ACME_RENEWAL_H
#define ORCA_ACME_RENEWAL_H

#include "common/buf.h"
#include "common/err.h"
#include "orca-apiserver/helpers/acme/order.h"

/* Appends the name by which the authority knows the certificate (section 4.1), the first one of a PEM text. -1: it has no key identifier. */
int renewal_id(const char *chain_pem, struct buf *out);

struct renewal_window {
  char start[64], end[64], explanation[512]; /* times as the server writes them (RFC 3339); explanation: an address, or "" */
  unsigned retry_after_s;                    /* when to ask again; 0: the server does not say */
};
/* Asks for the window. Returns 1 with a window, 0 when the authority has no such service, -1 on errors. */
int renewal_ask(const struct acme_io *io, const json_t *directory, const char *chain_pem, struct renewal_window *ret, struct err *err);

#endif
