#include "orca-agent/helpers/update/daemon_watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SETTLE_MS 750
/* systemd retries several times a second, so a brief obstacle, such as a lock of the previous process, also causes a few crashes. */
#define CRASH_LOOP_COUNT 5
#define CRASH_LOOP_MS 3000

/* Each daemon's start timeout equals TimeoutStartSec in its systemd unit. */
static const struct {
  const char *name;
  int start_seconds;
} units[WATCHED_DAEMONS] = {{"orca-store", 300}, {"orca-apiserver", 60}, {"orca-scheduler", 60},
                            {"orca-agent", 60},  {"orca-keeper", 60},    {"orca-proxy", 60}};

void daemon_watch_command(const char *argv[DAEMON_WATCH_ARGUMENTS]) {
  static const char *const show[] = {"systemctl", "show", "-p", "Id,ActiveState,NRestarts"};
  size_t count = sizeof show / sizeof *show;
  memcpy(argv, show, sizeof show);

  for (size_t i = 0; i < WATCHED_DAEMONS; i++)
    argv[count++] = units[i].name;
  argv[count] = NULL;
}

struct unit_report {
  bool present, running, failed;
  unsigned restarts;
};

/* The report has one paragraph per unit, with the properties in any order. A unit that was never started is inactive, which counts as running. */
static struct unit_report read_unit(const char *report, const char *name) {
  char id[64], block[256];
  snprintf(id, sizeof id, "Id=%s.service", name);

  for (const char *at = report; *at; at += strspn(at, "\n")) {
    const char *end = strstr(at, "\n\n");
    size_t len = end ? (size_t)(end - at) : strlen(at);
    snprintf(block, sizeof block, "%.*s", (int)len, at);
    at += len;
    if (!strstr(block, id))
      continue;

    const char *restarts = strstr(block, "NRestarts=");
    bool failed = strstr(block, "ActiveState=failed");
    return (struct unit_report){.present = true,
                                .running = !failed && !strstr(block, "activating"),
                                .failed = failed,
                                .restarts = restarts ? (unsigned)strtoul(strchr(restarts, '=') + 1, NULL, 10) : 0};
  }
  return (struct unit_report){0};
}

/* Returns the number of crashes since the previous report. A manual restart resets systemd's counter. */
static unsigned count_crashes(struct watched_daemon *daemon, const struct unit_report *unit, int64_t now_ms) {
  if (!unit->present)
    return 0;

  unsigned added = daemon->seen && unit->restarts > daemon->restarts ? unit->restarts - daemon->restarts : 0;
  if (!daemon->crashes)
    daemon->first_crash_ms = now_ms;
  daemon->seen = true;
  daemon->restarts = unit->restarts;
  daemon->crashes += added;
  return added;
}

static enum daemon_verdict broken(const char *name, const char *what, struct err *err) {
  err_set(err, ERR_UNAVAILABLE, "a daemon failed to start: %s %s. See `journalctl -u %s` on the node", name, what, name);
  return DAEMONS_BROKEN;
}

struct daemon_watch daemon_watch_begin(int64_t now_ms) {
  struct daemon_watch watch = {.unsettled_ms = now_ms};
  for (size_t i = 0; i < WATCHED_DAEMONS; i++)
    watch.daemons[i].running_ms = now_ms;
  return watch;
}

enum daemon_verdict daemon_watch_step(struct daemon_watch *watch, const char *report, int64_t now_ms, struct err *err) {
  for (size_t i = 0; i < WATCHED_DAEMONS; i++) {
    struct watched_daemon *daemon = &watch->daemons[i];
    struct unit_report unit = read_unit(report, units[i].name);
    bool crashed = count_crashes(daemon, &unit, now_ms) > 0;

    if (crashed && daemon->crashes >= CRASH_LOOP_COUNT && now_ms - daemon->first_crash_ms >= CRASH_LOOP_MS)
      return broken(units[i].name, "is crash-looping", err);
    if (unit.failed && daemon->failed) /* a unit can pass through this state before an automatic restart */
      return broken(units[i].name, "has failed", err);
    if (!unit.running && now_ms - daemon->running_ms >= units[i].start_seconds * INT64_C(1000))
      return broken(units[i].name, "did not become ready in time", err);

    daemon->failed = unit.failed;
    if (unit.running)
      daemon->running_ms = now_ms;
    if (!unit.running || crashed)
      watch->unsettled_ms = now_ms;
  }
  return now_ms - watch->unsettled_ms >= SETTLE_MS ? DAEMONS_RUNNING : DAEMONS_STARTING;
}
