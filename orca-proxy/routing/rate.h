/* Limits the requests of each client of a service (GCRA): a client may send `burst` at once, and one more each `gap_us`.
 *
 * A table of fixed size holds, for each client, when its next request would be on time. An entry whose time has passed says nothing and is used
 * again, so that the table never grows. When too many clients send at once, the one that is nearest to its normal pace is forgotten. Threads: any. */
#ifndef ORCA_PROXY_RATE_H
#define ORCA_PROXY_RATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct rate_table;
struct rate_table *rate_table_new(void);
void rate_table_free(struct rate_table *t);

struct rate_limit {
  uint32_t gap_us; /* 0: no limit */
  uint32_t burst;
};
/* "100/s", "5/m" or "1000/h". */
struct rate_limit rate_parse(const char *text, uint32_t burst);

/* Takes one request. Returns 0, or the seconds after which the next one is taken. addr: of the client, IPv4 as ::ffff:a.b.c.d; of IPv6 the first 64
 * bits count, which belong to one customer. */
uint32_t rate_take(struct rate_table *t, const struct rate_limit *limit, uint32_t service, const uint8_t addr[16], int64_t now_us);

#endif
