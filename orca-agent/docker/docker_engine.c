#include "orca-agent/docker/docker_engine.h"

#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "common/toml/toml.h"

/* "1.41" → 41; 0: not a version of the Engine API. */
static unsigned minor_of(const char *text) {
  unsigned minor = 0;
  int end = 0;
  return sscanf(text, "1.%3u%n", &minor, &end) == 1 && !text[end] ? minor : 0;
}

static bool is_podman(const json_t *version) {
  json_each(component, json_object_get(version, "Components")) {
    if (strstr(json_text(component, "Name"), "Podman"))
      return true;
  }
  return false;
}

int docker_engine_version(const json_t *version, struct docker_engine *engine, struct err *err) {
  const char *name = json_text(version, "Version");
  if (!*name)
    return err_set(err, ERR_INVALID, "the socket is not a Docker socket");
  if (is_podman(version))
    return err_set(err, ERR_UNSUPPORTED,
                   "this is a Podman socket, but orca requires Docker Engine: install Docker, and set `docker` in node.toml to its socket");
  unsigned newest = minor_of(json_text(version, "ApiVersion")), oldest = minor_of(json_text(version, "MinAPIVersion"));
  if (newest && newest < DOCKER_API_OLDEST)
    return err_set(err, ERR_UNSUPPORTED, "Docker %.40s is too old (API 1.%u, orca requires 1.%u): install Docker 20.10 or newer", name, newest,
                   DOCKER_API_OLDEST);
  if (oldest > DOCKER_API_NEWEST)
    return err_set(err, ERR_UNSUPPORTED, "Docker %.40s no longer supports orca's API version (1.%u, minimum 1.%u): install a newer orca", name,
                   DOCKER_API_NEWEST, oldest);
  *engine = (struct docker_engine){.api = !newest ? DOCKER_API_OLDEST : newest < DOCKER_API_NEWEST ? newest : DOCKER_API_NEWEST};
  snprintf(engine->version, sizeof engine->version, "%s", name);
  return 0;
}

int docker_engine_info(const json_t *info, struct docker_engine *engine, struct err *err) {
  json_int_t cores = json_int(info, "NCPU");
  engine->cores = cores > 0 && cores <= UINT16_MAX ? (uint32_t)cores : 0;
  engine->remaps_users = false;
  snprintf(engine->root, sizeof engine->root, "%s", json_text(info, "DockerRootDir"));
  engine->systemd_groups = strcmp(json_text(info, "CgroupDriver"), "systemd") == 0;
  engine->containerd_store = false;
  engine->image_root[0] = 0;
  json_each(pair, json_object_get(info, "DriverStatus")) {
    engine->containerd_store |= strstr(json_as_text(json_array_get(pair, 1)), "io.containerd.snapshotter") != NULL;
  }
  json_each(option, json_object_get(info, "SecurityOptions")) {
    const char *text = json_string_value(option);
    if (text && strncmp(text, "name=rootless", 13) == 0)
      return err_set(err, ERR_UNSUPPORTED,
                     "rootless Docker is not supported because the host cannot reach its containers: start the system Docker daemon, and set "
                     "`docker` in node.toml to its socket");
    if (text && strncmp(text, "name=userns", 11) == 0)
      engine->remaps_users = true;
  }
  if (!engine->remaps_users)
    return 0;
  /* With userns-remap the data folder is named UID.GID, the ids that root is mapped to. */
  const char *root = json_text(info, "DockerRootDir"), *slash = strrchr(root, '/');
  unsigned gid;
  int end = 0;
  if (!slash || sscanf(slash, "/%9u.%9u%n", &engine->root_uid, &gid, &end) != 2 || slash[end])
    return err_set(err, ERR_UNSUPPORTED, "Docker uses userns-remap, but the ID mapping cannot be determined from its root directory %.100s", root);
  return 0;
}

void docker_engine_containerd(const char *config, struct docker_engine *engine) {
  if (!engine->containerd_store)
    return;
  struct toml_doc *doc = toml_parse(config, strlen(config), NULL, NULL);
  const struct toml_value *root = toml_get(toml_root(doc), "root");
  bool is_set = root && root->type == TOML_STRING && *root->string.data == '/';
  snprintf(engine->image_root, sizeof engine->image_root, "%.255s", is_set ? root->string.data : "/var/lib/containerd");
  toml_free(doc);
}
