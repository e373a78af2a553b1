#include "orca-agent/helpers/update/rollback.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/packages/apt_source.h"
#include "common/text_elide.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/repository.h"

/* Earlier versions use the same layout, so either version can resume an interrupted update. */
#define BEFORE PACKAGE_RESULT_DIR "/before"
#define BEFORE_ORDER BEFORE "/for" /* "ORDER POSSIBLE", written last */

/* The BEFORE of the first request that failed without a rollback. Earlier versions ignore it. */
#define LAST_GOOD PACKAGE_RESULT_DIR "/last-good"
#define LAST_GOOD_ORDER LAST_GOOD "/for" /* removed first */

#define APT_CACHE "/var/cache/apt/archives"
#define LOCK_WAIT_MS (INT64_C(600) * 1000)

/* ---- files ---- */

/* Listing the contents also detects a truncated file. */
static bool is_intact(const char *path) {
  AUTO_BUF struct buf listing = BUF_INIT(16 << 20);
  return apt_run((const char *const[]){"dpkg-deb", "--contents", path, NULL}, &listing, NULL) == 0;
}

static bool find_package(const char *directory, const char *package, const char *version, char out[PATH_MAX]) {
  AUTO(globfree) glob_t found = {0};
  snprintf(out, PATH_MAX, "%s/%s_%s_*.deb", directory, package, version);
  if (glob(out, 0, NULL, &found) != 0)
    return false;

  snprintf(out, PATH_MAX, "%s", found.gl_pathv[0]);
  return true;
}

static bool is_kept(const char *package, const char *version) {
  char path[PATH_MAX];
  if (!find_package(KEPT_PACKAGES, package, version, path))
    return false;
  if (is_intact(path))
    return true;

  unlink(path);
  return false;
}

/* Whether BEFORE or LAST_GOOD also has the file. */
static bool is_linked(const char *path) {
  struct stat status;
  return lstat(path, &status) == 0 && S_ISREG(status.st_mode) && status.st_nlink > 1;
}

static void remove_other_versions(const char *directory, const char *version) {
  AUTO(globfree) glob_t found = {0};
  char pattern[PATH_MAX], wanted[PACKAGE_VERSION_MAX + 2];
  snprintf(pattern, sizeof pattern, "%s/*", directory);
  snprintf(wanted, sizeof wanted, "_%s_", version);
  if (glob(pattern, 0, NULL, &found) != 0)
    return;

  for (size_t i = 0; i < found.gl_pathc; i++)
    if (!strstr(found.gl_pathv[i], wanted) && !is_linked(found.gl_pathv[i]))
      file_remove_tree(found.gl_pathv[i]);
}

static int sync_matches(const char *pattern, struct err *err) {
  AUTO(globfree) glob_t found = {0};
  if (glob(pattern, 0, NULL, &found) != 0)
    return 0;

  for (size_t i = 0; i < found.gl_pathc; i++) {
    AUTO_CLOSE int fd = open(found.gl_pathv[i], O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fsync(fd) < 0)
      return err_errno(err, errno, "sync %s", found.gl_pathv[i]);
  }
  return 0;
}

/* Flushes the saved packages to disk, which cp and apt do not. BEFORE has only hard links, and is flushed when BEFORE_ORDER is written. */
static int sync_packages(struct err *err) {
  static const char *const patterns[] = {(KEPT_PACKAGES "/*.deb"),      (KEPT_PACKAGES),    PACKAGE_RESULT_DIR,
                                         (PACKAGE_JOINED_DIR "/*.deb"), PACKAGE_JOINED_DIR, (PACKAGE_JOINED_DIR "/..")};
  for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
    if (sync_matches(patterns[i], err) < 0)
      return -1;
  return 0;
}

/* ---- collecting ---- */

/* Each of these removes the packages that it has obtained from `missing`. */

static void drop_kept(struct installed *missing) {
  size_t left = 0;
  for (size_t i = 0; i < missing->count; i++)
    if (!is_kept(missing->names[i], missing->version))
      missing->names[left++] = missing->names[i];
  missing->count = left;
}

static int copy_from(const char *directory, struct installed *missing, struct err *err) {
  for (size_t i = 0; i < missing->count; i++) {
    char path[PATH_MAX];
    const char *const copy[] = {"cp", "--", path, (KEPT_PACKAGES), NULL};
    if (find_package(directory, missing->names[i], missing->version, path) && apt_run(copy, NULL, err) < 0)
      return -1;
  }

  drop_kept(missing);
  return 0;
}

/* A channel that lacks the version is no failure, so it does not hide the other channel's error. */
static void download_from(const char *channel, struct installed *missing, struct err *last_failure) {
  unsigned format;
  if (!missing->count || repository_open(channel, last_failure) < 0 || repository_state_format(missing->version, &format, NULL) < 0)
    return;

  for (size_t i = 0; i < missing->count; i++)
    (void)repository_download(missing->names[i], missing->version, KEPT_PACKAGES, last_failure);
  drop_kept(missing);
}

static int report_missing(const struct installed *missing, const struct err *last_failure, struct err *err) {
  AUTO_BUF struct buf names = BUF_INIT(256);
  for (size_t i = 0; i < missing->count; i++)
    buf_printf(&names, "%s%s", i ? ", " : "", missing->names[i]);

  char cause[150];
  text_format_elided(cause, sizeof cause, "%s", *last_failure->msg ? last_failure->msg : "not in the channel; see withdrawn/ in the repository");
  return err_set(err, ERR_NOT_FOUND,
                 "a rollback requires version %s of %s, which could not be downloaded (%s): copy the .deb files to %s on the node, then retry",
                 missing->version, buf_str(&names), cause, KEPT_PACKAGES);
}

int rollback_collect(const struct installed *now, const char *channel, struct err *err) {
  struct installed missing = *now;
  struct err last_failure = {0};
  char source[APT_SOURCE_MAX], own_channel[PACKAGE_CHANNEL_MAX];
  drop_kept(&missing);
  if (copy_from(APT_CACHE, &missing, err) < 0)
    return -1;

  apt_source_read(source);
  apt_source_channel(source, own_channel);
  download_from(own_channel, &missing, &last_failure);
  if (strcmp(channel, own_channel) != 0)
    download_from(channel, &missing, &last_failure);

  /* These come last, because their orca-master carries no packages. */
  if (copy_from(PACKAGE_CARRIED_DIR, &missing, err) < 0 || copy_from(PACKAGE_JOINED_DIR, &missing, err) < 0)
    return -1;
  return missing.count ? report_missing(&missing, &last_failure, err) : 0;
}

/* ---- the last good version ---- */

bool rollback_has_last_good(void) {
  return access(LAST_GOOD_ORDER, F_OK) == 0;
}

static void remove_last_good(void) {
  if (unlink(LAST_GOOD_ORDER) < 0 && errno != ENOENT)
    apt_log("failed to delete " LAST_GOOD_ORDER);
  file_remove_tree(LAST_GOOD);
}

int rollback_keep_last_good(const struct package_status *previous, struct err *err) {
  bool possible;
  if (!rollback_is_prepared(previous->number, &possible))
    return 0;

  if (previous->state == PACKAGE_DONE) { /* the cleanup was interrupted, or an earlier version finished the request */
    remove_last_good();
    return 0;
  }
  if (rollback_has_last_good() || strstr(previous->error, ROLLED_BACK) || strstr(previous->error, ROLLED_BACK_BY_EARLIER_RELEASE))
    return 0;

  remove_last_good();
  return rename(BEFORE, LAST_GOOD) < 0 ? err_errno(err, errno, "rename %s", BEFORE) : 0;
}

/* The file is PACKAGE.deb, or PACKAGE_VERSION_ARCHITECTURE.deb if an earlier version saved it. */
static bool find_last_good(const char *package, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, LAST_GOOD "/%s.deb", package);
  return access(out, F_OK) == 0 || find_package(LAST_GOOD, package, "*", out);
}

bool rollback_can_use_last_good(const struct installed *now) {
  char path[PATH_MAX];
  if (!rollback_has_last_good())
    return false;

  for (size_t i = 0; i < now->count; i++)
    if (!find_last_good(now->names[i], path) || !is_intact(path))
      return false;

  AUTO_BUF struct buf provides = BUF_INIT(4096);
  const char *const query[] = {"dpkg-deb", "--field", path, "Provides", NULL};
  return find_last_good("orca-common", path) && apt_run(query, &provides, NULL) == 0 &&
         installed_state_format(buf_str(&provides)) == now->state_format;
}

/* ---- rolling back ---- */

/* The saved orca-master may carry no packages. The API server then serves this copy to joining servers. */
static int copy_carried(struct err *err) {
  static const char *const copy[] = {"cp", "-rT", "--preserve=mode", PACKAGE_CARRIED_DIR, PACKAGE_JOINED_DIR, NULL};
  if (access(PACKAGE_CARRIED_DIR, F_OK) < 0)
    return 0;

  file_remove_tree(PACKAGE_JOINED_DIR);
  return apt_run(copy, NULL, err);
}

/* ROLLBACK_NONE links the packages that happen to be kept, because restoring a backup requires them. */
static int link_packages(const struct installed *now, enum rollback_target target, struct err *err) {
  for (size_t i = 0; i < now->count; i++) {
    const char *name = now->names[i];
    char path[PATH_MAX], saved[PATH_MAX];
    bool found = target == ROLLBACK_LAST_GOOD ? find_last_good(name, path) : find_package(KEPT_PACKAGES, name, now->version, path);
    if (!found && target == ROLLBACK_NONE)
      continue;

    snprintf(saved, sizeof saved, BEFORE "/%s.deb", name);
    if (!found || link(path, saved) < 0)
      return err_errno(err, errno, "%s", path);
  }
  return 0;
}

int rollback_prepare(const struct installed *now, uint64_t order, enum rollback_target target, struct err *err) {
  char text[32];
  file_remove_tree(BEFORE);
  if (file_mkdir_p(BEFORE, 0700, err) < 0 || link_packages(now, target, err) < 0)
    return -1;
  if (target == ROLLBACK_INSTALLED && copy_carried(err) < 0)
    return -1;
  if (sync_packages(err) < 0)
    return -1;

  snprintf(text, sizeof text, "%" PRIu64 " %d\n", order, target != ROLLBACK_NONE);
  return package_file_write(BEFORE_ORDER, text, err);
}

bool rollback_is_prepared(uint64_t order, bool *ret_possible) {
  char text[PACKAGE_TEXT_MAX], *end;
  if (package_file_read(BEFORE_ORDER, text, NULL) < 0 || strtoull(text, &end, 10) != order)
    return false;

  *ret_possible = strcmp(end, " 1\n") == 0;
  return true;
}

int rollback_run(struct err *err) {
  const char *argv[PACKAGES_MAX + 4] = {"dpkg", "--force-confold", "-i"};
  AUTO(globfree) glob_t found = {0};
  if (glob(BEFORE "/*.deb", 0, NULL, &found) != 0)
    return err_set(err, ERR_NOT_FOUND, "%s has no packages", BEFORE);

  for (size_t i = 0; i < found.gl_pathc && i < PACKAGES_MAX; i++)
    argv[3 + i] = found.gl_pathv[i];

  /* Unlike apt, dpkg has no option to wait for its lock. */
  int64_t deadline = monotonic_ms() + LOCK_WAIT_MS;
  while (apt_run(argv, NULL, err) < 0) {
    if (!strstr(err->msg, "was locked by") || monotonic_ms() >= deadline)
      return -1;
    nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
  }
  return 0;
}

void rollback_clean_up(const struct package_order *order, enum package_state result) {
  struct installed now;
  if (order->task != PACKAGE_ORCA || installed_read(&now, NULL) < 0)
    return;

  bool possible;
  bool may_be_broken = !now.consistent || (result != PACKAGE_DONE && strcmp(now.version, order->version) == 0);
  if (may_be_broken) {
    if (rollback_has_last_good() || rollback_is_prepared(order->number, &possible)) /* otherwise, no link protects the packages that worked */
      remove_other_versions(KEPT_PACKAGES, now.version);
    return;
  }

  if (result == PACKAGE_DONE)
    remove_last_good();
  file_remove_tree(BEFORE);
  remove_other_versions(KEPT_PACKAGES, now.version);
  if (!rollback_has_last_good())
    remove_other_versions(PACKAGE_JOINED_DIR, now.version);
}
