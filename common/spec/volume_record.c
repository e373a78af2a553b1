#include "common/spec/volume_record.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/members.h"
#include "common/spec/postgres_version.h"
#include "common/spec/spec.h"

#define WORD_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

/* ---- specs ---- */

static bool is_below(const char *path, const char *folder) {
  size_t len = strlen(folder);
  return strncmp(path, folder, len) == 0 && (!path[len] || path[len] == '/');
}

/* Sockets, devices and the time zone are often mounted without `:ro`, and hold no data of the service. */
bool spec_mounts_node_data(const Model__Mount *mount) {
  static const char *const without_data[] = {"/run", "/var/run", "/dev", "/proc", "/sys", "/etc/localtime", "/etc/timezone"};
  const char *path = PB_STR(mount->source);
  if (*path != '/' || PB_GET(mount, shared, false))
    return false;
  for (size_t i = 0; i < sizeof without_data / sizeof *without_data; i++)
    if (is_below(path, without_data[i]))
      return false;
  return true;
}

static bool keeps_data(const Model__Mount *mount) {
  return spec_mounts_node_data(mount) && !PB_GET(mount, read_only, false);
}

const Model__HostPath *host_paths_find(const Model__HostPaths *paths, const char *path) {
  for (size_t i = 0; paths && i < paths->n_paths; i++)
    if (strcmp(PB_STR(paths->paths[i]->path), path) == 0)
      return paths->paths[i];
  return NULL;
}

void volume_name_of_host_path(const char *path, char out[VOLUME_NAME_MAX]) {
  size_t whole = strlen(path);
  while (whole > 1 && path[whole - 1] == '/')
    whole--;
  size_t len = strspn(path, WORD_LETTERS "/");
  bool exact = len >= whole && whole < VOLUME_NAME_MAX;
  len = exact ? whole : len < VOLUME_NAME_MAX - 10 ? len : VOLUME_NAME_MAX - 10;
  for (size_t i = 0; i < len; i++)
    out[i] = (char)(path[i] == '/' ? ':' : path[i]);
  out[len] = 0;
  if (!exact)
    snprintf(out + len, VOLUME_NAME_MAX - len, "-%08x", crypto_crc32c(0, path, whole));
}

void volume_name_of_path(const char *prefix, const char *path, char name[VOLUME_NAME_MAX]) {
  char hex[9];
  uint8_t hash[32];
  size_t len = (size_t)snprintf(name, VOLUME_NAME_MAX, "%.30s.", prefix);
  bool exact = true;
  for (const char *p = path; *p; p++) {
    bool plain = strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-", *p);
    exact &= (plain || *p == '/') && len < VOLUME_NAME_MAX - 10;
    if ((plain || name[len - 1] != '.') && len < VOLUME_NAME_MAX - 10)
      name[len++] = plain ? *p : '.';
  }

  AUTO_FREE char *whole = xasprintf("%s/%s", prefix, path);
  crypto_sha256(whole, strlen(whole), hash);
  crypto_hex(hash, 4, hex);
  exact &= strlen(prefix) <= 30;
  snprintf(name + len, VOLUME_NAME_MAX - len, "%s%s", exact || name[len - 1] == '.' ? "" : ".", exact ? "" : hex);
}

bool volume_name_valid(const char *name) {
  if (*name != ':')
    return spec_volume_name_valid(name);

  size_t len = strspn(name, WORD_LETTERS ":");
  return len < VOLUME_NAME_MAX && !name[len];
}

void volume_portable_name(const char *name, char out[VOLUME_NAME_MAX]) {
  if (*name == ':')
    volume_name_of_path("host-path", name, out);
  else
    snprintf(out, VOLUME_NAME_MAX, "%s", name);
}

void volume_host_copy(char out[VOLUME_COPY_MAX], const char *project, const char *name) {
  char plain[VOLUME_NAME_MAX];
  volume_portable_name(name, plain);
  snprintf(out, VOLUME_COPY_MAX, VOLUME_HOST_COPY_PREFIX "%.63s.%s", project, plain);
}

bool spec_backs_up_host_path(const Model__ServiceSpec *spec, const char *name) {
  char listed[VOLUME_NAME_MAX];
  for (size_t i = 0; spec && spec->backup && i < spec->backup->n_host_paths; i++) {
    volume_name_of_host_path(spec->backup->host_paths[i], listed);
    if (strcmp(listed, name) == 0)
      return true;
  }
  return false;
}

bool spec_can_back_up_host_path(const Model__ServiceSpec *spec, const char *path) {
  char name[VOLUME_NAME_MAX];
  volume_name_of_host_path(path, name);
  return !spec->identity && *path == '/' && !strchr(path, ':') && spec_uses_volume(spec, name);
}

/* The mounts of the service, then those of its sidecars. NULL: there are no more. */
static const Model__Mount *mount_at(const Model__ServiceSpec *spec, size_t at) {
  if (at < spec->n_mounts)
    return spec->mounts[at];
  at -= spec->n_mounts;
  for (size_t i = 0; i < spec->n_containers; i++) {
    if (at < spec->containers[i]->n_mounts)
      return spec->containers[i]->mounts[at];
    at -= spec->containers[i]->n_mounts;
  }
  return NULL;
}

Model__VolumeStorage spec_volume_storage(const Model__Volume *v) {
  if (PB_GET(v, shared, false))
    return MODEL__VOLUME_STORAGE__STORAGE_SHARED;
  bool local = !*PB_STR(v->driver) || strcmp(v->driver, "local") == 0;
  return local && !v->n_options ? MODEL__VOLUME_STORAGE__STORAGE_DOCKER : MODEL__VOLUME_STORAGE__STORAGE_DRIVER;
}

const char *spec_volume_option(const Model__Volume *volume, const char *key) {
  for (size_t i = 0; i < volume->n_options; i++)
    if (strcmp(PB_STR(volume->options[i]->key), key) == 0)
      return PB_STR(volume->options[i]->value);
  return "";
}

bool spec_next_volume(const Model__ServiceSpec *spec, size_t *at, struct volume_use *ret) {
  if (*at < spec->n_volumes) {
    const Model__Volume *v = spec->volumes[(*at)++];
    *ret = (struct volume_use){.storage = spec_volume_storage(v), .volume = v};
    snprintf(ret->name, sizeof ret->name, "%s", PB_STR(v->source));
    return true;
  }
  for (const Model__Mount *mount; (mount = mount_at(spec, *at - spec->n_volumes));) {
    ++*at;
    if (!keeps_data(mount))
      continue;
    *ret = (struct volume_use){.storage = MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH, .path = mount->source};
    volume_name_of_host_path(mount->source, ret->name);
    return true;
  }
  return false;
}

bool spec_replicates(const Model__ServiceSpec *spec) {
  for (size_t i = 0; spec && i < spec->n_volumes; i++)
    if (spec->volumes[i]->replicate_ms)
      return true;
  return false;
}

bool spec_uses_volume(const Model__ServiceSpec *spec, const char *name) {
  struct volume_use use;
  for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);)
    if (strcmp(use.name, name) == 0)
      return true;
  return false;
}

bool spec_volumes_bind(const Model__ServiceSpec *spec) {
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);)
    if (use.storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED)
      return true;
  return false;
}

/* ---- names ---- */

void volume_id(char out[VOLUME_ID_MAX], const char *project, const char *name, const char *slot) {
  snprintf(out, VOLUME_ID_MAX, "%.63s/%.64s%s%.63s", project, name, *slot ? "@" : "", slot);
}

void volume_record_id(char out[VOLUME_ID_MAX], const Model__VolumeRecord *record) {
  volume_id(out, PB_STR(record->project), PB_STR(record->name), PB_STR(record->slot));
}

bool volume_id_parse(const char *id, char project[64], char name[VOLUME_NAME_MAX], char slot[64]) {
  size_t project_len = strcspn(id, "/");
  if (!id[project_len] || project_len > 63)
    return false;
  const char *rest = id + project_len + 1;
  size_t name_len = strspn(rest, WORD_LETTERS ":");
  if (name_len >= VOLUME_NAME_MAX || (rest[name_len] && (rest[name_len] != '@' || !spec_name_valid(rest + name_len + 1))))
    return false;
  snprintf(project, 64, "%.*s", (int)project_len, id);
  snprintf(name, VOLUME_NAME_MAX, "%.*s", (int)name_len, rest);
  snprintf(slot, 64, "%s", rest[name_len] ? rest + name_len + 1 : "");
  return spec_name_valid(project) && (*name == ':' || spec_volume_name_valid(name));
}

void volume_plain_copy(char out[VOLUME_COPY_MAX], const char *project, const char *name) {
  snprintf(out, VOLUME_COPY_MAX, "%.63s.%.64s", project, name);
}

bool volume_copy_name_valid(const char *name) {
  size_t len = strspn(name, WORD_LETTERS);
  return len && len < VOLUME_COPY_MAX && !name[len];
}

/* ---- records ---- */

bool volume_exists(const Model__VolumeRecord *record) {
  return record && record->state != MODEL__VOLUME_STATE__VOLUME_REMOVED;
}

const Model__VolumeCopy *volume_copy(const Model__VolumeRecord *record, uint32_t number) {
  for (size_t i = 0; record && i < record->n_copies; i++)
    if (record->copies[i]->number == number)
      return record->copies[i];
  return NULL;
}

static const Model__VolumeCopy *copy_in_role(const Model__VolumeRecord *record, Model__CopyRole role) {
  for (size_t i = 0; record && i < record->n_copies; i++)
    if (record->copies[i]->role == role)
      return record->copies[i];
  return NULL;
}

const Model__VolumeCopy *volume_current(const Model__VolumeRecord *record) {
  return copy_in_role(record, MODEL__COPY_ROLE__COPY_CURRENT);
}

const Model__VolumeCopy *volume_standby(const Model__VolumeRecord *record) {
  return copy_in_role(record, MODEL__COPY_ROLE__COPY_STANDBY);
}

const Model__VolumeCopy *volume_spare(const Model__VolumeRecord *record) {
  return copy_in_role(record, MODEL__COPY_ROLE__COPY_SPARE);
}

const char *volume_home(const Model__VolumeRecord *record) {
  const Model__VolumeCopy *current = volume_current(record);
  return current ? PB_STR(current->node) : "";
}

const Model__VolumeOperation *volume_replacement(const Model__VolumeRecord *record) {
  const Model__VolumeOperation *op = record ? record->operation : NULL;
  if (!op || op->work == MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP || op->work == MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT)
    return NULL;
  return op;
}

bool volume_stops_users(const Model__VolumeRecord *record) {
  return volume_replacement(record) && record->operation->phase != MODEL__VOLUME_PHASE__VOLUME_PHASE_FILL;
}

int64_t volume_old_copy_rank(const Model__VolumeCopy *copy) {
  bool is_last_resort = copy->doubt == MODEL__COPY_DOUBT__DOUBT_INCOMPLETE && !copy->moment_ms;
  return is_last_resort ? INT64_MIN / 2 + copy->since_ms : copy->since_ms;
}

bool volume_can_be_superseded(const Model__VolumeRecord *record) {
  return !record->member && record->storage == MODEL__VOLUME_STORAGE__STORAGE_DOCKER;
}

bool volume_is_superseded(const Model__VolumeRecord *record) {
  return record && record->state == MODEL__VOLUME_STATE__VOLUME_LOST && strcmp(PB_STR(record->reason), VOLUME_REASON_SUPERSEDED) == 0;
}

bool volume_awaits_loader(const Model__VolumeRecord *record, const char *service) {
  const Model__VolumeOperation *operation = volume_replacement(record);
  return operation && operation->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_LOAD && strcmp(PB_STR(operation->loader), service) == 0;
}

const Model__VolumeRecord *volume_for_node(const Model__VolumeRecord *itself, const Model__VolumeRecord *slot, const char *node, bool per_node) {
  if (volume_exists(itself) && (itself->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED || strcmp(volume_home(itself), node) == 0))
    return itself;
  if (volume_exists(slot) && !slot->member)
    return slot;
  /* A volume without any current copy may have been on this node. */
  return volume_exists(itself) && (!per_node || !volume_current(itself)) ? itself : NULL;
}

const Model__VolumeRecord *volume_for_member(const Model__VolumeRecord *itself, const Model__VolumeRecord *slot, uint32_t member) {
  char name[MEMBER_SLOT_MAX];
  if (volume_exists(slot) && slot->member)
    return slot;
  return volume_exists(itself) && !*member_slot(member, itself->storage, name) ? itself : NULL;
}

const char *volume_state_name(Model__VolumeState state) {
  static const char *const names[] = {"filling", "ready", "moving", "restoring", "lost", "removed"};
  return (size_t)state < sizeof names / sizeof *names ? names[state] : "unknown";
}

static bool has_old_copy(const Model__VolumeRecord *record) {
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role == MODEL__COPY_ROLE__COPY_OLD)
      return true;
  return false;
}

void volume_why_not_ready(const Model__VolumeRecord *record, char out[VOLUME_TEXT]) {
  char id[VOLUME_ID_MAX];
  const Model__VolumeOperation *operation = volume_replacement(record);
  volume_record_id(id, record);
  if (operation && operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_MOVE)
    snprintf(out, VOLUME_TEXT, "volume %.130s is being moved to %.63s", id, PB_STR(operation->node));
  else if (operation && operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_ROLLBACK)
    snprintf(out, VOLUME_TEXT, "volume %.130s is being rolled back", id);
  else if (operation && operation->backup)
    snprintf(out, VOLUME_TEXT, "volume %.130s is being restored from backup %.140s", id, operation->backup);
  else if (operation)
    snprintf(out, VOLUME_TEXT, "volume %.130s is switching to another copy", id);
  else if (record->state == MODEL__VOLUME_STATE__VOLUME_FILLING)
    snprintf(out, VOLUME_TEXT, "volume %.130s is being created", id);
  else if (record->renamed_to)
    snprintf(out, VOLUME_TEXT, "volume %.130s was renamed to %.130s", id, record->renamed_to);
  else if (volume_standby(record))
    snprintf(out, VOLUME_TEXT, "volume %.70s is lost (%.80s): activate its standby copy with `orcactl volume failover %.70s`", id,
             PB_STR(record->reason), id);
  else if (has_old_copy(record))
    snprintf(out, VOLUME_TEXT,
             "volume %.70s is lost (%.80s): choose its data with `orcactl volume revert` or `orcactl backup restore`. See `orcactl status`", id,
             PB_STR(record->reason));
  else
    snprintf(out, VOLUME_TEXT, "volume %.70s is lost (%.80s): run `orcactl backup restore ID`, or start empty with `orcactl volume reset %.70s`", id,
             PB_STR(record->reason), id);
}

void volume_why_instance_waits(const Model__VolumeRecord *record, const Model__ServiceSpec *spec, uint32_t member, uint32_t replicas,
                               char out[VOLUME_TEXT]) {
  bool is_lost_member = member && record->state == MODEL__VOLUME_STATE__VOLUME_LOST && !record->renamed_to;

  if (is_lost_member && postgres_archive_stanza(spec))
    snprintf(out, VOLUME_TEXT, "its volume %.64s is lost: `orcactl status` shows how to recover the database", PB_STR(record->name));
  else if (is_lost_member && replicas > 1)
    snprintf(out, VOLUME_TEXT,
             "its volume %.64s is lost: restore a backup, or run `orcactl member replace %.63s/%.63s %u` to start with an empty one",
             PB_STR(record->name), PB_STR(spec->project), PB_STR(spec->name), member);
  else
    volume_why_not_ready(record, out);
}

void volume_why_awaits_seed(const Model__VolumeRecord *record, char out[VOLUME_TEXT]) {
  char id[VOLUME_ID_MAX];
  volume_record_id(id, record);
  snprintf(out, VOLUME_TEXT,
           "volume %.130s is waiting for a directory sync: unless an upload is in progress, deploy again from the machine that has the files", id);
}

void volume_why_other_kind(const char *id, bool for_members, char out[VOLUME_TEXT]) {
  if (for_members)
    snprintf(out, VOLUME_TEXT,
             "volume %.50s has data, but members would start with empty volumes: stop the service, then assign it to member 1 with `orcactl volume "
             "rename %.50s %.50s@1`",
             id, id, id);
  else
    snprintf(out, VOLUME_TEXT,
             "volume %.50s would start empty because its data is in member volumes: stop the service, then run `orcactl volume rename %.50s@1 %.50s`",
             id, id, id);
}
