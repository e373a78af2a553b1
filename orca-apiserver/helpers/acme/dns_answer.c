#include "orca-apiserver/helpers/acme/dns_answer.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#define HEADER 12u
#define CLASS_IN 1u

struct reader {
  const uint8_t *data;
  size_t len, at;
  bool failed;
};

struct record {
  uint16_t type, class;
  const uint8_t *data;
  size_t len;
};

static uint16_t read_u16(struct reader *r) {
  if (r->failed || r->len - r->at < 2) {
    r->failed = true;
    return 0;
  }
  r->at += 2;
  return (uint16_t)(r->data[r->at - 2] << 8 | r->data[r->at - 1]);
}

static void skip(struct reader *r, size_t bytes) {
  if (r->failed || r->len - r->at < bytes)
    r->failed = true;
  else
    r->at += bytes;
}

/* A compressed name ends with a pointer (RFC 1035 section 4.1.4), which is not followed: no name is needed. */
static void skip_name(struct reader *r) {
  while (!r->failed && r->at < r->len) {
    uint8_t label = r->data[r->at];
    if (label >= 0xc0) {
      skip(r, 2);
      return;
    }
    skip(r, label < 0x40 ? 1u + label : SIZE_MAX);
    if (!label)
      return;
  }
  r->failed = true;
}

/* Starts behind the questions. Returns the number of records. */
static unsigned open_answer(struct reader *r, const uint8_t *answer, size_t len) {
  *r = (struct reader){.data = answer, .len = len, .at = 4, .failed = len < HEADER};
  unsigned questions = read_u16(r), records = read_u16(r);
  skip(r, 4);
  for (unsigned i = 0; i < questions && !r->failed; i++) {
    skip_name(r);
    skip(r, 4);
  }
  return records;
}

static bool next_record(struct reader *r, struct record *record) {
  skip_name(r);
  record->type = read_u16(r);
  record->class = read_u16(r);
  skip(r, 4);
  record->len = read_u16(r);
  record->data = r->data + r->at;
  skip(r, record->len);
  return !r->failed;
}

int dns_answer_addresses(const uint8_t *answer, size_t len, uint8_t (*list)[16], size_t count, size_t size) {
  static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
  struct reader r;
  struct record record;
  for (unsigned left = open_answer(&r, answer, len); left && next_record(&r, &record); left--) {
    bool v4 = record.type == DNS_TYPE_A && record.len == 4, v6 = record.type == DNS_TYPE_AAAA && record.len == 16;
    if (record.class != CLASS_IN || (!v4 && !v6) || count == size)
      continue;
    if (v4)
      memcpy(list[count], mapped, sizeof mapped);
    memcpy(list[count++] + (v4 ? 12 : 0), record.data, record.len);
  }
  return r.failed ? -1 : (int)count;
}

/* RFC 8659 section 4.1: flags, the tag's length, the tag, the value. */
static bool read_caa(const struct record *record, struct dns_caa *caa) {
  size_t tag = record->len >= 2 ? record->data[1] : 0, used = 0;
  if (!tag || tag > record->len - 2)
    return false;
  *caa = (struct dns_caa){.flags = record->data[0]};
  for (size_t i = 0; i < tag && i < sizeof caa->tag - 1; i++)
    caa->tag[i] = (char)tolower(record->data[2 + i]);
  for (size_t i = 2 + tag; i < record->len && used < sizeof caa->value - 1; i++)
    if (record->data[i] >= ' ' && record->data[i] < 0x7f)
      caa->value[used++] = (char)record->data[i];
  return true;
}

int dns_answer_caa(const uint8_t *answer, size_t len, struct dns_caa *list, size_t size) {
  struct reader r;
  struct record record;
  size_t count = 0;
  for (unsigned left = open_answer(&r, answer, len); left && next_record(&r, &record); left--) {
    if (record.type != DNS_TYPE_CAA || record.class != CLASS_IN || count == size)
      continue;
    if (!read_caa(&record, &list[count]))
      return -1;
    count++;
  }
  return r.failed ? -1 : (int)count;
}
