#include "orca-agent/node/process_stat.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/file.h"

#define START_TIME_FIELD 22u

bool process_stat_read(pid_t pid, struct process_stat *ret) {
  char path[32], text[1024];
  snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
  if (file_read_start(path, text, sizeof text) <= 0)
    return false;

  /* The second field is the command in parentheses, which may contain anything. */
  const char *command_end = strrchr(text, ')'), *at = command_end;
  for (unsigned field = 2; at && field < START_TIME_FIELD; field++)
    at = strchr(at + 1, ' ');
  if (!at)
    return false;

  *ret = (struct process_stat){.is_zombie = command_end[2] == 'Z', .start_ticks = strtoull(at, NULL, 10)};
  return true;
}
