/* Reads answers of DNS servers (RFC 1035 section 4): addresses and CAA records (RFC 8659). What is read is untrusted. Threads: pure functions. */
#ifndef ORCA_ACME_DNS_ANSWER_H
#define ORCA_ACME_DNS_ANSWER_H

#include <stddef.h>
#include <stdint.h>

#define DNS_TYPE_A 1
#define DNS_TYPE_AAAA 28
#define DNS_TYPE_CAA 257

struct dns_caa {
  uint8_t flags;
  char tag[16];    /* in lower case; a longer one is cut */
  char value[256]; /* without characters that are not printable; a longer one is cut */
};

/* Each adds the answer's records of that kind to the list and returns how many there are then; records beyond size are left out. -1: the answer is
 * malformed. Addresses are IPv6; those of IPv4 as ::ffff:a.b.c.d. */
int dns_answer_addresses(const uint8_t *answer, size_t len, uint8_t (*list)[16], size_t count, size_t size);
int dns_answer_caa(const uint8_t *answer, size_t len, struct dns_caa *list, size_t size);

#endif
