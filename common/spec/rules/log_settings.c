#include "common/spec/rules/log_settings.h"

#include <sys/param.h>

#include "common/loop.h"

struct log_settings log_settings_of(const Model__ClusterSpec *cluster) {
  struct log_settings settings = {
      .max_size = UINT64_C(10) << 20, .max_files = 3, .retention_ns = NS_PER_SEC * 86400 * 14, .history_size = UINT64_C(1) << 30};
  const Model__LogRotation *logs = cluster ? cluster->logs : NULL;
  if (!logs)
    return settings;

  if (logs->max_size)
    settings.max_size = logs->max_size;
  if (logs->max_files)
    settings.max_files = logs->max_files;
  if (logs->has_retention_ms)
    settings.retention_ns = (int64_t)MIN(logs->retention_ms, (uint64_t)LOG_RETENTION_MAX_MS) * NS_PER_MS;
  if (logs->history_size)
    settings.history_size = logs->history_size;
  return settings;
}
