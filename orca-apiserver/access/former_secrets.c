#include "orca-apiserver/access/former_secrets.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/secret_origin.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"
#include "orca-apiserver/state/records.h"

#define CLOCK_SLACK_MS (INT64_C(24) * 3600 * 1000) /* a run's start time comes from its node's clock */
#define NUMBER_LEN 22                              /* "@@" and the digits of a revision */
#define TRIM_AT_ONCE 4000                          /* deletions beside the 1,000 values of an import, in one transaction */

bool former_secret_owner(const Model__Secret *former, struct former_owner *ret) {
  const char *text = PB_STR(former->name), *first = strchr(text, '@'), *last = strrchr(text, '@');
  if (strcmp(PB_STR(former->project), SECRETS_FORMER) != 0 || first == last)
    return false;
  snprintf(ret->project, sizeof ret->project, "%.*s", (int)(first - text), text);
  snprintf(ret->name, sizeof ret->name, "%.*s", (int)(last - first - 1), first + 1);
  return true;
}

static void record_name(char name[KEY_MAX], const Model__Secret *secret, uint64_t mod) {
  snprintf(name, KEY_MAX, "%.63s@%.128s@%" PRIu64, PB_STR(secret->project), secret->name, mod);
}

const Model__Secret *former_secret_get(const struct api_cache *cache, const Model__Secret *secret, uint64_t mod) {
  char name[KEY_MAX];
  record_name(name, secret, mod);
  return secrets_get(cache, SECRETS_FORMER, name, NULL);
}

static const Model__Secret *next_value(struct api_records *all, const Model__Secret *secret) {
  char prefix[KEY_MAX];
  size_t prefix_len = (size_t)snprintf(prefix, sizeof prefix, "%.63s@%.128s@", PB_STR(secret->project), secret->name);
  for (const Model__Secret *former; (former = api_next(all));)
    if (strncmp(PB_STR(former->name), prefix, prefix_len) == 0)
      return former;
  return NULL;
}

static const Model__Secret *next_earlier_value(struct api_records *all, const Model__Secret *secret) {
  for (const Model__Secret *former; (former = next_value(all, secret));)
    if (former->version < secret->version)
      return former;
  return NULL;
}

const Model__Secret *former_secret_with_version(const struct api_cache *cache, const Model__Secret *secret, uint64_t version) {
  const Model__Secret *newest = NULL;
  struct api_records all = api_records_of_project(cache, API_SECRETS, SECRETS_FORMER);
  for (const Model__Secret *former; (former = next_value(&all, secret));)
    if (former->version == version && (!newest || former->updated_ms > newest->updated_ms))
      newest = former;
  return newest;
}

const Model__Secret *former_secret_successor(const struct api_cache *cache, const Model__Secret *secret, uint64_t version, int64_t time_ms) {
  const Model__Secret *found = secret->version > version ? secret : NULL;
  struct api_records all = api_records_of_project(cache, API_SECRETS, SECRETS_FORMER);
  for (const Model__Secret *former; (former = next_value(&all, secret));)
    if (former->version > version && former->updated_ms >= time_ms && (!found || former->version < found->version))
      found = former;
  return found;
}

const Model__Secret *former_secret_last(const struct api_cache *cache, const Model__Secret *secret) {
  struct api_records all = api_records_of_project(cache, API_SECRETS, SECRETS_FORMER);
  for (const Model__Secret *former; (former = next_earlier_value(&all, secret));)
    if (former->updated_ms == secret->updated_ms)
      return former;
  return NULL;
}

const Model__Secret *former_secret_retired(const struct api_cache *cache, const struct keyring *ring, const Model__Secret *secret, const void *value,
                                           size_t len) {
  if (!secret || !secret_is_rotated(cache, secret) || secrets_has_value(ring, secret, value, len))
    return NULL;

  struct api_records all = api_records_of_project(cache, API_SECRETS, SECRETS_FORMER);
  for (const Model__Secret *former; (former = next_earlier_value(&all, secret));)
    if (secrets_has_value(ring, former, value, len))
      return former;
  return NULL;
}

bool former_secret_predates_rotation(const struct api_cache *cache, const struct keyring *ring, const Model__Secret *secret, const void *value,
                                     size_t len) {
  uint64_t rotation = secret_is_rotated(cache, secret) ? secret->version : 0, last_held = 0;

  struct api_records all = api_records_of_project(cache, API_SECRETS, SECRETS_FORMER);
  for (const Model__Secret *former; (former = next_value(&all, secret));) {
    if (former->rotated && !former->link && former->version > rotation) /* a linked value may be from a failed deploy */
      rotation = former->version;
    if (former->version > last_held && secrets_has_value(ring, former, value, len))
      last_held = former->version;
  }
  return last_held < rotation;
}

size_t former_secret_cost(const Model__Secret *secret) {
  return secrets_cost(PB_STR(secret->project), secret->name, secret->sealed.len) + 3 * (strlen(SECRETS_FORMER) + NUMBER_LEN);
}

static struct api_records records_of(const struct api_cache *cache, enum api_kind kind, const char *project) {
  return *project ? api_records_of_project(cache, kind, project) : api_records(cache, kind);
}

bool former_secret_is_in_use(const struct api_cache *cache, const char *project, const char *name, uint64_t version) {
  struct api_records all = records_of(cache, API_INSTANCE_STATUS, project);
  for (const Model__InstanceStatus *status; (status = api_next(&all));)
    for (size_t i = 0; i < status->n_secrets; i++) {
      const Model__SecretVersion *had = status->secrets[i];
      if (had->version == version && (had->global != 0) == !*project && strcmp(PB_STR(had->name), name) == 0)
        return true;
    }
  return false;
}

/* The store keeps the last lines of runs and builds, however old they are. */
static bool output_is_older(const struct api_cache *cache, const char *project, int64_t ms) {
  struct api_records runs = records_of(cache, API_JOB_RUNS, project), builds = records_of(cache, API_BUILDS, project);
  for (const Model__JobRun *run; (run = api_next(&runs));)
    if (run->last_lines.len && run->started_ms <= ms + CLOCK_SLACK_MS)
      return true;
  for (const Model__Build *build; (build = api_next(&builds));)
    if (build->output.len && build->created_ms <= ms)
      return true;
  return false;
}

int former_secret_keep(const struct api_cache *cache, const struct keyring *ring, const struct keyring_key *key, const Model__Secret *secret,
                       uint64_t mod, int64_t now_ms, struct storec_txn *txn, struct err *err) {
  struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  struct err unreadable;
  char name[KEY_MAX], at[KEY_MAX];
  if (secrets_open(ring, secret, &value, &unreadable) < 0) { /* replacing it is the remedy, and must work */
    buf_wipe(&value);
    return 0;
  }
  record_name(name, secret, mod);
  Model__Secret *former = secrets_new(SECRETS_FORMER, name, PB_STR(secret->updated_by));
  PB_SET(former, version, secret->version);
  PB_SET(former, updated_ms, now_ms);
  PB_SET(former, rotated, secret_is_rotated(cache, secret));
  PB_SET(former, deployed, secret->deployed || !secret->has_rotated); /* earlier releases did not record it */
  if (secret->link)
    former->link = api_copy_or_new(secret->link, &model__secret_link__descriptor);
  int rc = secrets_seal(key, former, value.data, value.len, err);
  if (rc == 0) {
    key_secret(at, SECRETS_FORMER, name);
    storec_put_message(txn, at, &former->base, 0);
  }
  buf_wipe(&value);
  pb_free(former);
  return rc;
}

/* A checkout can keep a deployed value for any length of time after a rotation. */
static bool protects_rotation(const struct api_cache *cache, const Model__Secret *former, const struct former_owner *owner) {
  const Model__Secret *current = *owner->project ? secrets_get(cache, owner->project, owner->name, NULL) : NULL;
  return current && secret_is_rotated(cache, current) && (!former->rotated || former->deployed);
}

void former_secrets_trim(const struct api_cache *cache, int64_t now_ms, struct secrets_room *room, struct storec_txn *txn) {
  struct api_records all = api_records_of_project(cache, API_SECRETS, SECRETS_FORMER);
  size_t trimmed = 0;
  for (const Model__Secret *former; trimmed < TRIM_AT_ONCE && (former = api_next(&all));) {
    struct former_owner owner;
    struct err full;
    if (!former_secret_owner(former, &owner) || checkpoints_keep_secret(cache, owner.project, owner.name, former->version))
      continue;
    bool expired = now_ms - former->updated_ms > FORMER_SECRETS_KEPT_MS && !output_is_older(cache, owner.project, former->updated_ms) &&
                   !protects_rotation(cache, former, &owner);
    if ((!expired && secrets_room_check(room, &full) == 0) || former_secret_is_in_use(cache, owner.project, owner.name, former->version))
      continue;
    storec_delete(txn, all.key);
    room->count--;
    room->bytes -= secrets_record_cost(former);
    trimmed++;
  }
}

void former_secrets_forget(const char *project, struct storec_txn *txn) {
  char name[KEY_MAX], prefix[KEY_MAX];
  snprintf(name, sizeof name, "%.63s@", project);
  key_secret(prefix, SECRETS_FORMER, name);
  storec_delete_prefix(txn, prefix);
}
