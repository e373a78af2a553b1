/* The most recent bytes of a command's output stream. They are sent again to a master that has lost its connection. Threads: pure functions. */
#ifndef ORCA_AGENT_EXEC_EXEC_HISTORY_H
#define ORCA_AGENT_EXEC_EXEC_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Offsets count from the start of the stream. */
struct exec_history {
  size_t size;   /* of the ring. With 0, nothing is recorded */
  uint8_t *ring; /* allocated with the first byte */
  uint64_t end;
  uint64_t next; /* the first byte to send again; equals `end` if there is none */
};

/* Nothing may be waiting to be sent again. */
void exec_history_add(struct exec_history *history, const uint8_t *data, size_t len);
uint64_t exec_history_oldest(const struct exec_history *history);
/* Returns false, and changes nothing, if the offset is outside the recorded range. */
bool exec_history_rewind(struct exec_history *history, uint64_t offset);
/* Returns the length of the next piece to send again, at most `max`. The caller advances `next` once it is sent. */
size_t exec_history_peek(const struct exec_history *history, size_t max, const uint8_t **ret_data);
void exec_history_fini(struct exec_history *history);

#endif
