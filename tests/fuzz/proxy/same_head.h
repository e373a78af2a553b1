/* Compares what head_split_own_request() or head_split_own_answer() has found with what the parser has found in the same memory. */
#ifndef ORCA_TESTS_SAME_HEAD_H
#define ORCA_TESTS_SAME_HEAD_H

#include <string.h>

#include "orca-proxy/http/head.h"

static inline bool same_span(struct span a, struct span b) {
  return a.at == b.at && a.len == b.len;
}

static inline bool same_head(const struct head *parsed, const struct head *own) {
  if (parsed->size != own->size || parsed->count != own->count || parsed->body != own->body || parsed->length != own->length)
    return false;
  if (memcmp(parsed->first, own->first, sizeof own->first) != 0)
    return false;

  for (unsigned i = 0; i < own->count; i++) {
    const struct head_field *a = &parsed->fields[i], *b = &own->fields[i];
    if (!same_span(a->name, b->name) || !same_span(a->value, b->value) || a->id != b->id)
      return false;
  }

  if (!parsed->is_request)
    return parsed->status == own->status;
  return same_span(parsed->method, own->method) && same_span(parsed->target, own->target) && same_span(parsed->host, own->host);
}

#endif
