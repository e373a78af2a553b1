#include "orca-proxy/read_ring.h"

#include <assert.h>
#include <errno.h>
#include <linux/io_uring.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define RESULTS (2 * READ_RING_ENTRIES)
#define ENTRIES_SIZE (READ_RING_ENTRIES * sizeof(struct io_uring_sqe))

static void *field(const struct read_ring *ring, uint32_t offset) {
  return ring->queues + offset;
}

static void *map(int fd, size_t size, off_t offset) {
  void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, offset);
  return memory == MAP_FAILED ? NULL : memory;
}

void read_ring_open(struct read_ring *ring) {
  struct io_uring_params params = {.flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN};
  int fd = (int)syscall(SYS_io_uring_setup, READ_RING_ENTRIES, &params);
  if (fd < 0)
    return;

  size_t size = MAX(params.sq_off.array + params.sq_entries * sizeof(uint32_t), params.cq_off.cqes + params.cq_entries * sizeof(struct io_uring_cqe));
  *ring = (struct read_ring){.is_open = true, .fd = fd, .queues_size = size};
  ring->queues = map(fd, size, IORING_OFF_SQ_RING);
  ring->entries = map(fd, ENTRIES_SIZE, IORING_OFF_SQES);
  if (!ring->queues || !ring->entries) {
    read_ring_close(ring);
    return;
  }

  assert(params.sq_entries == READ_RING_ENTRIES && params.cq_entries == RESULTS && (params.features & IORING_FEAT_SINGLE_MMAP));
  ring->entries_tail = field(ring, params.sq_off.tail);
  ring->results_head = field(ring, params.cq_off.head);
  ring->results_tail = field(ring, params.cq_off.tail);
  ring->results = field(ring, params.cq_off.cqes);

  uint32_t *order = field(ring, params.sq_off.array);
  for (uint32_t i = 0; i < READ_RING_ENTRIES; i++)
    order[i] = i;
}

void read_ring_close(struct read_ring *ring) {
  if (!ring->is_open)
    return;

  if (ring->queues)
    munmap(ring->queues, ring->queues_size);
  if (ring->entries)
    munmap(ring->entries, ENTRIES_SIZE);
  close(ring->fd);
  *ring = (struct read_ring){0};
}

/* Returns how many of the reads the kernel has taken. It takes them in order. */
static unsigned submit(struct read_ring *ring, const struct ring_read *reads, unsigned count, size_t size) {
  uint32_t first = atomic_load_explicit(ring->entries_tail, memory_order_relaxed);
  for (unsigned i = 0; i < count; i++)
    ring->entries[(first + i) % READ_RING_ENTRIES] = (struct io_uring_sqe){.opcode = IORING_OP_RECV,
                                                                           .fd = reads[i].fd,
                                                                           .addr = (uintptr_t)reads[i].data,
                                                                           .len = (uint32_t)size,
                                                                           .msg_flags = MSG_DONTWAIT,
                                                                           .user_data = i};
  atomic_store_explicit(ring->entries_tail, first + count, memory_order_release);

  long taken = syscall(SYS_io_uring_enter, ring->fd, count, count, IORING_ENTER_GETEVENTS, NULL, 0);
  return taken > 0 ? (unsigned)taken : 0;
}

static void collect(struct read_ring *ring, struct ring_read *reads, unsigned count) {
  uint32_t first = atomic_load_explicit(ring->results_head, memory_order_relaxed);

  /* The kernel may have returned without waiting, after a signal or an incomplete submission. */
  while (atomic_load_explicit(ring->results_tail, memory_order_acquire) - first < count)
    syscall(SYS_io_uring_enter, ring->fd, 0, count, IORING_ENTER_GETEVENTS, NULL, 0);

  for (unsigned i = 0; i < count; i++) {
    const struct io_uring_cqe *result = &ring->results[(first + i) % RESULTS];
    assert(result->user_data < count);
    reads[result->user_data].len = MAX(result->res, -1);
    reads[result->user_data].sys_errno = -MIN(result->res, 0);
  }
  atomic_store_explicit(ring->results_head, first + count, memory_order_release);
}

void read_ring_read(struct read_ring *ring, struct ring_read *reads, unsigned count, size_t size) {
  unsigned done = 0;
  assert(count <= READ_RING_ENTRIES);

  if (ring->is_open && count) {
    done = submit(ring, reads, count, size);
    collect(ring, reads, done);
  }
  if (done < count) /* a later call would submit the remaining entries */
    read_ring_close(ring);

  for (unsigned i = done; i < count; i++) {
    reads[i].len = syscall(SYS_recvfrom, reads[i].fd, reads[i].data, size, 0, NULL, NULL);
    reads[i].sys_errno = reads[i].len < 0 ? errno : 0;
  }
}
