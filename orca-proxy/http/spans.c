#include "orca-proxy/http/spans.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/crypto/crypto.h"

struct spans {
  pthread_mutex_t lock;
  struct request_span *list; /* SPANS_MAX; NULL: none yet */
  size_t count;
  uint64_t dropped;
};

struct spans *spans_new(void) {
  struct spans *s = calloc(1, sizeof *s);
  if (s)
    pthread_mutex_init(&s->lock, NULL);
  return s;
}

void spans_free(struct spans *s) {
  if (!s)
    return;
  pthread_mutex_destroy(&s->lock);
  free(s->list);
  free(s);
}

void spans_add(struct spans *s, const struct request_span *span) {
  pthread_mutex_lock(&s->lock);
  if (!s->list)
    s->list = calloc(SPANS_MAX, sizeof *s->list);
  if (s->list && s->count < SPANS_MAX)
    s->list[s->count++] = *span;
  else
    s->dropped++;
  pthread_mutex_unlock(&s->lock);
}

size_t spans_take(struct spans *s, struct request_span *to, size_t most, uint64_t *dropped) {
  pthread_mutex_lock(&s->lock);
  size_t n = s->count < most ? s->count : most;
  if (n) {
    memcpy(to, s->list, n * sizeof *to);
    memmove(s->list, s->list + n, (s->count - n) * sizeof *to);
  }
  s->count -= n;
  *dropped = s->dropped;
  s->dropped = 0;
  pthread_mutex_unlock(&s->lock);
  return n;
}

static bool is_hex(const uint8_t *text, size_t len) {
  bool any = false;
  for (size_t i = 0; i < len; i++) {
    if (!(text[i] >= '0' && text[i] <= '9') && !(text[i] >= 'a' && text[i] <= 'f'))
      return false;
    any |= text[i] != '0';
  }
  return any;
}

bool span_read_parent(const struct head *h, bool is_ours, struct request_span *ret) {
  uint8_t random[8];
  struct err err;
  for (unsigned i = 0; i < h->count; i++) {
    const uint8_t *v = h->fields[i].value.at; /* "00-TRACE-SPAN-01" */
    if (!span_is_nocase(h->fields[i].name, "traceparent"))
      continue;
    if (h->fields[i].value.len < 55 || v[2] != '-' || v[35] != '-' || v[52] != '-' || !is_hex(v + 3, 32) || !is_hex(v + 36, 16) ||
        !strchr("13579bdf", v[54]) || !v[54])
      return false;
    memcpy(ret->trace, v + 3, 32);
    memcpy(is_ours ? ret->id : ret->parent, v + 36, 16);
    if (!is_ours && crypto_random(random, sizeof random, &err) < 0)
      return false;
    if (!is_ours)
      crypto_hex(random, sizeof random, ret->id);
    return true;
  }
  return false;
}
