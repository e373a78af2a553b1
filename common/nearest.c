#include "common/nearest.h"

#include <stdbool.h>
#include <string.h>

#define WORD_MAX 40

static unsigned least(unsigned a, unsigned b) {
  return a < b ? a : b;
}

/* Edits (insert, delete, replace, swap neighbours) between two words. */
static unsigned distance(const char *a, const char *b) {
  size_t n = strlen(a), m = strlen(b);
  if (n > WORD_MAX || m > WORD_MAX)
    return WORD_MAX;
  unsigned rows[3][WORD_MAX + 1] = {{0}};
  unsigned *before = rows[0], *last = rows[1], *row = rows[2];
  for (size_t j = 0; j <= m; j++)
    last[j] = (unsigned)j;
  for (size_t i = 1; i <= n; i++) {
    row[0] = (unsigned)i;
    for (size_t j = 1; j <= m; j++) {
      row[j] = least(least(last[j] + 1, row[j - 1] + 1), last[j - 1] + (a[i - 1] != b[j - 1]));
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        row[j] = least(row[j], before[j - 2] + 1);
    }
    unsigned *spare = before;
    before = last;
    last = row;
    row = spare;
  }
  return last[m];
}

const char *nearest_word(const char *text, const char *(*name)(const void *list, size_t i), const void *list) {
  const char *best = NULL;
  size_t len = strlen(text);
  unsigned best_distance = len <= 4 ? 2 : len <= 8 ? 3 : 4; /* one less than this is near enough */
  const char *n;
  for (size_t i = 0; (n = name(list, i)); i++) {
    unsigned d = distance(text, n);
    size_t other = strlen(n);
    bool part = len >= 4 && (strncmp(n, text, len) == 0 || (other >= 4 && strncmp(n, text, other) == 0)); /* "replica_count" */
    if (part && d > 2)
      d = 2;
    if (d < best_distance) {
      best = n;
      best_distance = d;
    }
  }
  return best;
}
