#include "orca-agent/builds/build_cgroup.h"

#include <stdio.h>
#include <string.h>

#define GROUP_MAX 2048

static bool lists(const char *list, const char *name) {
  for (size_t len; *list; list += len + (list[len] == ',')) {
    len = strcspn(list, ",");
    if (len == strlen(name) && strncmp(list, name, len) == 0)
      return true;
  }
  return false;
}

/* Lines are "4:cpu,cpuacct:/path" in version 1 and "0::/path" in version 2. With both, version 2 has the controllers that version 1 has not.
 * Returns the version, or 0 without a group. The root's path is "". */
static int group_of(const char *text, const char *controller, char out[GROUP_MAX]) {
  int version = 0;
  for (size_t len; *text && version != 1; text += len + (text[len] == '\n')) {
    char line[GROUP_MAX];
    len = strcspn(text, "\n");
    snprintf(line, sizeof line, "%.*s", len < sizeof line ? (int)len : 0, text);
    char *controllers = strchr(line, ':'), *path = controllers ? strchr(++controllers, ':') : NULL;
    if (!path || path[1] != '/' || strstr(path, "/.."))
      continue;
    *path++ = 0;
    if (*controllers && !lists(controllers, controller))
      continue;
    version = *controllers ? 1 : 2;
    snprintf(out, GROUP_MAX, "%s", path[1] ? path : "");
  }
  return version;
}

static void to_parent(char *path) {
  char *slash = strrchr(path, '/');
  if (slash)
    *slash = 0;
}

int build_cgroup_find(const char *controller, const char *container, const char *dockerd, struct build_cgroup *ret, struct err *err) {
  char group[GROUP_MAX];
  int version = group_of(container, controller, group);
  if (!version || !*group)
    return err_set(err, ERR_UNSUPPORTED, "the %s cgroup controller is not available to containers", controller);
  const char *suffix = strrchr(group, '.');
  bool systemd = suffix && strcmp(suffix, ".scope") == 0;
  if (systemd && group_of(dockerd, controller, group) != version)
    return err_set(err, ERR_NOT_FOUND, "the cgroup of dockerd was not found");
  if (!systemd || version == 2)
    to_parent(group);
  *ret = (struct build_cgroup){.v2 = version == 2, .shared = systemd};
  snprintf(ret->path, sizeof ret->path, "%s%.20s%.2047s%s", ret->v2 ? "" : "/", ret->v2 ? "" : controller, group, systemd ? "" : "/buildkit");
  return 0;
}

bool build_cgroup_is_step(const char *name) {
  return strstr(name, ".slice:docker:") != NULL;
}
