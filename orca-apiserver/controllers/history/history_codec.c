#include "orca-apiserver/controllers/history/history_codec.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"

#define MAGIC "orcamet1"
#define MAGIC_BYTES (sizeof MAGIC - 1)
#define HEADER_BYTES (MAGIC_BYTES + sizeof(uint32_t))
#define CELL_BYTES ((size_t)5)
#define BLOCK_BYTES (CELL_BYTES * HISTORY_METRICS * HISTORY_SEGMENT_ROWS)
#define BFLOAT_INFINITY 0x7f80u /* NaNs and negative values are above it */
#define NUMBER_MAX INT32_MAX    /* keeps time arithmetic from overflowing */

static void encode_block(const struct history_block *block, uint8_t *cell) {
  for (const struct history_row *row = block->rows; row < block->rows + HISTORY_SEGMENT_ROWS; row++)
    for (unsigned m = 0; m < HISTORY_METRICS; m++, cell += CELL_BYTES) {
      cell[0] = (uint8_t)row->mean[m];
      cell[1] = (uint8_t)(row->mean[m] >> 8);
      cell[2] = (uint8_t)row->peak[m];
      cell[3] = (uint8_t)(row->peak[m] >> 8);
      cell[4] = row->samples[m];
    }
}

/* Returns whether the cells are valid. */
static bool decode_block(const Node__MetricsBlock *from, unsigned tier, struct history_block *block) {
  if (from->cells.len != BLOCK_BYTES)
    return false;

  const int64_t samples_max = history_tiers[tier].interval_ms / HISTORY_SAMPLE_MS;
  const uint8_t *cell = from->cells.data;
  for (struct history_row *row = block->rows; row < block->rows + HISTORY_SEGMENT_ROWS; row++)
    for (unsigned m = 0; m < HISTORY_METRICS; m++, cell += CELL_BYTES) {
      row->mean[m] = (uint16_t)(cell[0] | cell[1] << 8);
      row->peak[m] = (uint16_t)(cell[2] | cell[3] << 8);
      row->samples[m] = cell[4];

      if (row->mean[m] > row->peak[m] || row->peak[m] >= BFLOAT_INFINITY || row->samples[m] > samples_max || (row->peak[m] && !row->samples[m]))
        return false;
    }
  return true;
}

static bool key_is_valid(const char *key) {
  if (strlen(key) >= HISTORY_KEY_MAX)
    return false;
  if (strncmp(key, HISTORY_NODE, strlen(HISTORY_NODE)) == 0)
    return !strchr(key + strlen(HISTORY_NODE), '/');
  return strncmp(key, HISTORY_SERVICE, strlen(HISTORY_SERVICE)) == 0 && strchr(key + strlen(HISTORY_SERVICE), '/');
}

static int validate(const Node__MetricsSegment *segment, const char *cluster, struct err *err) {
  if (strcmp(PB_STR(segment->cluster), cluster) != 0)
    return err_set(err, ERR_CORRUPT, "the segment belongs to another cluster");
  if (segment->tier >= HISTORY_TIERS || segment->number < 0 || segment->number > NUMBER_MAX || segment->n_blocks > HISTORY_SUBJECTS_MAX)
    return err_set(err, ERR_CORRUPT, "the segment's tier, time or size is out of range");

  for (size_t i = 0; i < segment->n_blocks; i++) {
    struct history_block block;
    if (!key_is_valid(PB_STR(segment->blocks[i]->key)) || !decode_block(segment->blocks[i], segment->tier, &block))
      return err_set(err, ERR_CORRUPT, "block %zu of the segment is invalid", i);
  }
  return 0;
}

static bool merge_block(struct history *h, int slot, const Node__MetricsBlock *from) {
  struct history_block block;
  return decode_block(from, history_slot_tier(slot), &block) && history_merge(h, slot, from->key, from->created_ms, &block);
}

Node__MetricsSegment *history_export(const struct history *h, int slot, const char *cluster) {
  assert(h->slots[slot].used);

  Node__MetricsSegment *segment = pb_new(&node__metrics_segment__descriptor);
  PB_SET(segment, tier, history_slot_tier(slot));
  PB_SET(segment, number, h->slots[slot].number);
  segment->cluster = xstrdup(cluster);
  segment->blocks = xcalloc(h->subjects.count, sizeof(Node__MetricsBlock *));

  for (size_t i = 0; i < h->subjects.count; i++) {
    const struct history_subject *subject = h->subjects.list[i].value;
    if (!subject->blocks[slot])
      continue;

    Node__MetricsBlock *block = pb_new(&node__metrics_block__descriptor);
    block->key = xstrdup(h->subjects.list[i].key);
    PB_SET(block, created_ms, subject->created_ms);
    PB_SET(block, cells, ((ProtobufCBinaryData){.len = BLOCK_BYTES, .data = xmalloc(BLOCK_BYTES)}));
    encode_block(subject->blocks[slot], block->cells.data);
    segment->blocks[segment->n_blocks++] = block;
  }
  return segment;
}

uint32_t history_checksum(struct history *h, int slot) {
  uint32_t *checksum = &h->slots[slot].checksum;
  if (*checksum)
    return *checksum;

  for (size_t i = 0; i < h->subjects.count; i++) {
    const char *key = h->subjects.list[i].key;
    const struct history_subject *subject = h->subjects.list[i].value;
    if (!subject->blocks[slot])
      continue;

    uint8_t cells[BLOCK_BYTES];
    encode_block(subject->blocks[slot], cells);
    *checksum = crypto_crc32c(*checksum, key, strlen(key) + 1);
    *checksum = crypto_crc32c(*checksum, cells, sizeof cells);
  }
  return *checksum;
}

int history_import(struct history *h, const Node__MetricsSegment *segment, const char *cluster, history_filter_fn *accept, const void *arg,
                   struct err *err) {
  if (validate(segment, cluster, err) < 0)
    return -1;
  if (!history_retains(h, segment->tier, segment->number))
    return 0;

  int slot = history_claim_slot(h, segment->tier, segment->number);
  for (size_t i = 0; i < segment->n_blocks; i++)
    if (accept(arg, segment->blocks[i]->key, segment->blocks[i]->created_ms))
      merge_block(h, slot, segment->blocks[i]);
  return 0;
}

static uint32_t file_checksum(const uint8_t *data, size_t len) {
  return htole32(crypto_crc32c(0, data + HEADER_BYTES, len - HEADER_BYTES));
}

int history_encode_file(const struct history *h, int slot, const char *cluster, struct buf *file, struct err *err) {
  assert(!file->len);

  static const uint8_t header[HEADER_BYTES] = MAGIC;
  AUTO_PB Node__MetricsSegment *segment = history_export(h, slot, cluster);
  buf_add(file, header, sizeof header);
  if (pb_pack(&segment->base, file) < 0 || buf_failed(file))
    return err_set(err, ERR_MEMORY, "not enough memory to encode a segment");

  const uint32_t checksum = file_checksum(file->data, file->len);
  memcpy(file->data + MAGIC_BYTES, &checksum, sizeof checksum);
  return 0;
}

int history_decode_file(struct history *h, int slot, const char *cluster, const uint8_t *data, size_t len, struct err *err) {
  assert(!h->slots[slot].used);

  if (len < HEADER_BYTES || memcmp(data, MAGIC, MAGIC_BYTES) != 0)
    return err_set(err, ERR_CORRUPT, "unknown file format");
  const uint32_t checksum = file_checksum(data, len);
  if (memcmp(data + MAGIC_BYTES, &checksum, sizeof checksum) != 0)
    return err_set(err, ERR_CORRUPT, "checksum mismatch");

  AUTO_PB Node__MetricsSegment *segment = (void *)pb_unpack(&node__metrics_segment__descriptor, data + HEADER_BYTES, len - HEADER_BYTES, err);
  if (!segment || validate(segment, cluster, err) < 0)
    return -1;
  if (segment->tier != history_slot_tier(slot))
    return err_set(err, ERR_CORRUPT, "the segment's tier does not match the file name");

  /* After a failed read or write, two files can have the same segment. */
  int target = history_find_slot(h, segment->tier, segment->number);
  if (target < 0) {
    target = slot;
    h->slots[slot] = (struct history_segment){.used = true, .number = segment->number};
  }

  bool matches_file = target == slot;
  for (size_t i = 0; i < segment->n_blocks; i++)
    matches_file &= merge_block(h, target, segment->blocks[i]);
  h->slots[target].save = matches_file ? HISTORY_SAVED : HISTORY_SAVE_NOW;
  return 0;
}
