#include "orca-agent/helpers/update/orca_version.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/file.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/daemon_watch.h"
#include "orca-agent/helpers/update/repository.h"
#include "orca-agent/helpers/update/rollback.h"

#define CONFIRM_MS (INT64_C(180) * 1000)
#define OBSERVE_MS (INT64_C(30) * 1000)

static enum daemon_verdict poll_daemons(struct daemon_watch *watch, struct err *err) {
  AUTO_BUF struct buf report = BUF_INIT(4096);
  const char *command[DAEMON_WATCH_ARGUMENTS];
  daemon_watch_command(command);

  nanosleep(&(struct timespec){.tv_nsec = 250000000}, NULL);
  bool reported = apt_run(command, &report, NULL) == 0;
  return daemon_watch_step(watch, reported ? buf_str(&report) : "", monotonic_ms(), err);
}

static enum daemon_verdict wait_for_daemons(struct daemon_watch *watch, struct err *err) {
  enum daemon_verdict verdict = DAEMONS_STARTING;
  *watch = daemon_watch_begin(monotonic_ms());
  while (verdict == DAEMONS_STARTING)
    verdict = poll_daemons(watch, err);
  return verdict;
}

/* ---- installing ---- */

/* download_only: fetches all packages and their new dependencies, and changes nothing. */
static int run_apt(const struct installed *now, const struct package_order *order, bool download_only, struct err *err) {
  if (repository_stage_sources(order->channel, err) < 0)
    return -1;

  static const char archives[] = "-o=Dir::Cache::archives=" KEPT_PACKAGES;
  static const char sources[] = "-o=Dir::Etc::sourceparts=" STAGED_SOURCES;
  const char *argv[PACKAGES_MAX + 16] = {"apt-get",
                                         "install",
                                         "-y",
                                         "-q",
                                         "--no-install-recommends",
                                         "--allow-downgrades",
                                         "--allow-change-held-packages",
                                         "-o=DPkg::Lock::Timeout=600",
                                         "-o=Dpkg::Options::=--force-confold",
                                         "-o=APT::Keep-Downloaded-Packages=true",
                                         archives,
                                         sources};
  char names[PACKAGES_MAX][PACKAGE_VERSION_MAX + 32];
  size_t count = 0;
  while (argv[count])
    count++;

  if (download_only)
    argv[count++] = "--download-only";
  for (size_t i = 0; i < now->count; i++) {
    snprintf(names[i], sizeof names[i], "%s=%s", now->names[i], order->version);
    argv[count++] = names[i];
  }
  return apt_run(argv, NULL, err);
}

/* A crash-looping daemon also runs for a moment, so one good report is not enough. */
static bool is_broken(const struct installed *now) {
  struct daemon_watch watch;
  struct err ignored;
  if (!now->consistent || wait_for_daemons(&watch, &ignored) == DAEMONS_BROKEN)
    return true;

  for (int64_t deadline = monotonic_ms() + OBSERVE_MS; monotonic_ms() < deadline;)
    if (poll_daemons(&watch, &ignored) == DAEMONS_BROKEN)
      return true;
  return false;
}

/* Prefers the installed version unless it is broken or being retried, because the packages in last-good/ may be months older. */
static enum rollback_target choose_rollback(const struct installed *now, const struct package_order *order, unsigned new_format) {
  if (new_format != now->state_format)
    return ROLLBACK_NONE;

  bool repeats_failed_version = rollback_has_last_good() && strcmp(now->version, order->version) == 0;
  if (rollback_can_use_last_good(now) && (repeats_failed_version || is_broken(now)))
    return ROLLBACK_LAST_GOOD;
  return repeats_failed_version ? ROLLBACK_NONE : ROLLBACK_INSTALLED;
}

/* Obtains everything that the installation and its rollback need. */
static int prepare(const struct installed *now, const struct package_order *order, bool *ret_can_roll_back, struct err *err) {
  unsigned format;
  if (repository_open(order->channel, err) < 0 || repository_state_format(order->version, &format, err) < 0)
    return -1;
  if (format < now->state_format)
    return err_set(err, ERR_UNSUPPORTED, "version %s cannot read the cluster state written by %s: restore a backup instead", order->version,
                   now->version);

  enum rollback_target target = choose_rollback(now, order, format);
  *ret_can_roll_back = target != ROLLBACK_NONE;
  if (target == ROLLBACK_INSTALLED && rollback_collect(now, order->channel, err) < 0)
    return -1;
  if (run_apt(now, order, true, err) < 0)
    return err_context(err, "nothing was installed");
  return rollback_prepare(now, order->number, target, err);
}

/* ---- checking ---- */

static bool is_confirmed(uint64_t order) {
  char text[PACKAGE_TEXT_MAX];
  return package_file_read(PACKAGE_CONFIRMED_FILE, text, NULL) == 0 && strtoull(text, NULL, 10) == order;
}

static int write_state(uint64_t order, enum package_state state, struct err *err) {
  char text[PACKAGE_TEXT_MAX];
  package_status_print(&(struct package_status){.number = order, .state = state}, text);
  return package_file_write(PACKAGE_STATUS_FILE, text, err);
}

/* Waits until the daemons run, and keeps watching them until a master confirms. */
static int check(uint64_t order, struct err *err) {
  struct daemon_watch watch;
  if (wait_for_daemons(&watch, err) == DAEMONS_BROKEN || write_state(order, PACKAGE_CHECKING, err) < 0)
    return -1;

  for (int64_t deadline = monotonic_ms() + CONFIRM_MS; monotonic_ms() < deadline;) {
    enum daemon_verdict verdict = poll_daemons(&watch, err);
    if (verdict == DAEMONS_BROKEN)
      return -1;
    if (verdict == DAEMONS_RUNNING && is_confirmed(order))
      return 0;
  }
  return err_set(err, ERR_TIMEOUT, "no master confirmed within 3 minutes that the node is healthy");
}

/* ---- the request ---- */

/* Adds the outcome to the failure in `err`. Returns -1. */
static int recover(const struct package_order *order, bool can_roll_back, struct err *err) {
  struct err why = *err;
  struct installed now;
  if (installed_read(&now, NULL) == 0 && now.consistent && strcmp(now.version, order->version) != 0)
    return err_context(err, "nothing was installed");
  if (!can_roll_back)
    return err_set(err, why.code, "%.300s. The node remains on %s because no saved version is complete and has its state format", why.msg,
                   order->version);
  if (rollback_run(err) < 0)
    return err_context(err, "%.200s; the rollback also failed", why.msg);
  return err_set(err, why.code, "%.300s. " ROLLED_BACK, why.msg);
}

int orca_version_install(const struct package_order *order, struct err *err) {
  struct installed now;
  bool can_roll_back = false;
  apt_repair();
  if (installed_read(&now, err) < 0 || file_mkdir_p(KEPT_PACKAGES, 0755, err) < 0)
    return -1;

  if (!rollback_is_prepared(order->number, &can_roll_back)) {
    if (now.consistent && strcmp(now.version, order->version) == 0 && !rollback_has_last_good())
      return 0;
    if (prepare(&now, order, &can_roll_back, err) < 0)
      return -1;
  } else if (repository_open(order->channel, err) < 0) { /* another apt may have deleted the channel's index meanwhile */
    apt_log(err->msg);
  }

  if (run_apt(&now, order, false, err) < 0 || check(order->number, err) < 0)
    return recover(order, can_roll_back, err);

  /* Failing to save the channel does not fail the update, because every request specifies its channel. */
  if (repository_subscribe(order->channel, err) < 0)
    apt_log(err->msg);
  return 0;
}
