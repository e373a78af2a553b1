#include "common/spec/volume_tool_words.h"

#include <stdbool.h>
#include <stdlib.h>

#define LIVE_SLOWDOWN 3u /* a pass that competes with the application may be this much slower than one in the pause */

struct snapshot_estimate snapshot_estimate_parse(const char *output) {
  char *rest;
  uint64_t bytes = strtoull(output, &rest, 10);
  uint64_t pass_ms = strtoull(rest, &rest, 10);
  bool untracked = strtoull(rest, &rest, 10) != 0;
  uint64_t database_bytes = strtoull(rest, NULL, 10);

  /* Without change tracking, the pause repeats the whole pass. */
  return (struct snapshot_estimate){
      .bytes = bytes, .pass_ms = pass_ms, .pause_ms = untracked ? pass_ms : pass_ms / LIVE_SLOWDOWN, .database_bytes = database_bytes};
}
