/* Any bytes as a file of the metrics history, with a corrected checksum. Whatever is accepted must survive another save and load. */
#include <endian.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/controllers/history/history_codec.h"
#include "tests/fuzz/fuzz.h"

#define NOW_MS INT64_C(1728000000000)
#define CLUSTER "fuzz"
#define CHECKSUM_AT 8u
#define HEADER_BYTES 12u

static void check_round_trip(struct history *h, int slot) {
  AUTO(history_fini) struct history copy = {.now_ms = NOW_MS};
  AUTO_BUF struct buf file = BUF_INIT(HISTORY_FILE_MAX);

  if (history_encode_file(h, slot, CLUSTER, &file, NULL) < 0)
    abort();
  if (history_decode_file(&copy, slot, CLUSTER, file.data, file.len, NULL) < 0)
    abort();
  if (history_checksum(h, slot) != history_checksum(&copy, slot))
    abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_FREE uint8_t *file = xmemdup(data, size);
  if (size >= HEADER_BYTES) {
    const uint32_t checksum = htole32(crypto_crc32c(0, file + HEADER_BYTES, size - HEADER_BYTES));
    memcpy(file + CHECKSUM_AT, &checksum, sizeof checksum);
  }

  for (unsigned tier = 0; tier < HISTORY_TIERS; tier++) {
    AUTO(history_fini) struct history h = {.now_ms = NOW_MS};
    if (history_decode_file(&h, history_tiers[tier].first_slot, CLUSTER, file, size, NULL) < 0 && h.subjects.count)
      abort();

    for (int slot = 0; slot < HISTORY_SLOTS; slot++)
      if (h.slots[slot].used)
        check_round_trip(&h, slot);
  }
  return 0;
}
