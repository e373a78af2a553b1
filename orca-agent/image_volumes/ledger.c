#include "orca-agent/image_volumes/ledger.h"

#include <errno.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/loop.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "orca-agent/docker/docker_parse.h"

#define FILE_MAX ((size_t)32 << 20)
#define CREATE_MAX_MS 60000 /* the agent's timeout for creating a container */

Model__ImageVolumes *ledger_load(const char *path, struct err *err) {
  AUTO_BUF struct buf packed = BUF_INIT(FILE_MAX);
  if (file_read(path, 0, &packed, err) < 0)
    return err->sys_errno == ENOENT ? pb_new(&model__image_volumes__descriptor) : NULL;

  Model__ImageVolumes *ledger = (void *)pb_unpack(&model__image_volumes__descriptor, packed.data, packed.len, err);
  for (size_t i = ledger ? ledger->n_list : 0; i-- > 0;)
    if (!image_volume_is_anonymous(PB_STR(ledger->list[i]->name)))
      ledger_remove(ledger, ledger->list[i]);
  return ledger;
}

int ledger_save(const Model__ImageVolumes *ledger, const char *path, struct err *err) {
  AUTO_BUF struct buf packed = BUF_INIT(FILE_MAX);
  if (pb_pack(&ledger->base, &packed) < 0)
    return err_set(err, ERR_TOO_LARGE, "%s: too many image volumes", path);

  return file_write(path, packed.data, packed.len, 0600, err);
}

Model__ImageVolume *ledger_find(const Model__ImageVolumes *ledger, const char *name) {
  for (size_t i = 0; i < ledger->n_list; i++)
    if (strcmp(ledger->list[i]->name, name) == 0)
      return ledger->list[i];
  return NULL;
}

Model__ImageVolume *ledger_add(Model__ImageVolumes *ledger, const char *name) {
  Model__ImageVolume *volume = pb_new(&model__image_volume__descriptor);
  volume->name = xstrdup(name);

  ledger->list = xreallocarray(ledger->list, ledger->n_list + 1, sizeof(Model__ImageVolume *));
  ledger->list[ledger->n_list++] = volume;
  return volume;
}

void ledger_remove(Model__ImageVolumes *ledger, Model__ImageVolume *volume) {
  size_t kept = 0;
  for (size_t i = 0; i < ledger->n_list; i++)
    if (ledger->list[i] != volume)
      ledger->list[kept++] = ledger->list[i];

  ledger->n_list = kept;
  pb_free(volume);
}

/* ---- containers ---- */

enum mount_origin ledger_mount_origin(const json_t *container, const json_t *mount) {
  if (strcmp(json_text(mount, "Type"), "volume") != 0 || !image_volume_is_anonymous(json_text(mount, "Name")))
    return MOUNT_NAMED;

  json_each(requested, json_object_get(json_object_get(container, "HostConfig"), "Mounts")) {
    if (image_volume_same_path(json_text(requested, "Target"), json_text(mount, "Destination")))
      return *json_text(requested, "Source") ? MOUNT_NAMED : MOUNT_SUBPATH;
  }
  return MOUNT_OF_IMAGE;
}

static void add_mount_points(Model__ImageVolume *volume, const json_t *container) {
  size_t len = strlen(volume->path), capacity = 0;
  json_each(mount, json_object_get(container, "Mounts")) {
    const char *path = json_text(mount, "Destination");
    if (strncmp(path, volume->path, len) == 0 && path[len] == '/')
      ARRAY_PUSH(volume->mount_points, volume->n_mount_points, capacity) = xstrdup(path + len);
  }
}

static int64_t estimate_populated_ms(const json_t *container, int64_t created_ms) {
  int64_t started_ms = docker_parse_time(json_text(json_object_get(container, "State"), "StartedAt")) / NS_PER_MS;
  return started_ms > created_ms ? MIN(started_ms, created_ms + CREATE_MAX_MS) : created_ms + CREATE_MAX_MS;
}

bool ledger_add_container(Model__ImageVolumes *ledger, const json_t *container, int64_t populated_ms, bool job) {
  const json_t *labels = json_object_get(json_object_get(container, "Config"), "Labels");
  size_t before = ledger->n_list;

  json_each(mount, json_object_get(container, "Mounts")) {
    if (ledger_mount_origin(container, mount) != MOUNT_OF_IMAGE || ledger_find(ledger, json_text(mount, "Name")))
      continue;

    Model__ImageVolume *volume = ledger_add(ledger, json_text(mount, "Name"));
    const char *path = json_text(mount, "Destination");
    volume->path = xasprintf("%s%s", *path == '/' ? "" : "/", path);
    volume->container = xstrdup(json_text(container, "Id"));
    volume->project = xstrdup(json_text(labels, AGENT_LABEL_PROJECT));
    volume->service = xstrdup(json_text(labels, AGENT_LABEL_SERVICE));
    volume->sidecar = xstrdup(json_text_or_null(labels, AGENT_LABEL_CONTAINER));
    PB_SET(volume, instance, strtoull(json_text(labels, AGENT_LABEL_INSTANCE), NULL, 10));
    PB_SET(volume, job, job);

    PB_SET(volume, created_ms, docker_parse_time(json_text(container, "Created")) / NS_PER_MS);
    PB_SET(volume, populated_ms, populated_ms ? populated_ms : estimate_populated_ms(container, volume->created_ms));
    add_mount_points(volume, container);
  }
  return ledger->n_list != before;
}

bool ledger_note_instance(Model__ImageVolumes *ledger, const char *container, int64_t created_ms) {
  if (!*container) /* Docker's error response has no ID, and would match every volume without a container */
    return false;

  bool changed = false;
  for (size_t i = 0; i < ledger->n_list; i++) {
    Model__ImageVolume *volume = ledger->list[i];
    if (volume->instance_created_ms >= created_ms || strcmp(PB_STR(volume->container), container) != 0)
      continue;

    PB_SET(volume, instance_created_ms, created_ms);
    changed = true;
  }
  return changed;
}

/* ---- retention ---- */

static size_t count_later_runs(const Model__ImageVolumes *ledger, const Model__ImageVolume *volume) {
  size_t count = 0;
  for (size_t i = 0; i < ledger->n_list; i++) {
    const Model__ImageVolume *other = ledger->list[i];
    count += other->written && other->retired_ms > volume->retired_ms && image_volume_same_mount(other, volume);
  }
  return count;
}

bool ledger_is_expired(const Model__ImageVolumes *ledger, const Model__ImageVolume *volume, int64_t now_ms) {
  if (volume->adopted_as || !volume->retired_ms)
    return false;

  return volume->retired_ms < now_ms - IMAGE_VOLUME_KEPT_MS || (volume->job && count_later_runs(ledger, volume) >= LEDGER_JOB_RUNS_KEPT);
}
