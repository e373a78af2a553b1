/* Applies the store's puts and deletes to the state: parses the key, unpacks the value and sets the record of that kind. */
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "common/spec/spec.h"
#include "orca-scheduler/sched_state.h"
#include "orca-scheduler/sched_state_internal.h"

/* Written by a clock that was ahead, and has been set since: it counts from now on, or time limits would be drawn out by as much. */
#define NOT_AHEAD(m, field, now)                                                                                                                     \
  do {                                                                                                                                               \
    if (PB_GET(m, field, 0) > (now))                                                                                                                 \
      PB_SET(m, field, now);                                                                                                                         \
  } while (0)

/* ---- events of the history ---- */

static bool later(const struct sched_event_key *a, const struct sched_event_key *b) {
  return a->ms != b->ms ? a->ms > b->ms : a->seq > b->seq;
}

static bool parse_event_key(const char *text, struct sched_event_key *ret) {
  char *end;
  if (strlen(text) != 25 || text[16] != '-')
    return false;
  ret->ms = (int64_t)strtoull(text, &end, 16);
  if (end != text + 16)
    return false;
  ret->seq = (uint32_t)strtoul(text + 17, &end, 16);
  return *end == 0;
}

static void add_mirrored_event(struct sched_state *state, const char *text) {
  struct sched_event_key key;
  if (!parse_event_key(text, &key))
    return;
  /* Its own come back after they were written: those are known. */
  if (state->history_count && !later(&key, &state->history[(state->history_first + state->history_count - 1) % state->history_size]))
    return;
  sched_history_add(state, key.ms, key.seq);
}

/* ---- records ---- */

enum key_kind {
  KEY_IS_SERVICE,
  KEY_IS_REVISION,
  KEY_IS_ROLLOUT,
  KEY_IS_INSTANCE,
  KEY_IS_STATUS,
  KEY_IS_JOB,
  KEY_IS_JOB_STATE,
  KEY_IS_JOB_RUN,
  KEY_IS_NODE,
  KEY_IS_NODE_STATUS,
  KEY_IS_VOLUME,
  KEY_IS_STORAGE
};

static const struct {
  const char *prefix;
  const ProtobufCMessageDescriptor *type;
  int parts; /* 0: a form of its own, 1: NAME, 2: PROJECT/NAME, 3: PROJECT/NAME/NUMBER */
} key_kinds[] = {
    [KEY_IS_SERVICE] = {KEY_SERVICES, &model__service__descriptor, 2},
    [KEY_IS_REVISION] = {KEY_REVISIONS, &model__revision__descriptor, 3},
    [KEY_IS_ROLLOUT] = {KEY_ROLLOUTS, &model__rollout__descriptor, 2},
    [KEY_IS_INSTANCE] = {KEY_INSTANCES, &model__instance__descriptor, 3},
    [KEY_IS_STATUS] = {KEY_INSTANCE_STATUS, &model__instance_status__descriptor, 3},
    [KEY_IS_JOB] = {KEY_JOBS, &model__job__descriptor, 2},
    [KEY_IS_JOB_STATE] = {KEY_JOB_STATE, &model__job_state__descriptor, 2},
    [KEY_IS_JOB_RUN] = {KEY_JOB_RUNS, &model__job_run__descriptor, 3},
    [KEY_IS_NODE] = {KEY_NODES, &model__node__descriptor, 1},
    [KEY_IS_NODE_STATUS] = {KEY_NODE_STATUS, &model__node_status__descriptor, 1},
    [KEY_IS_VOLUME] = {KEY_VOLUMES, &model__volume_record__descriptor, 0},
    [KEY_IS_STORAGE] = {KEY_STORAGE, &model__storage_state__descriptor, 0},
};

struct parsed_key {
  enum key_kind kind;
  char project[64], name[VOLUME_NAME_MAX]; /* name alone for nodes */
  char slot[64];                           /* of a volume */
  uint64_t number;
};

static bool copy_part(const char **at, char out[64], char end) {
  size_t len = strcspn(*at, "/");
  if (len == 0 || len >= 64 || (*at)[len] != end)
    return false;
  memcpy(out, *at, len);
  out[len] = 0;
  *at += len + (end != 0);
  return true;
}

static bool parse_number(const char *text, uint64_t *ret) {
  char *end;
  if (*text < '0' || *text > '9')
    return false;
  *ret = strtoull(text, &end, 10);
  return *end == 0;
}

/* Returns 1, or 0 for a key that the scheduler does not need, or -1. */
static int parse_key(const char *key, struct parsed_key *ret, struct err *err) {
  *ret = (struct parsed_key){0};
  for (size_t i = 0; i < sizeof key_kinds / sizeof *key_kinds; i++) {
    size_t len = strlen(key_kinds[i].prefix);
    if (strncmp(key, key_kinds[i].prefix, len) != 0)
      continue;
    const char *at = key + len;
    int parts = key_kinds[i].parts;
    ret->kind = (enum key_kind)i;
    bool valid = i == KEY_IS_VOLUME    ? volume_id_parse(at, ret->project, ret->name, ret->slot)
                 : i == KEY_IS_STORAGE ? !*at
                                       : (parts < 2 || copy_part(&at, ret->project, '/')) && copy_part(&at, ret->name, parts < 3 ? 0 : '/') &&
                                             (parts < 3 || parse_number(at, &ret->number));
    return valid ? 1 : err_set(err, ERR_INVALID, "%.200s: invalid key for this record type", key);
  }
  return 0;
}

/* Takes record; NULL: the service is gone. Its instances then do not belong to the next service of its name, even when that comes before the
 * scheduler has acted. */
static void set_service(struct sched_state *state, struct sched_service *service, Model__Service *record) {
  pb_free(service->record);
  service->record = record;
  state->retry = true;
  service->rollout_is_old |= !record;
  for (size_t i = 0; !record && i < service->instance_count; i++)
    if (service->instances[i]->record)
      service->instances[i]->orphan = true;
}

static void set_rollout(struct sched_service *service, Model__Rollout *record, int64_t now) {
  pb_free(service->rollout);
  service->rollout = record;
  if (!record)
    return;
  NOT_AHEAD(record, started_ms, now);
  NOT_AHEAD(record, progress_ms, now);
}

static void set_instance(struct sched_state *state, struct sched_service *service, uint64_t number, Model__Instance *record, int64_t now) {
  struct sched_instance *instance;
  if (record) {
    NOT_AHEAD(record, desired_since_ms, now);
    sched_state_add(state, service, number, record);
  } else if ((instance = sched_service_instance(service, number))) {
    sched_instance_drop(state, instance);
  }
}

static void set_volume(struct sched_state *state, const struct parsed_key *key, Model__VolumeRecord *record) {
  const struct sched_volume *volume = sched_volumes_set(&state->volumes, key->project, key->name, key->slot, record);
  for (size_t i = 0; volume && i < volume->user_count; i++)
    sched_state_touch(state, volume->users[i]);
  state->retry = true; /* other volumes may be linked with it */
}

/* Takes record. */
static void set_storage(struct sched_state *state, Model__StorageState *record, int64_t now) {
  bool held = record && record->held_ms;
  if (state->volumes.held && !held)
    state->synced_ms = now; /* deadlines have not run meanwhile */
  state->volumes.recorded = record && record->recorded_ms;
  state->volumes.held = held;
  state->retry = true;
  pb_free(record);
}

/* Takes message; NULL: the key was deleted. */
static void set_record(struct sched_state *state, const struct parsed_key *key, void *message, int64_t now) {
  if (key->kind == KEY_IS_VOLUME) {
    set_volume(state, key, message);
    return;
  }
  if (key->kind == KEY_IS_STORAGE) {
    set_storage(state, message, now);
    return;
  }
  if (key->kind == KEY_IS_NODE) {
    sched_state_set_node(state, key->name, message);
    return;
  }
  if (key->kind == KEY_IS_NODE_STATUS) {
    sched_state_set_node_status(state, key->name, message, now);
    return;
  }
  struct sched_service *service = sched_state_find_service(state, key->project, key->name, message != NULL);
  if (!service)
    return;
  sched_state_touch(state, service);
  switch (key->kind) {
  case KEY_IS_SERVICE:
    set_service(state, service, message);
    break;
  case KEY_IS_ROLLOUT:
    set_rollout(service, message, now);
    break;
  case KEY_IS_REVISION:
    if (message)
      sched_state_put_revision(state, service, key->number, message);
    else
      sched_service_delete_revision(service, key->number);
    break;
  case KEY_IS_INSTANCE:
    set_instance(state, service, key->number, message, now);
    break;
  case KEY_IS_STATUS:
    if (message)
      sched_state_put_status(state, service, key->number, message, now);
    else
      sched_state_delete_status(state, service, key->number);
    break;
  case KEY_IS_JOB:
    pb_free(sched_service_job(service)->record);
    service->job->record = message;
    state->retry = true; /* somebody may wait for it */
    break;
  case KEY_IS_JOB_STATE:
    pb_free(sched_service_job(service)->state);
    service->job->state = message;
    break;
  case KEY_IS_JOB_RUN:
    if (message)
      sched_job_put_run(sched_service_job(service), key->number, message);
    else
      sched_job_drop_run(sched_service_job(service), key->number);
    break;
  case KEY_IS_NODE:
  case KEY_IS_NODE_STATUS:
  case KEY_IS_VOLUME:
  case KEY_IS_STORAGE:
    break;
  }
}

int sched_state_put(struct sched_state *state, const char *key, const uint8_t *value, size_t len, int64_t now, struct err *err) {
  struct parsed_key parsed;
  if (strncmp(key, KEY_HISTORY_SCHEDULER, strlen(KEY_HISTORY_SCHEDULER)) == 0)
    add_mirrored_event(state, key + strlen(KEY_HISTORY_SCHEDULER));
  int rc = parse_key(key, &parsed, err);
  if (rc <= 0)
    return rc;
  ProtobufCMessage *message = pb_unpack(key_kinds[parsed.kind].type, value, len, err);
  if (!message)
    return err_context(err, "%.200s", key);
  set_record(state, &parsed, message, now);
  return 0;
}

int sched_state_delete(struct sched_state *state, const char *key, struct err *err) {
  struct parsed_key parsed;
  int rc = parse_key(key, &parsed, err);
  if (rc > 0)
    set_record(state, &parsed, NULL, 0);
  return rc < 0 ? -1 : 0;
}

void sched_state_set(struct sched_state *state, const char *key, const void *message, int64_t now) {
  struct parsed_key parsed;
  if (parse_key(key, &parsed, NULL) > 0)
    set_record(state, &parsed, message ? pb_clone(message) : NULL, now);
}
