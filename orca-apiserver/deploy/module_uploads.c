#include "orca-apiserver/deploy/module_uploads.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"
#include "orca-apiserver/access/sealed_files.h"
#include "orca-apiserver/state/records.h"

#define RELEASED_MAX 300u /* in one transaction; the rest is left to the next */

static const struct api_object *stored_part(const struct api_cache *cache, const char *sha256) {
  char key[KEY_MAX];
  key_named(key, KEY_FILES, sha256);
  return api_cache_object(cache, API_FILES, key);
}

/* sha256: "" for all of the project. */
static size_t count_uploads(const struct api_cache *cache, const char *project, const char *sha256) {
  char prefix[KEY_MAX];
  size_t count;
  snprintf(prefix, sizeof prefix, KEY_UPLOADS "%.63s/%.64s%s", project, sha256, *sha256 ? "/" : "");
  api_smap_prefix(&cache->tables[API_FILES], prefix, &count);
  return count;
}

bool api_upload_exists(const struct api_cache *cache, const char *project, const char *sha256) {
  return *sha256 && count_uploads(cache, project, sha256) > 0;
}

bool api_part_is_known(const struct api_cache *cache, const char *project, const char *sha256) {
  if (!stored_part(cache, sha256))
    return false;
  struct api_records revisions = api_records_of_project(cache, API_REVISIONS, project);
  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    if (spec_mounts_file(revision->spec, sha256))
      return true;
  return api_upload_exists(cache, project, sha256);
}

int api_upload_put(const struct api_cache *cache, const struct keyring *ring, const char *project, const struct spec_file *part, int64_t now_ms,
                   struct storec_txn *txn, struct err *err) {
  Model__File file = MODEL__FILE__INIT;
  char key[KEY_MAX];
  if (count_uploads(cache, project, "") >= API_UPLOADS_MAX)
    return err_set(err, ERR_BUSY, "project %s has reached the limit of %u uploaded but undeployed files and chunks: they expire after an hour",
                   project, API_UPLOADS_MAX);
  snprintf(key, sizeof key, KEY_UPLOADS "%.63s/%.64s/%" PRId64, project, part->sha256, now_ms + API_UPLOAD_KEPT_MS);
  storec_put_message(txn, key, &file.base, 0);
  return sealed_files_put(cache, ring, part, txn, err);
}

bool api_upload_from_key(const char *key, struct api_upload *ret) {
  int end = 0;
  if (sscanf(key, KEY_UPLOADS "%63[^/]/%64[^/]/%n", ret->project, ret->sha256, &end) != 2 || !end)
    return false;
  ret->expires_ms = strtoll(key + end, NULL, 10);
  return true;
}

static bool is_used(const struct spec_set *set, const struct api_upload *upload) {
  for (size_t i = 0; set && i < set->service_count; i++)
    if (strcmp(set->services[i]->project, upload->project) == 0 && spec_mounts_file(set->services[i], upload->sha256))
      return true;
  return false;
}

size_t api_uploads_release(const struct api_cache *cache, const struct spec_set *set, int64_t now_ms, struct storec_txn *txn) {
  size_t count, released = 0;
  const struct api_smap_entry *all = api_smap_prefix(&cache->tables[API_FILES], KEY_UPLOADS, &count);
  for (size_t i = 0; i < count && released < RELEASED_MAX; i++) {
    struct api_upload upload;
    if (api_upload_from_key(all[i].key, &upload) && (upload.expires_ms < now_ms || is_used(set, &upload))) {
      storec_delete(txn, all[i].key);
      released++;
    }
  }
  return released;
}

json_t *api_stored_parts(const struct api_cache *cache, size_t most) {
  struct api_records revisions = api_records(cache, API_REVISIONS);
  struct api_smap parts = {0};
  json_t *list = json_array();
  for (const Model__Revision *revision; (revision = api_next(&revisions));) {
    struct spec_file_list files;
    for (size_t n = 0; spec_file_list(revision->spec, n, &files); n++)
      for (size_t i = 0; i < files.count && parts.count < most; i++)
        if (spec_file_is_part(&files, i) && stored_part(cache, PB_STR(files.files[i]->sha256)))
          api_smap_slot(&parts, PB_STR(files.files[i]->sha256));
  }
  for (size_t i = 0; i < parts.count; i++)
    json_array_append_new(list, json_string(parts.list[i].key));
  api_smap_clear(&parts, NULL);
  return list;
}
