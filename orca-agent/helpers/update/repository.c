#include "orca-agent/helpers/update/repository.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/packages/apt_source.h"
#include "common/packages/version_order.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/installed.h"

#define QUERY_SOURCE PACKAGE_RESULT_DIR "/query.sources"
/* Options that make apt read only QUERY_SOURCE, and leave the system's cache alone. */
#define QUERY_OPTIONS source_option, "-o=Dir::Etc::sourceparts=-", "-o=Dir::Cache::pkgcache=", "-o=Dir::Cache::srcpkgcache="

static const char source_option[] = "-o=Dir::Etc::sourcelist=" QUERY_SOURCE;

static int write_source(const char *path, const char *channel, struct err *err) {
  char source[APT_SOURCE_MAX], changed[APT_SOURCE_MAX];
  if (!apt_source_read(source))
    return err_set(err, ERR_NOT_FOUND, "no package repository is configured: run the repository's install.sh, which creates %s", APT_SOURCE_FILE);
  if (!apt_source_with_channel(source, channel, changed))
    return err_set(err, ERR_TOO_LARGE, "%s is too long", APT_SOURCE_FILE);
  return package_file_write(path, changed, err);
}

int repository_stage_sources(const char *channel, struct err *err) {
  file_remove_tree(STAGED_SOURCES);
  if (file_mkdir_p(STAGED_SOURCES, 0755, err) < 0 || write_source(STAGED_SOURCES "/" APT_SOURCE_NAME, channel, err) < 0)
    return -1;

  AUTO(globfree) glob_t found = {0};
  if (glob(APT_SOURCE_DIR "/*", 0, NULL, &found) != 0)
    return err_set(err, ERR_IO, "%s cannot be listed", APT_SOURCE_DIR);

  for (size_t i = 0; i < found.gl_pathc; i++) {
    const char *source = found.gl_pathv[i];
    char path[PATH_MAX];
    snprintf(path, sizeof path, STAGED_SOURCES "%s", source + strlen(APT_SOURCE_DIR));
    if (strcmp(source, APT_SOURCE_FILE) != 0 && symlink(source, path) < 0)
      return err_errno(err, errno, "%s", path);
  }
  return 0;
}

int repository_subscribe(const char *channel, struct err *err) {
  return write_source(APT_SOURCE_FILE, channel, err);
}

int repository_open(const char *channel, struct err *err) {
  const char *const update[] = {
      "apt-get", "update", "-q", QUERY_OPTIONS, "-o=Acquire::Retries=3", "-o=APT::Get::List-Cleanup=0", "-o=APT::Update::Error-Mode=any", NULL};
  return write_source(QUERY_SOURCE, channel, err) < 0 ? -1 : apt_run(update, NULL, err);
}

int repository_state_format(const char *version, unsigned *ret, struct err *err) {
  char name[PACKAGE_VERSION_MAX + 16];
  snprintf(name, sizeof name, "orca-common=%s", version);
  const char *const show[] = {"apt-cache", "show", "--no-all-versions", QUERY_OPTIONS, name, NULL};
  AUTO_BUF struct buf out = BUF_INIT(1 << 20);
  if (apt_run(show, &out, NULL) < 0 || !strstr(buf_str(&out), "\nVersion: ")) /* apt-cache can succeed without a result */
    return err_set(err, ERR_NOT_FOUND, "the repository has no version %s", version);

  const char *field = strstr(buf_str(&out), "\nProvides: ");
  *ret = field ? installed_state_format(field + 1) : 0;
  return 0;
}

int repository_download(const char *package, const char *version, const char *directory, struct err *err) {
  char name[PACKAGE_VERSION_MAX + 32];
  snprintf(name, sizeof name, "%s=%s", package, version);
  const char *const download[] = {"env", "-C", directory, "apt-get", "download", "-q", QUERY_OPTIONS, "-o=APT::Sandbox::User=root", name, NULL};
  return apt_run(download, NULL, err);
}

int repository_find_newest(const char *channel, struct package_found *ret, struct err *err) {
  const char *const list[] = {"apt-cache", "madison", QUERY_OPTIONS, "orca-common", NULL};
  AUTO_BUF struct buf out = BUF_INIT(1 << 20);
  struct installed now;
  unsigned format = 0;
  if (installed_read(&now, err) < 0 || repository_open(channel, err) < 0 || apt_run(list, &out, err) < 0)
    return -1;

  /* " orca-common | 0.2.0-1 | https://… stable/main amd64 Packages", newest first */
  if (sscanf(buf_str(&out), " orca-common | %63s |", ret->newest) != 1 || !package_version_valid(ret->newest))
    return err_set(err, ERR_NOT_FOUND, "the repository's channel %s has no packages", channel);
  if (repository_state_format(ret->newest, &format, err) < 0)
    return -1;

  ret->newer = version_compare(ret->newest, now.version) > 0;
  snprintf(ret->installed, sizeof ret->installed, "%s", now.version);
  if (ret->newer && format > now.state_format)
    snprintf(ret->remark, sizeof ret->remark, "this version changes the cluster state format: a downgrade requires restoring a backup");
  return 0;
}
