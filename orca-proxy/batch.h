/* Batches the system calls of a round with many events: first the reads of all sockets that expect a head, then the proxy's own work, then the
 * writes. Each system call evicts the proxy's code from the processor's caches, so the work is cheaper when no calls interrupt it.
 *
 * Only plain TCP sockets take part. A deferred write looks to its caller like a full socket that becomes writable later in the same round.
 * Threads: all of it belongs to one worker. */
#ifndef ORCA_PROXY_BATCH_H
#define ORCA_PROXY_BATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/types.h>

#include "orca-proxy/read_ring.h"

#define BATCH_EVENTS_MIN 4
#define BATCH_SOCKETS_MAX 256
#define BATCH_READ_BYTES (16384 + 320) /* more than FIRST_READ, so that the buffers use different cache sets */

struct sock;
struct worker;

struct batch {
  bool open;
  unsigned write_count;
  struct sock *writers[BATCH_SOCKETS_MAX];
  struct read_ring ring;
  struct ring_read reads[READ_RING_ENTRIES]; /* which sock_read() has yet to return */
  uint8_t data[READ_RING_ENTRIES][BATCH_READ_BYTES];
};

/* Call it before the events are dispatched, which reads from or closes each socket that gets an early read. */
void batch_begin(struct worker *w, const struct epoll_event *events, int count);
/* Makes the socket unwritable until batch_end(), if a batch is open. */
void batch_defer_write(struct worker *w, struct sock *s);
/* Returns the number of sockets in batch.writers, which must each get an EPOLLOUT event now. */
unsigned batch_end(struct worker *w);

#endif
