/* Reads from many sockets in one system call, through io_uring. No read waits for data, and all have completed when the call returns, so the kernel
 * never holds a buffer. Where io_uring is denied or older than Linux 6.1, each read is a recv(). Threads: only the one that opened the ring. */
#ifndef ORCA_PROXY_READ_RING_H
#define ORCA_PROXY_READ_RING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define READ_RING_ENTRIES 64u

struct ring_read {
  int fd;
  uint8_t *data;
  ssize_t len; /* the result, as of recv() */
  int sys_errno;
};

/* All zero: closed. */
struct read_ring {
  bool is_open;
  int fd;
  uint8_t *queues; /* shared with the kernel; holds the counters and the results */
  size_t queues_size;
  struct io_uring_sqe *entries;
  const struct io_uring_cqe *results;
  _Atomic uint32_t *entries_tail, *results_head, *results_tail;
};

/* Leaves the ring closed if the kernel refuses. */
void read_ring_open(struct read_ring *ring);
void read_ring_close(struct read_ring *ring);

/* Reads up to `size` bytes from each of at most READ_RING_ENTRIES nonblocking sockets. The ring may be closed. */
void read_ring_read(struct read_ring *ring, struct ring_read *reads, unsigned count, size_t size);

#endif
