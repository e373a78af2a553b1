#include "common/spec/seed/seed_manifest.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/rules/spec_files.h"

void seed_manifest_free(struct seed_manifest *manifest) {
  free(manifest->entries);
  free_strings(manifest->owned, manifest->owned_count);
  *manifest = (struct seed_manifest){0};
}

struct seed_entry *seed_manifest_add(struct seed_manifest *manifest, const struct seed_entry *entry) {
  ARRAY_PUSH(manifest->entries, manifest->count, manifest->capacity) = *entry;
  return &manifest->entries[manifest->count - 1];
}

struct seed_entry *seed_manifest_add_copy(struct seed_manifest *manifest, const struct seed_entry *entry) {
  size_t path_size = strlen(entry->path) + 1, content_size = strlen(entry->content) + 1;
  char *strings = xmalloc(path_size + content_size);
  ARRAY_PUSH(manifest->owned, manifest->owned_count, manifest->owned_capacity) = strings;

  struct seed_entry *added = seed_manifest_add(manifest, entry);
  added->path = memcpy(strings, entry->path, path_size);
  added->content = memcpy(strings + path_size, entry->content, content_size);
  return added;
}

static int by_path(const void *a, const void *b) {
  return strcmp(((const struct seed_entry *)a)->path, ((const struct seed_entry *)b)->path);
}

void seed_manifest_sort(struct seed_manifest *manifest) {
  if (!manifest->count)
    return;
  qsort(manifest->entries, manifest->count, sizeof *manifest->entries, by_path);

  size_t kept = 1;
  for (size_t i = 1; i < manifest->count; i++)
    if (by_path(&manifest->entries[i], &manifest->entries[kept - 1]) != 0)
      manifest->entries[kept++] = manifest->entries[i];
  manifest->count = kept;
}

const struct seed_entry *seed_manifest_find(const struct seed_manifest *manifest, const char *path) {
  const struct seed_entry key = {.path = path};
  return manifest->count ? bsearch(&key, manifest->entries, manifest->count, sizeof key, by_path) : NULL;
}

bool seed_same_content(const struct seed_entry *a, const struct seed_entry *b) {
  if (!a || !b)
    return (!a || a->type == SEED_ABSENT) && (!b || b->type == SEED_ABSENT);
  return a->type == b->type && strcmp(a->content, b->content) == 0;
}

bool seed_is_hash(const char *text) {
  return strspn(text, "0123456789abcdef") == 64 && !text[64];
}

bool seed_versions_share_files(const char *a, const char *b) {
  return strncmp(a, b, SEED_DIGEST_PREFIX) == 0;
}

bool seed_path_is_reserved(const char *path) {
  return strncmp(path, SPEC_SEED_STATE, strlen(SPEC_SEED_STATE)) == 0;
}

bool seed_path_is_within(const char *path, const char *directory) {
  size_t len = strlen(directory);
  return !len || (strncmp(path, directory, len) == 0 && (!path[len] || path[len] == '/'));
}

bool seed_entry_is_valid(const struct seed_entry *entry) {
  if (entry->type > SEED_UNREADABLE || entry->mode > 07777 || (entry->type == SEED_FILE && !seed_is_hash(entry->content)))
    return false;
  if (!*entry->path)
    return entry->type == SEED_DIRECTORY || entry->type == SEED_UNREADABLE;
  if (strlen(entry->path) >= PATH_MAX || seed_path_is_reserved(entry->path))
    return false;

  for (const char *part = entry->path;; part++) {
    size_t len = (size_t)(strchrnul(part, '/') - part);
    if (len > NAME_MAX || (len <= 2 && strncmp(part, "..", len) == 0))
      return false;
    part += len;
    if (!*part)
      return true;
  }
}
