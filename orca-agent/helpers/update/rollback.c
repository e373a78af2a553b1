#include "orca-agent/helpers/update/rollback.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/packages/apt_source.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/repository.h"

/* Earlier versions use the same layout, so either version can resume an interrupted update. */
#define BEFORE PACKAGE_RESULT_DIR "/before"
#define BEFORE_ORDER BEFORE "/for" /* "ORDER POSSIBLE", written last */

#define APT_CACHE "/var/cache/apt/archives"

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

static void remove_other_versions(const char *directory, const char *version) {
  AUTO(globfree) glob_t found = {0};
  char pattern[PATH_MAX], wanted[PACKAGE_VERSION_MAX + 2];
  snprintf(pattern, sizeof pattern, "%s/*", directory);
  snprintf(wanted, sizeof wanted, "_%s_", version);
  if (glob(pattern, 0, NULL, &found) != 0)
    return;

  for (size_t i = 0; i < found.gl_pathc; i++)
    if (!strstr(found.gl_pathv[i], wanted))
      file_remove_tree(found.gl_pathv[i]);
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

static void download_from(const char *channel, struct installed *missing) {
  if (!missing->count || repository_open(channel, NULL) < 0)
    return;

  for (size_t i = 0; i < missing->count; i++)
    (void)repository_download(missing->names[i], missing->version, KEPT_PACKAGES, NULL);
  drop_kept(missing);
}

static int report_missing(const struct installed *missing, struct err *err) {
  AUTO_BUF struct buf names = BUF_INIT(256);
  for (size_t i = 0; i < missing->count; i++)
    buf_printf(&names, "%s%s", i ? ", " : "", missing->names[i]);
  return err_set(err, ERR_NOT_FOUND,
                 "a rollback requires version %s of %s, which could not be downloaded: copy the .deb files to %s on the node, then retry",
                 missing->version, buf_str(&names), KEPT_PACKAGES);
}

int rollback_collect(const struct installed *now, const char *channel, struct err *err) {
  struct installed missing = *now;
  char source[APT_SOURCE_MAX], own_channel[PACKAGE_CHANNEL_MAX];
  drop_kept(&missing);
  if (copy_from(APT_CACHE, &missing, err) < 0)
    return -1;

  apt_source_read(source);
  apt_source_channel(source, own_channel);
  download_from(own_channel, &missing);
  if (strcmp(channel, own_channel) != 0)
    download_from(channel, &missing);

  /* These come last, because their orca-master carries no packages. */
  if (copy_from(PACKAGE_CARRIED_DIR, &missing, err) < 0 || copy_from(PACKAGE_JOINED_DIR, &missing, err) < 0)
    return -1;
  return missing.count ? report_missing(&missing, err) : 0;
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

static int link_packages(const struct installed *now, struct err *err) {
  for (size_t i = 0; i < now->count; i++) {
    char path[PATH_MAX], target[PATH_MAX];
    snprintf(target, sizeof target, BEFORE "/%s.deb", now->names[i]);
    if (!find_package(KEPT_PACKAGES, now->names[i], now->version, path) || link(path, target) < 0)
      return err_errno(err, errno, "%s", path);
  }
  return 0;
}

int rollback_prepare(const struct installed *now, uint64_t order, bool possible, struct err *err) {
  char text[32];
  file_remove_tree(BEFORE);
  if (file_mkdir_p(BEFORE, 0700, err) < 0)
    return -1;
  if (possible && (link_packages(now, err) < 0 || copy_carried(err) < 0))
    return -1;

  snprintf(text, sizeof text, "%" PRIu64 " %d\n", order, possible);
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
  return apt_run(argv, NULL, err);
}

void rollback_clean_up(void) {
  struct installed now;
  if (installed_read(&now, NULL) < 0 || !now.consistent)
    return;

  file_remove_tree(BEFORE);
  remove_other_versions(KEPT_PACKAGES, now.version);
  remove_other_versions(PACKAGE_JOINED_DIR, now.version);
}
