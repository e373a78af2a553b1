#include "orca-agent/gateway/alone.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/daemon/daemon.h"
#include "common/log.h"

static bool path_of(const char *state_dir, char out[PATH_MAX]) {
  return snprintf(out, PATH_MAX, "%s/agent/alone", state_dir) < PATH_MAX;
}

int64_t alone_since(const char *state_dir) {
  char path[PATH_MAX], now[DAEMON_BOOT_MAX], boot[DAEMON_BOOT_MAX];
  int64_t since = 0;
  FILE *f = path_of(state_dir, path) ? fopen(path, "re") : NULL;
  if (!f)
    return 0;
  daemon_boot(now);
  bool valid = fscanf(f, "%39s %" SCNd64, boot, &since) == 2 && strcmp(boot, now) == 0;
  fclose(f);
  return valid ? since : 0; /* containers ended with an earlier boot */
}

void alone_set(const char *state_dir, int64_t since) {
  char path[PATH_MAX], boot[DAEMON_BOOT_MAX];
  if (!path_of(state_dir, path))
    return;
  if (!since) {
    if (unlink(path) < 0 && errno != ENOENT)
      log_warn("failed to delete a file", "file", path, "error", strerror(errno));
    return;
  }
  daemon_boot(boot);
  FILE *f = fopen(path, "we");
  bool ok = f && fprintf(f, "%s %" PRId64 "\n", boot, since) > 0;
  if (f)
    ok = fclose(f) == 0 && ok;
  if (!ok)
    log_warn("failed to write a file", "file", path, "error", strerror(errno));
}
