#include "orca-agent/history/log_block.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"

#define MAGIC (ZSTD_MAGIC_SKIPPABLE_START + 1u) /* another format needs another number */
#define FRAME_HEADER 8u
#define LEVEL 1

/* A stamp is a byte with these flags and a length, then that many bytes of the distance from the previous timestamp. */
enum { STAMP_LENGTH = 15, STAMP_EARLIER = 16, STAMP_STDERR = 32, STAMP_PARTIAL = 64 };

static_assert(sizeof(struct log_block) == 80 && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the header is stored as it is");

static uint8_t *append(struct buf *to, size_t len) {
  if (buf_reserve(to, len + 1) < 0)
    out_of_memory();

  to->len += len;
  to->data[to->len] = 0;
  return to->data + to->len - len;
}

/* ---- lines ---- */

void log_block_extend(struct log_block *header, int64_t ns) {
  if (ns && (!header->min_ns || ns < header->min_ns))
    header->min_ns = ns;
  if (ns > header->max_ns)
    header->max_ns = ns;
}

static void add_stamp(struct log_batch *batch, const struct log_line *line) {
  uint64_t distance = (uint64_t)llabs(line->ns - batch->last_ns);
  size_t length = 0;
  while (length < sizeof distance && distance >> (8 * length))
    length++;

  uint8_t *stamp = append(&batch->stamps, 1 + length);
  stamp[0] = (uint8_t)length;
  stamp[0] |= (line->ns < batch->last_ns) * STAMP_EARLIER | line->err * STAMP_STDERR | line->partial * STAMP_PARTIAL;
  memcpy(stamp + 1, &distance, length);
  batch->last_ns = line->ns;
}

void log_batch_add(struct log_batch *batch, const struct log_line *line) {
  assert(line->ns > 0 && log_batch_size(batch) + line->len < LOG_BLOCK_MAX);
  batch->stamps.cap = batch->text.cap = 2 * LOG_BLOCK_MAX;
  add_stamp(batch, line);
  log_block_extend(&batch->header, line->ns);
  if (line->partial)
    batch->header.flags |= LOG_BLOCK_PIECES;

  uint8_t *text = append(&batch->text, line->len + 1), *end = text + line->len;
  if (line->len)
    memcpy(text, line->text, line->len);
  *end = '\n';

  /* Docker splits its messages at line feeds. A stray one would shift the timestamps of all later lines. */
  while ((text = memchr(text, '\n', (size_t)(end - text))))
    *text = ' ';
}

size_t log_batch_size(const struct log_batch *batch) {
  return batch->stamps.len + batch->text.len;
}

int log_batch_next(const struct log_batch *batch, struct log_batch_position *at, struct log_line *ret) {
  size_t stamps_left = batch->stamps.len - at->stamp, text_left = batch->text.len - at->text;
  if (!stamps_left || !text_left)
    return stamps_left == text_left ? 0 : -1;

  const uint8_t *stamp = batch->stamps.data + at->stamp, *text = batch->text.data + at->text;
  const uint8_t *end = memchr(text, '\n', text_left);
  size_t length = *stamp & STAMP_LENGTH;
  if (!end || length > sizeof(uint64_t) || length >= stamps_left || (size_t)(end - text) > LOG_LINES_BUFFER)
    return -1;

  uint64_t distance = 0;
  for (size_t i = length; i; i--)
    distance = distance << 8 | stamp[i];
  int64_t ns = (int64_t)((uint64_t)at->ns + (*stamp & STAMP_EARLIER ? -distance : distance));
  if (ns <= 0)
    return -1;

  *ret = (struct log_line){.ns = ns, .err = *stamp & STAMP_STDERR, .partial = *stamp & STAMP_PARTIAL, .text = text, .len = (size_t)(end - text)};
  *at = (struct log_batch_position){.stamp = at->stamp + 1 + length, .text = at->text + ret->len + 1, .ns = ns};
  return 1;
}

void log_batch_free(struct log_batch *batch) {
  buf_free(&batch->stamps);
  buf_free(&batch->text);
  *batch = (struct log_batch){0};
}

/* ---- blocks ---- */

static uint32_t header_crc(const struct log_block *header) {
  return crypto_crc32c(0, header, offsetof(struct log_block, header_crc));
}

static uint32_t append_compressed(const struct buf *text, struct buf *out) {
  size_t bound = ZSTD_compressBound(text->len);
  size_t size = ZSTD_compress(append(out, bound), bound, text->data, text->len, LEVEL);
  if (ZSTD_isError(size)) /* the output fits, so only an allocation can fail */
    out_of_memory();

  out->len -= bound - size;
  out->data[out->len] = 0;
  return (uint32_t)size;
}

void log_block_encode(const struct log_batch *batch, const struct log_mark *mark, struct buf *out) {
  struct log_block header = {.magic = MAGIC,
                             .frame_size = (uint32_t)(sizeof header - FRAME_HEADER + batch->stamps.len),
                             .flags = batch->header.flags,
                             .stamps_size = (uint32_t)batch->stamps.len,
                             .text_size = (uint32_t)batch->text.len,
                             .min_ns = batch->header.min_ns,
                             .max_ns = batch->header.max_ns,
                             .mark_ns = mark->ns,
                             .mark_newest = {mark->newest[0], mark->newest[1]},
                             .mark_count = mark->count,
                             .mark_err = mark->err};
  size_t start = out->len;
  append(out, sizeof header);

  if (batch->text.len) {
    memcpy(append(out, batch->stamps.len), batch->stamps.data, batch->stamps.len);
    header.packed_size = append_compressed(&batch->text, out);
  }

  header.payload_crc = crypto_crc32c(0, out->data + start + sizeof header, log_block_payload_size(&header));
  header.header_crc = header_crc(&header);
  memcpy(out->data + start, &header, sizeof header);
}

bool log_block_is_valid(const struct log_block *header) {
  return header->magic == MAGIC && header->header_crc == header_crc(header) && header->stamps_size <= LOG_BLOCK_MAX &&
         header->text_size <= LOG_BLOCK_MAX && header->packed_size <= ZSTD_COMPRESSBOUND(LOG_BLOCK_MAX) && header->min_ns >= 0 &&
         header->min_ns <= header->max_ns && header->mark_ns >= 0;
}

size_t log_block_payload_size(const struct log_block *header) {
  return (size_t)header->stamps_size + header->packed_size;
}

bool log_block_decode(ZSTD_DCtx *zstd, const struct log_block *header, const uint8_t *payload, struct log_batch *batch) {
  batch->header = *header;
  batch->stamps.cap = batch->text.cap = 2 * LOG_BLOCK_MAX;
  buf_reset(&batch->stamps);
  buf_reset(&batch->text);
  if (crypto_crc32c(0, payload, log_block_payload_size(header)) != header->payload_crc)
    return false;

  memcpy(append(&batch->stamps, header->stamps_size), payload, header->stamps_size);
  uint8_t *text = append(&batch->text, header->text_size);
  return ZSTD_decompressDCtx(zstd, text, header->text_size, payload + header->stamps_size, header->packed_size) == header->text_size;
}

struct log_mark log_block_mark(const struct log_block *header) {
  return (struct log_mark){
      .ns = header->mark_ns, .err = header->mark_err, .count = header->mark_count, .newest = {header->mark_newest[0], header->mark_newest[1]}};
}
