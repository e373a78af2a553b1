#include "orca-agent/helpers/update/orca_version.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "orca-agent/helpers/update/apt.h"

#define BEFORE "before"        /* the folder with the packages that were there before; in PACKAGE_RESULT_DIR, the current folder */
#define BEFORE_OF "before/for" /* the order for which they were saved: written last */
#define START_SECONDS 60       /* that daemons have to run */
#define CONFIRM_SECONDS 180    /* that a master has to confirm */
#define PACKAGES_MAX 5u

static const char *const packages[PACKAGES_MAX] = {"orca-common", "orca-worker", "orca-master", "orcactl", "orca-wasm"};

struct installed {
  bool there[PACKAGES_MAX];
  char version[PACKAGE_VERSION_MAX]; /* of orca-common, whose version the others have */
  bool same;                         /* all have it, and none is half installed */
  unsigned state_format;
};

/* ---- what is there ---- */

/* The number of the state's format, from "orca-state (= 4)" in the field Provides. 0: none. */
static unsigned format_of(const char *provides) {
  unsigned number;
  const char *at = strstr(provides, "orca-state (= ");
  return at && at < provides + strcspn(provides, "\n") && sscanf(at, "orca-state (= %9u)", &number) == 1 ? number : 0;
}

static int read_installed(struct installed *ret, struct err *err) {
  static const char *const query[] = {"dpkg-query", "-W", "-f", "${Package} ${Version} ${db:Status-Status} ${Provides}\n", "orca*", NULL};
  struct buf out = BUF_INIT(65536);
  char name[64], version[PACKAGE_VERSION_MAX], status[32], first[PACKAGE_VERSION_MAX] = "";
  *ret = (struct installed){.same = true};
  int rc = apt_run(query, &out, err), used;
  for (const char *at = buf_str(&out); rc == 0 && *at; at += strcspn(at, "\n") + (at[strcspn(at, "\n")] == '\n')) {
    if (sscanf(at, "%63s %63s %31s %n", name, version, status, &used) != 3)
      continue;
    for (size_t i = 0; i < PACKAGES_MAX; i++) {
      if (strcmp(name, packages[i]) != 0 || strcmp(status, "not-installed") == 0 || strcmp(status, "config-files") == 0)
        continue;
      ret->there[i] = true;
      ret->same = ret->same && strcmp(status, "installed") == 0 && (!*first || strcmp(first, version) == 0);
      snprintf(first, sizeof first, "%s", version);
      if (i == 0) {
        snprintf(ret->version, sizeof ret->version, "%s", version);
        ret->state_format = format_of(at + used);
      }
    }
  }
  buf_free(&out);
  return rc < 0 || *ret->version ? rc : err_set(err, ERR_NOT_FOUND, "orca was not installed from packages on this node");
}

/* The words "Suites: CHANNEL" in the repository's source. */
static int set_channel(const char *channel, struct err *err) {
  char line[600], text[PACKAGE_TEXT_MAX] = "";
  size_t len = 0;
  FILE *f = fopen(APT_SOURCE, "re");
  if (!f)
    return err_set(err, ERR_NOT_FOUND, "no package repository is configured: run the repository's install.sh, which creates %s", APT_SOURCE);
  while (fgets(line, sizeof line, f) && len < sizeof text)
    len += (size_t)(strncmp(line, "Suites:", 7) == 0 ? snprintf(text + len, sizeof text - len, "Suites: %s\n", channel)
                                                     : snprintf(text + len, sizeof text - len, "%s", line));
  (void)fclose(f);
  return len < sizeof text ? package_file_write(APT_SOURCE, text, err) : err_set(err, ERR_TOO_LARGE, "%s is too long", APT_SOURCE);
}

/* Reads the repository's lists, and no others. */
static int update_lists(const char *channel, struct err *err) {
  static const char *const update[] = {"apt-get",
                                       "update",
                                       "-q",
                                       "-o",
                                       "Acquire::Retries=3",
                                       "-o",
                                       "Dir::Etc::sourcelist=sources.list.d/orca.sources",
                                       "-o",
                                       "Dir::Etc::sourceparts=-",
                                       "-o",
                                       "APT::Get::List-Cleanup=0",
                                       "-o",
                                       "APT::Update::Error-Mode=any",
                                       NULL};
  return set_channel(channel, err) < 0 ? -1 : apt_run(update, NULL, err);
}

/* The number of the state's format of a version that can be installed. ERR_NOT_FOUND: there is no such version. */
static int read_format(const char *version, unsigned *ret, struct err *err) {
  char name[PACKAGE_VERSION_MAX + 16];
  snprintf(name, sizeof name, "orca-common=%s", version);
  const char *const show[] = {"apt-cache", "show", "--no-all-versions", name, NULL};
  struct buf out = BUF_INIT(1 << 20);
  if (apt_run(show, &out, NULL) < 0 || !strstr(buf_str(&out), "\nVersion: ")) { /* it can end well without having found any */
    buf_free(&out);
    return err_set(err, ERR_NOT_FOUND, "the repository has no version %s", version);
  }
  const char *field = strstr(buf_str(&out), "\nProvides: ");
  *ret = field ? format_of(field + 11) : 0;
  buf_free(&out);
  return 0;
}

int orca_version_find(const char *channel, struct package_found *ret, struct err *err) {
  static const char *const list[] = {"apt-cache", "madison", "orca-common", NULL};
  struct installed now;
  struct buf out = BUF_INIT(1 << 20);
  unsigned format;
  if (read_installed(&now, err) < 0 || update_lists(channel, err) < 0)
    return -1;
  int rc = apt_run(list, &out, err);
  /* " orca-common | 0.2.0-1 | https://… stable/main amd64 Packages", newest first */
  if (rc == 0 && (sscanf(buf_str(&out), " orca-common | %63s |", ret->newest) != 1 || !package_version_valid(ret->newest)))
    rc = err_set(err, ERR_NOT_FOUND, "the repository's channel %s has no packages", channel);
  buf_free(&out);
  if (rc < 0 || read_format(ret->newest, &format, err) < 0)
    return -1;
  const char *const compare[] = {"dpkg", "--compare-versions", ret->newest, "gt", now.version, NULL};
  ret->newer = apt_run(compare, NULL, NULL) == 0;
  snprintf(ret->installed, sizeof ret->installed, "%s", now.version);
  if (ret->newer && format > now.state_format)
    snprintf(ret->remark, sizeof ret->remark, "this version changes the cluster state format: a downgrade requires restoring a backup");
  return 0;
}

/* ---- the way back ---- */

/* Packages that a master carries for machines that join, or that this machine was installed from. */
static int copy_carried(const char *package, const char *version, struct err *err) {
  static const char *const folders[] = {"/usr/share/orca/packages", "/var/lib/orca/packages"};
  char begin[160];
  snprintf(begin, sizeof begin, "%s_%s_", package, version);
  for (size_t i = 0; i < 2; i++) {
    DIR *dir = opendir(folders[i]);
    for (const struct dirent *entry; dir && (entry = readdir(dir));) {
      char path[PATH_MAX];
      if (strncmp(entry->d_name, begin, strlen(begin)) != 0)
        continue;
      snprintf(path, sizeof path, "%s/%s", folders[i], entry->d_name);
      closedir(dir);
      const char *const copy[] = {"cp", "--", path, BEFORE, NULL};
      return apt_run(copy, NULL, err);
    }
    if (dir)
      closedir(dir);
  }
  return err_set(err, ERR_NOT_FOUND, "%s %s is required for rollback but is not in the repository: copy its .deb to %s", package, version,
                 folders[1]);
}

/* Into the current folder. */
static int download(const struct installed *now, struct err *err) {
  const char *argv[PACKAGES_MAX + 6] = {"apt-get", "download", "-q", "-o", "APT::Sandbox::User=root"};
  char names[PACKAGES_MAX][PACKAGE_VERSION_MAX + 32];
  for (size_t i = 0, count = 5; i < PACKAGES_MAX; i++) {
    snprintf(names[i], sizeof names[i], "%s=%s", packages[i], now->version);
    if (now->there[i])
      argv[count++] = names[i];
  }
  return apt_run(argv, NULL, err);
}

static int save(const struct installed *now, uint64_t order, bool can_return, struct err *err) {
  static const char *const clear[] = {"rm", "-rf", BEFORE, NULL};
  char text[32];
  if (apt_run(clear, NULL, err) < 0)
    return -1;
  if (mkdir(BEFORE, 0700) < 0 || chdir(BEFORE) < 0)
    return err_errno(err, errno, "%s/%s", PACKAGE_RESULT_DIR, BEFORE);
  int rc = download(now, err);
  if (chdir(PACKAGE_RESULT_DIR) < 0)
    return err_errno(err, errno, "%s", PACKAGE_RESULT_DIR);
  for (size_t i = 0; rc < 0 && i < PACKAGES_MAX; i++)
    if (now->there[i] && copy_carried(packages[i], now->version, err) < 0)
      return -1;
  snprintf(text, sizeof text, "%" PRIu64 " %d\n", order, can_return);
  return package_file_write(BEFORE_OF, text, err);
}

/* An earlier process may have been ended in the middle of this order. */
static bool is_saved(uint64_t order, bool *ret_can_return) {
  char text[PACKAGE_TEXT_MAX], *end;
  if (package_file_read(BEFORE_OF, text, NULL) < 0 || strtoull(text, &end, 10) != order)
    return false;
  *ret_can_return = strcmp(end, " 1\n") == 0;
  return true;
}

static int go_back(struct err *err) {
  const char *argv[PACKAGES_MAX + 4] = {"dpkg", "--force-confold", "-i"};
  char paths[PACKAGES_MAX][NAME_MAX + 16];
  size_t count = 0;
  DIR *dir = opendir(BEFORE);
  for (const struct dirent *entry; dir && count < PACKAGES_MAX && (entry = readdir(dir));) {
    size_t len = strlen(entry->d_name);
    if (len < 5 || strcmp(entry->d_name + len - 4, ".deb") != 0)
      continue;
    snprintf(paths[count], sizeof paths[count], BEFORE "/%s", entry->d_name);
    argv[3 + count] = paths[count];
    count++;
  }
  if (dir)
    closedir(dir);
  return apt_run(argv, NULL, err);
}

/* ---- the new version ---- */

static int install(const struct installed *now, const char *version, struct err *err) {
  const char *argv[PACKAGES_MAX + 16] = {"apt-get",
                                         "install",
                                         "-y",
                                         "-q",
                                         "--no-install-recommends",
                                         "--allow-downgrades",
                                         "--allow-change-held-packages",
                                         "-o",
                                         "DPkg::Lock::Timeout=600",
                                         "-o",
                                         "Dpkg::Options::=--force-confold"};
  char names[PACKAGES_MAX][PACKAGE_VERSION_MAX + 32];
  size_t count = 11;
  for (size_t i = 0; i < PACKAGES_MAX; i++) {
    snprintf(names[i], sizeof names[i], "%s=%s", packages[i], version);
    if (now->there[i])
      argv[count++] = names[i];
  }
  return apt_run(argv, NULL, err);
}

/* Whether each daemon runs that was started on this machine. Those that were never started are "inactive". */
static bool daemons_run(void) {
  static const char *const argv[] = {"systemctl",      "show",           "--value",    "-p",          "ActiveState", "orca-store",
                                     "orca-apiserver", "orca-scheduler", "orca-agent", "orca-keeper", "orca-proxy",  NULL};
  struct buf out = BUF_INIT(4096);
  bool ok = apt_run(argv, &out, NULL) == 0 && !strstr(buf_str(&out), "activating") && !strstr(buf_str(&out), "failed");
  buf_free(&out);
  return ok;
}

static bool is_confirmed(uint64_t order) {
  char text[PACKAGE_TEXT_MAX];
  return package_file_read(PACKAGE_CONFIRMED_FILE, text, NULL) == 0 && strtoull(text, NULL, 10) == order;
}

static int write_state(uint64_t order, enum package_state state, struct err *err) {
  char text[PACKAGE_TEXT_MAX];
  package_status_print(&(struct package_status){.number = order, .state = state}, text);
  return package_file_write(PACKAGE_STATUS_FILE, text, err);
}

static int check(uint64_t order, struct err *err) {
  unsigned well = 0;
  for (unsigned i = 0; well < 3; i++) {
    well = daemons_run() ? well + 1 : 0;
    if (i >= START_SECONDS * 4)
      return err_set(err, ERR_TIMEOUT, "a daemon failed to start: see `journalctl -u 'orca-*'` on the node");
    nanosleep(&(struct timespec){.tv_nsec = 250000000}, NULL);
  }
  if (write_state(order, PACKAGE_CHECKING, err) < 0)
    return -1;
  for (unsigned i = 0; i < CONFIRM_SECONDS * 5; i++) {
    if (is_confirmed(order))
      return 0;
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
  }
  return err_set(err, ERR_TIMEOUT, "no master confirmed within 3 minutes that the node is healthy");
}

int orca_version_status(const struct package_status *about, struct err *err) {
  char text[PACKAGE_TEXT_MAX];
  struct package_status before;
  if (package_file_read(PACKAGE_STATUS_FILE, text, NULL) == 0 && package_status_parse(text, &before, NULL) == 0 && before.number == about->number)
    return 0;
  return write_state(about->number, PACKAGE_INSTALLING, err);
}

int orca_version_install(const struct package_order *order, struct err *err) {
  struct installed now;
  unsigned format;
  bool can_return;
  struct err why;
  apt_repair();
  if (read_installed(&now, err) < 0)
    return -1;
  if (!is_saved(order->number, &can_return)) {
    if (now.same && strcmp(now.version, order->version) == 0)
      return 0;
    if (update_lists(order->channel, err) < 0 || read_format(order->version, &format, err) < 0)
      return -1;
    if (format < now.state_format)
      return err_set(err, ERR_UNSUPPORTED, "version %s cannot read the cluster state written by %s: restore a backup instead", order->version,
                     now.version);
    can_return = format == now.state_format;
    if (save(&now, order->number, can_return, err) < 0)
      return -1;
  }
  if (install(&now, order->version, err) == 0 && check(order->number, err) == 0)
    return 0;
  why = *err;
  if (!can_return)
    return err_set(err, why.code, "%.300s. The node remains on %s because the state format has changed", why.msg, order->version);
  if (go_back(err) < 0)
    return err_context(err, "%.200s; the rollback also failed", why.msg);
  return err_set(err, why.code, "%.300s. Rolled back to the previous version", why.msg);
}
