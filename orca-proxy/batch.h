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

#define BATCH_EVENTS_MIN 4
#define BATCH_SOCKETS_MAX 256
#define BATCH_BYTES ((size_t)128 << 10)

struct sock;
struct worker;

/* The result of a recv() of FIRST_READ bytes that sock_read() has yet to return. */
struct early_read {
  const uint8_t *data;
  ssize_t len;
  int sys_errno;
};

struct batch {
  bool open;
  unsigned write_count;
  struct sock *writers[BATCH_SOCKETS_MAX];
  struct early_read reads[BATCH_SOCKETS_MAX];
  uint8_t data[BATCH_BYTES];
};

/* Call it before the events are dispatched, which reads from or closes each socket that gets an early read. */
void batch_begin(struct worker *w, const struct epoll_event *events, int count);
/* Makes the socket unwritable until batch_end(), if a batch is open. */
void batch_defer_write(struct worker *w, struct sock *s);
/* Returns the number of sockets in batch.writers, which must each get an EPOLLOUT event now. */
unsigned batch_end(struct worker *w);

#endif
