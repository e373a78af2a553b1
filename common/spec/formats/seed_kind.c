#include "common/spec/formats/seed_kind.h"

#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"

#define ASSETS_MAX ((uint64_t)32 << 20) /* bytes of files that are stored in parts */

/* Words with a space before and after each. */
static const char data_folders[] = " data db database pgdata storage upload uploads backup backups dump dumps log logs ";
static const char data_files[] = " PG_VERSION acme.json .env ";
static const char data_endings[] = " db sqlite sqlite3 log aof rdb wal ";
static const char asset_endings[] = " png jpg jpeg gif ico webp avif woff woff2 ttf otf eot mo wasm jar so ";

static bool is_one_of(const char *word, const char *words) {
  size_t len = strlen(word);
  for (const char *at = words; len && at[1]; at = strchr(at + 1, ' '))
    if (strcspn(at + 1, " ") == len && strncasecmp(at + 1, word, len) == 0)
      return true;
  return false;
}

/* What follows the last of these characters; all of the text if it has none. */
static const char *after_last(const char *text, const char *separators) {
  const char *at = text + strlen(text);
  while (at > text && !strchr(separators, at[-1]))
    at--;
  return at;
}

static bool ends_in(const char *path, const char *endings) {
  const char *ending = after_last(path, "/.");
  return ending > path && ending[-1] == '.' && is_one_of(ending, endings);
}

static bool is_utf8(const char *text) {
  return !text || pb_utf8_valid(text, strlen(text));
}

char *seed_listing_is_data(const struct folder_listing *listing) {
  uint64_t small = 0, large = 0;
  size_t assets = 0, texts = 0;
  for (size_t i = 0; i < listing->count; i++) {
    const struct listed_file *file = &listing->files[i];
    const char *name = after_last(file->path, "/");
    if (!is_utf8(file->below) || !is_utf8(file->link))
      return xstrdup("the name of a file is not UTF-8");
    if (file->link || file->facts.kind == FILE_KIND_FOLDER)
      continue;
    bool is_asset = ends_in(name, asset_endings);
    if (file->facts.kind != FILE_KIND_REGULAR || (file->facts.size && (is_one_of(name, data_files) || ends_in(name, data_endings))))
      return xasprintf("it has %.200s", file->below);
    if (file->facts.size > SPEC_FILE_MAX && !is_asset)
      return xasprintf("%.200s is larger than %d MiB", file->below, SPEC_FILE_MAX >> 20);
    *(file->facts.size > SPEC_FILE_MAX ? &large : &small) += file->facts.size;
    assets += is_asset;
    texts += !is_asset && file->facts.size && *name != '.';
  }
  if (small > SPEC_FILES_MAX || large > ASSETS_MAX)
    return xasprintf("it is larger than %d MiB", (int)((large > ASSETS_MAX ? ASSETS_MAX : SPEC_FILES_MAX) >> 20));
  if (assets && !texts)
    return xstrdup("it has pictures or programs, and no text");
  if (texts && is_one_of(after_last(listing->files[0].path, "/-_."), data_folders))
    return xstrdup("its name says so");
  return NULL;
}

char *seed_file_is_data(const char *path, const uint8_t *content, size_t len) {
  static const char key[] = " PRIVATE KEY-----";
  if (!len || ends_in(path, asset_endings))
    return NULL;
  if (memchr(content, 0, len))
    return xasprintf("%.200s is not text", path);
  return memmem(content, len, key, sizeof key - 1) ? xasprintf("%.200s has a private key", path) : NULL;
}
