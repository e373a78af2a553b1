/* Where a cluster's API is, as people write it. Threads: none. */
#ifndef ORCA_ORCACTL_SERVER_ADDRESS_H
#define ORCA_ORCACTL_SERVER_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

struct server_address {
  char host[254];
  uint16_t port;
  bool tls;
  bool is_name, port_given;
  bool is_public; /* it has a public certificate: there is nothing to pin */
};

/* Parses [http://|https://]HOST[:PORT]. Default: https, or http for this machine unless its CA is pinned. */
int server_address_parse(const char *text, bool pinned, struct server_address *ret, struct err *err);
/* orca.DOMAIN serves the API on the port of HTTPS, with a public certificate. A name with a port may have one, too. ret_why: why it has none. Blocks.
 */
void server_address_find_public(struct server_address *address, struct err *ret_why);
void server_address_url(const struct server_address *address, char out[256]);

/* Returns the digits of a CA's hash, which may have "sha256:" in front, or colons between its bytes: in `text` or `buffer`. Accepts NULL. */
const char *server_ca_hash(const char *text, char buffer[65]);

#endif
