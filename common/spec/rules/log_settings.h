/* Defaults of [logs] and limits of a log search, which agents and masters share. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_RULES_LOG_SETTINGS_H
#define ORCA_COMMON_SPEC_RULES_LOG_SETTINGS_H

#include "proto/model.pb-c.h"

#define LOG_PATTERN_MAX 1000u /* bytes */
#define LOG_LIMIT_MAX 10000u
#define LOG_PREVIOUS_TAIL 2000u /* lines per container, if `previous` has no other filter */
#define LOG_RETENTION_MAX_MS (INT64_C(3650) * 86400000)

struct log_settings {
  uint64_t max_size;
  uint32_t max_files;
  int64_t retention_ns; /* 0: no history */
  uint64_t history_size;
};

/* cluster may be NULL. */
struct log_settings log_settings_of(const Model__ClusterSpec *cluster);

#endif
