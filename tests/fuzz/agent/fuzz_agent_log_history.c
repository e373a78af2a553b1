/* The log history's parsers. The input is a stored block, and also two texts: a file name or a pattern, or the stamps and text of a batch. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "orca-agent/history/log_pattern.h"
#include "orca-agent/history/log_segment.h"
#include "tests/fuzz/fuzz.h"

static void read_lines(const struct log_batch *batch) {
  struct log_batch_position at = {0};
  for (struct log_line line; log_batch_next(batch, &at, &line) == 1;)
    if (line.ns <= 0 || line.text[line.len] != '\n' || at.stamp > batch->stamps.len || at.text > batch->text.len)
      abort();
}

/* The checksums are corrected, or no mutation would reach the decoder. */
static void read_block(const uint8_t *data, size_t size) {
  struct log_block header;
  if (size < sizeof header)
    return;
  memcpy(&header, data, sizeof header);
  if (log_block_payload_size(&header) > size - sizeof header)
    return;

  header.payload_crc = crypto_crc32c(0, data + sizeof header, log_block_payload_size(&header));
  header.header_crc = crypto_crc32c(0, &header, offsetof(struct log_block, header_crc));
  AUTO(log_batch_free) struct log_batch batch = {0};
  ZSTD_DCtx *zstd = allocated(ZSTD_createDCtx());
  if (log_block_is_valid(&header) && log_block_decode(zstd, &header, data + sizeof header, &batch))
    read_lines(&batch);
  ZSTD_freeDCtx(zstd);
}

/* Repetitions and groups can exhaust regcomp(3). The limits of the search process handle that. */
static void match(const char *source, const uint8_t *text, size_t len) {
  AUTO(log_pattern_fini) struct log_pattern pattern = {0};
  AUTO(log_scan_fini) struct log_scan scan = {0};
  if (strlen(source) > 24 || strpbrk(source, "{(+*") || log_pattern_init(&pattern, source, strlen(source), len % 2, NULL) < 0)
    return;

  bool possible = log_scan_start(&scan, &pattern, text, len);
  if (log_scan_matches(&scan, text, len) && !possible)
    abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  read_block(data, size);

  struct fuzz_texts texts = fuzz_split(data, size);
  AUTO_FREE char *first = xmemdup(texts.first, texts.first_len);
  struct log_segment_name name;
  if (log_segment_parse_name(first, &name) && strchr(first, '/'))
    abort();
  if (!texts.second)
    return 0;

  AUTO_FREE uint8_t *second = xmemdup(texts.second, texts.second_len);
  read_lines(&(struct log_batch){.stamps = {.data = (uint8_t *)first, .len = texts.first_len}, .text = {.data = second, .len = texts.second_len}});
  match(first, second, texts.second_len);
  return 0;
}
