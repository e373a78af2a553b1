/* Combines equal entries of the audit log within one minute into one entry with a count, so that a flood costs few entries.
 *
 * Equal: same actor, address, method, path and result. The first is written at once, its count after the minute. The table is bounded: anonymous
 * requests share a part of it, and each address a part of that. Entries beyond the limits are counted as "many". Threads: one owner; time is passed
 * in; no I/O. */
#ifndef ORCA_APISERVER_AUDIT_FOLD_H
#define ORCA_APISERVER_AUDIT_FOLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define AUDIT_LINES 256
#define AUDIT_LINES_ANONYMOUS 96  /* limit for requests without an actor */
#define AUDIT_LINES_PER_ADDRESS 8 /* limit for requests without an actor */
#define AUDIT_LINES_PER_TOKEN 64  /* limit for one known token */
#define AUDIT_MINUTE_MS 60000

struct audit_line {
  int64_t ms; /* of the first */
  uint32_t seq;
  char actor[64], token_id[64], from[112], method[12], path[128], target[160], project[64];
  uint32_t status;
  char result[160]; /* "ok", "denied: the role of …" */
  char reason[200];
  uint64_t count, written;
};
struct audit_fold {
  struct audit_line *lines[AUDIT_LINES];
  size_t count;
};

void audit_fold_free(struct audit_fold *fold);
/* Adds an entry, with the current time and count 1; copies it. 1: it is a successful request and there is no room: write it directly.
 */
int audit_fold_add(struct audit_fold *fold, const struct audit_line *line);
/* The time of the next write; INT64_MAX: none. soon_ms: how long a first entry may wait for others. */
int64_t audit_fold_due(const struct audit_fold *fold, int64_t soon_ms);
/* Calls put for up to `max` entries that are new, or whose minute is over and whose count has grown. They are kept until audit_fold_written(). */
size_t audit_fold_pending(const struct audit_fold *fold, int64_t now_ms, size_t max, void (*put)(void *arg, const struct audit_line *line),
                          void *arg);
/* Call it when an entry is stored, with the seq and count that `put` got. */
void audit_fold_written(struct audit_fold *fold, uint32_t seq, uint64_t count, int64_t now_ms);

#endif
