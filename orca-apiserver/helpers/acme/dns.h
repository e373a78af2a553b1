/* Questions to a DNS server, by libc's resolver. They block, for at most some seconds. */
#ifndef ORCA_ACME_DNS_H
#define ORCA_ACME_DNS_H

#include <netinet/in.h>

#include "common/err.h"
#include "orca-apiserver/helpers/acme/dns_answer.h"

#define DNS_ADDRESSES_MAX 8u
#define DNS_CAA_MAX 16u

struct dns;

/* server: an IPv4 address with or without a port; "": those of /etc/resolv.conf. */
struct dns *dns_open(const char *server, struct err *err);
void dns_free(struct dns *dns); /* accepts NULL */

/* Return how many there are; -1: the server does not answer, or not as it should. */
int dns_addresses(struct dns *dns, const char *name, uint8_t (*list)[16], struct err *err);
int dns_caa(struct dns *dns, const char *name, struct dns_caa *list, struct err *err);

/* Of an address from dns_addresses(). */
void dns_address_text(const uint8_t address[16], char text[INET6_ADDRSTRLEN]);

#endif
