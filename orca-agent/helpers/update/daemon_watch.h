/* Decides from systemd's reports whether the daemons of a new version work. Threads: pure functions. */
#ifndef ORCA_UPDATE_DAEMON_WATCH_H
#define ORCA_UPDATE_DAEMON_WATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

#define WATCHED_DAEMONS 6
#define DAEMON_WATCH_ARGUMENTS (WATCHED_DAEMONS + 5)

/* Fills in the command whose output daemon_watch_step() reads. */
void daemon_watch_command(const char *argv[DAEMON_WATCH_ARGUMENTS]);

enum daemon_verdict { DAEMONS_STARTING, DAEMONS_RUNNING, DAEMONS_BROKEN };

struct watched_daemon {
  bool seen, failed;
  unsigned restarts; /* systemd's counter in the previous report */
  unsigned crashes;  /* since the watch began */
  int64_t first_crash_ms, running_ms;
};

struct daemon_watch {
  struct watched_daemon daemons[WATCHED_DAEMONS];
  int64_t unsettled_ms; /* when a daemon was last seen starting */
};

/* All times are monotonic. */
struct daemon_watch daemon_watch_begin(int64_t now_ms);
/* report: "" if the command failed. Sets `err` for DAEMONS_BROKEN. */
enum daemon_verdict daemon_watch_step(struct daemon_watch *watch, const char *report, int64_t now_ms, struct err *err);

#endif
