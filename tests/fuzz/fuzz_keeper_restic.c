/* What restic writes, as each kind of its output. The first byte says how that of a backup is cut up. */
#include <stdint.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-keeper/backup/restic_output.h"
#include "orca-keeper/backup/retention.h"
#include "tests/fuzz/fuzz.h"

static void read_save(const uint8_t *data, size_t size) {
  struct restic_save save = {0};
  struct buf text = BUF_INIT((size_t)1 << 24);
  for (size_t at = 1, piece = (size_t)data[0] + 1; at < size; at += piece) {
    buf_add(&text, data + at, size - at < piece ? size - at : piece);
    restic_read_save(&save, &text);
    if (save.percent > 100 || (*save.snapshot && strlen(save.snapshot) != RESTIC_SHORT_ID_LEN))
      abort();
  }
  restic_save_fini(&save);
  buf_free(&text);
}

static void read_lists(const char *text) {
  Node__RepositoryState *state = pb_new(&node__repository_state__descriptor);
  Node__BackupSnapshot *snapshot = pb_new(&node__backup_snapshot__descriptor);
  restic_read_snapshots(text, state);
  restic_read_volumes(text, snapshot);
  bool *expired = xcalloc(state->n_snapshots, sizeof *expired);
  retention_choose(NULL, state->snapshots, state->n_snapshots, "", INT64_MAX, expired);
  if (state->n_snapshots && expired[state->n_snapshots - 1])
    abort();
  free(expired);
  pb_free(state);
  pb_free(snapshot);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  char id[RESTIC_ID_LEN + 1], reason[RESTIC_REASON_MAX];
  if (!size)
    return 0;
  char *text = xmemdup(data + 1, size - 1);
  read_save(data, size);
  read_lists(text);
  restic_read_config(text, id);
  restic_reason(text, reason);
  free(text);
  return 0;
}
