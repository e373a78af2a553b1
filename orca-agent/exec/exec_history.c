#include "orca-agent/exec/exec_history.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

static size_t smaller(uint64_t a, size_t b) {
  return a < b ? (size_t)a : b;
}

void exec_history_add(struct exec_history *history, const uint8_t *data, size_t len) {
  assert(history->next == history->end);
  if (!history->size)
    return;
  if (!history->ring)
    history->ring = xmalloc(history->size);

  for (size_t done = 0; done < len;) {
    size_t at = history->end % history->size;
    size_t piece = smaller(len - done, history->size - at);
    memcpy(history->ring + at, data + done, piece);
    history->end += piece;
    done += piece;
  }
  history->next = history->end;
}

uint64_t exec_history_oldest(const struct exec_history *history) {
  return history->end - smaller(history->end, history->size);
}

bool exec_history_rewind(struct exec_history *history, uint64_t offset) {
  if (offset < exec_history_oldest(history) || offset > history->end)
    return false;

  history->next = offset;
  return true;
}

size_t exec_history_peek(const struct exec_history *history, size_t max, const uint8_t **ret_data) {
  if (history->next == history->end)
    return 0;

  size_t at = history->next % history->size;
  *ret_data = history->ring + at;
  return smaller(history->end - history->next, smaller(history->size - at, max));
}

void exec_history_fini(struct exec_history *history) {
  free(history->ring);
  *history = (struct exec_history){0};
}
