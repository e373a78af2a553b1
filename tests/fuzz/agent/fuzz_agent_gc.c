/* Docker's answer about its disk usage, and what is chosen from it. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-agent/gc/disk_usage.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static struct agent_core core = {.node = "n1", .cluster_id = "c", .cluster8 = "c"};
  const struct gc_rules rules = {.keep_images = 1, .volumes = true};
  struct gc_record record = {.count = 0};
  struct disk_usage u;
  struct err err;
  json_t *json = size < 1 << 16 ? json_loadb((const char *)data, size, 0, NULL) : NULL;
  if (!json)
    return 0;
  if (disk_usage_read(&u, json, &core, &record, 1000, &err) == 0) {
    pb_free(disk_usage_question(&u, &core));
    gc_choose(u.items, u.images + u.volumes + u.containers, &rules, 1000);
    for (size_t i = 0; i < u.images + u.volumes + u.containers; i++)
      if (u.items[i].remove && (u.items[i].in_use || !u.items[i].ours))
        abort();
    disk_usage_cache(&u, 1000);
  }
  disk_usage_free(&u);
  gc_record_free(&record);
  json_decref(json);
  return 0;
}
