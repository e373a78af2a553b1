#include "orca-agent/helpers/update/installed.h"

#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "orca-agent/helpers/update/apt.h"

static const char *const packages[PACKAGES_MAX] = {"orca-common", "orca-worker", "orca-master", "orcactl", "orca-wasm"};

unsigned installed_state_format(const char *provides) {
  unsigned number;
  const char *at = strstr(provides, "orca-state (= ");
  return at && at < provides + strcspn(provides, "\n") && sscanf(at, "orca-state (= %9u)", &number) == 1 ? number : 0;
}

/* listing: lines of "\nNAME VERSION STATUS PROVIDES". orca-common must be added first. */
static void add_package(struct installed *all, const char *listing, const char *name) {
  char start[32], version[PACKAGE_VERSION_MAX], status[32];
  snprintf(start, sizeof start, "\n%s ", name);
  const char *line = strstr(listing, start);
  if (!line || sscanf(line + strlen(start), "%63[^ ] %31s", version, status) != 2)
    return;
  if (strcmp(status, "not-installed") == 0 || strcmp(status, "config-files") == 0)
    return;

  if (strcmp(name, "orca-common") == 0) {
    snprintf(all->version, sizeof all->version, "%s", version);
    all->state_format = installed_state_format(line + 1);
  }
  all->names[all->count++] = name;
  all->consistent &= strcmp(status, "installed") == 0 && strcmp(version, all->version) == 0;
}

int installed_read(struct installed *ret, struct err *err) {
  static const char *const query[] = {"dpkg-query", "-W", "-f", "\n${Package} ${Version} ${db:Status-Status} ${Provides}", "orca*", NULL};
  AUTO_BUF struct buf out = BUF_INIT(65536);
  *ret = (struct installed){.consistent = true};
  if (apt_run(query, &out, err) < 0)
    return -1;

  for (size_t i = 0; i < PACKAGES_MAX; i++)
    add_package(ret, buf_str(&out), packages[i]);
  return *ret->version ? 0 : err_set(err, ERR_NOT_FOUND, "orca was not installed from packages on this node");
}
