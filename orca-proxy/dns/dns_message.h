/* DNS messages (RFC 1035 section 4): parses queries, and writes answers of addresses. What is read is untrusted. Threads: pure functions. */
#ifndef ORCA_PROXY_DNS_MESSAGE_H
#define ORCA_PROXY_DNS_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DNS_HEADER 12u
#define DNS_LABEL_MAX 63u
#define DNS_NAME_MAX 254u /* with the NUL */
#define DNS_UDP_MIN 512u  /* what a client without EDNS takes */
#define DNS_UDP_MAX 1232u /* longer ones could be fragmented */
#define DNS_MESSAGE_MAX 65535u

enum { DNS_TYPE_A = 1, DNS_TYPE_PTR = 12, DNS_TYPE_AAAA = 28, DNS_TYPE_SRV = 33, DNS_TYPE_ANY = 255 };
enum { DNS_CLASS_IN = 1 };
enum dns_code { DNS_OK = 0, DNS_FORMAT_ERROR = 1, DNS_SERVER_FAILURE = 2, DNS_NO_SUCH_NAME = 3, DNS_NOT_IMPLEMENTED = 4, DNS_REFUSED = 5 };

struct dns_query {
  char name[DNS_NAME_MAX]; /* in lower case, without the dot at the end; "": the root, or a name with other bytes than text */
  uint16_t type, class;
  size_t end;      /* of the question */
  size_t udp_size; /* the longest answer that the client takes by UDP */
  bool has_edns;
};

enum dns_parsed {
  DNS_PARSED,
  DNS_NO_QUERY,   /* too short, or an answer: it gets none */
  DNS_MALFORMED,  /* DNS_FORMAT_ERROR */
  DNS_UNSUPPORTED /* DNS_NOT_IMPLEMENTED: another operation than a query */
};
enum dns_parsed dns_parse_query(const uint8_t *message, size_t len, struct dns_query *ret);

/* Writes an answer without records, with the query's question if it was parsed (else NULL). out has room for DNS_UDP_MIN. Returns its length. */
size_t dns_write_code(const uint8_t *message, const struct dns_query *query, enum dns_code code, uint8_t *out);
struct dns_instance {
  uint32_t address;
  uint32_t port;
  const char *address6; /* "": none; of an instance that is written as DNS_TYPE_AAAA, a valid one */
  const char *name[3];  /* for SRV records: "2", "db", "shop"; each has 1 to DNS_LABEL_MAX bytes */
};
/* Writes a record of that type, DNS_TYPE_A, _AAAA or _SRV, for each instance in the list's order, beginning at `first`. When they exceed `size`,
 * which is DNS_UDP_MIN at least, the rest is left out and the answer is marked as truncated. Returns its length. */
size_t dns_write_instances(const uint8_t *message, const struct dns_query *query, uint16_t type, const struct dns_instance *list, size_t count,
                           size_t first, uint32_t ttl_s, uint8_t *out, size_t size);

/* Parses "4.3.2.10.in-addr.arpa". */
bool dns_parse_reverse(const char *name, uint32_t *ret_address);
/* Answers such a query with a PTR record, or with DNS_NO_SUCH_NAME if `name` is not a valid name. out has room for DNS_UDP_MIN. */
size_t dns_write_pointer(const uint8_t *message, const struct dns_query *query, const char *name, uint32_t ttl_s, uint8_t *out);

/* Whether a message that came from a DNS server answers this query: it has the same id and question. */
bool dns_answers(const uint8_t *answer, size_t len, const uint8_t *query, size_t query_len);
enum dns_code dns_code_of(const uint8_t *answer);

#endif
