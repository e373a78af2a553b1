/* Expiry times of leases, kept in memory by the leader. The state machine knows which leases exist; the leader decides when one has expired and
 * proposes its revocation. Keep-alives are not in the log: a new leader gives every lease its full time again, so that none expires early. Pure: time
 * is passed in (monotonic ns). Threads: one owner. */
#ifndef ORCA_STORE_MEMBER_LEASE_H
#define ORCA_STORE_MEMBER_LEASE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lease_clock;

struct lease_clock *lease_clock_new(void);
void lease_clock_free(struct lease_clock *c);
void lease_clock_reset(struct lease_clock *c);
/* Adds a lease with its full time from now. */
void lease_clock_add(struct lease_clock *c, uint64_t id, int64_t ttl, int64_t now);
void lease_clock_remove(struct lease_clock *c, uint64_t id);
/* Returns false when there is no such lease, or it has expired and is being revoked. */
bool lease_clock_keep_alive(struct lease_clock *c, uint64_t id, int64_t now);
/* Returns the remaining time; -1 when there is no such lease. ret_ttl may be NULL. */
int64_t lease_clock_left(const struct lease_clock *c, uint64_t id, int64_t now, int64_t *ret_ttl);
/* Returns a lease that has expired at `now`, each only once: revoke it, or call lease_clock_retry(). 0: none. */
uint64_t lease_clock_expired(struct lease_clock *c, int64_t now);
/* Its revocation has failed: lease_clock_expired() returns it again at `at`. */
void lease_clock_retry(struct lease_clock *c, uint64_t id, int64_t at);
/* Returns when to call lease_clock_expired() again; INT64_MAX: never. May be earlier than a lease's end (keep-alives don't move it), never later. */
int64_t lease_clock_deadline(const struct lease_clock *c);
size_t lease_clock_count(const struct lease_clock *c);

#endif
