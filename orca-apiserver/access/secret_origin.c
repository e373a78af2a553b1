#include "orca-apiserver/access/secret_origin.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/ids.h"

#define SECRETS_PATH "/api/v1/secrets"
#define AUDIT_DELAY_MS 1000 /* between the timestamps of a record and of the audit entry in its transaction */

static size_t first_entry_since(const struct api_smap_entry *entries, size_t count, int64_t ms) {
  char key[KEY_MAX];
  key_event(key, KEY_AUDIT, ms, 0);

  size_t low = 0, high = count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (strcmp(entries[middle].key, key) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

static bool is_change_of(const Model__AuditEntry *entry, const Model__Secret *secret) {
  return entry->status == 200 && strncmp(PB_STR(entry->path), SECRETS_PATH, strlen(SECRETS_PATH)) == 0 &&
         strcmp(PB_STR(entry->project), PB_STR(secret->project)) == 0 && strcmp(PB_STR(entry->actor), PB_STR(secret->updated_by)) == 0;
}

bool secret_is_rotated(const struct api_cache *cache, const Model__Secret *secret) {
  if (secret->has_rotated)
    return secret->rotated;

  size_t count;
  const struct api_smap_entry *entries = api_cache_all(cache, API_AUDIT, &count);
  size_t end = first_entry_since(entries, count, secret->updated_ms + AUDIT_DELAY_MS);
  for (size_t i = first_entry_since(entries, count, secret->updated_ms); i < end; i++) {
    struct err unreadable;
    const struct api_object *object = entries[i].value;
    AUTO_PB Model__AuditEntry *entry =
        (Model__AuditEntry *)(void *)pb_unpack(&model__audit_entry__descriptor, object->bytes, object->len, &unreadable);

    /* Deploys set their secrets through an internal request, which has no client address. */
    if (entry && is_change_of(entry, secret))
      return *PB_STR(entry->from) != 0;
  }
  return true;
}
