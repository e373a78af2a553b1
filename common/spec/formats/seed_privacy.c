#include "common/spec/formats/seed_privacy.h"

#include <fts.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/seed/seed_manifest.h"
#include "common/spec/spec.h"

#define ASSETS_MAX ((uint64_t)32 << 20) /* bytes of files that are stored in parts */

/* Words with a space before and after each. */
static const char private_folders[] = " data db database pgdata storage upload uploads backup backups dump dumps log logs ";
static const char private_endings[] = " db sqlite sqlite3 log aof rdb wal ";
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

static bool listing_may_be_stored(const struct folder_listing *listing) {
  uint64_t small = 0, large = 0;
  size_t assets = 0, texts = 0;

  for (size_t i = 0; i < listing->count; i++) {
    const struct listed_file *file = &listing->files[i];
    const char *name = after_last(file->path, "/");
    if (!is_utf8(file->below) || !is_utf8(file->link))
      return false;
    if (file->link || file->facts.kind == FILE_KIND_FOLDER || seed_path_is_reserved(file->below))
      continue;

    bool is_asset = ends_in(name, asset_endings);
    bool is_private = file->facts.size && (spec_file_is_sensitive(name) || strcmp(name, "PG_VERSION") == 0 || ends_in(name, private_endings));
    if (file->facts.kind != FILE_KIND_REGULAR || is_private || (file->facts.size > SPEC_FILE_MAX && !is_asset))
      return false;

    *(file->facts.size > SPEC_FILE_MAX ? &large : &small) += file->facts.size;
    assets += is_asset;
    texts += !is_asset && file->facts.size && *name != '.';
  }

  if (small > SPEC_FILES_MAX || large > ASSETS_MAX)
    return false;
  return texts ? !is_one_of(after_last(listing->files[0].path, "/-_."), private_folders) : !assets;
}

static bool content_may_be_stored(const struct file_source *source, const char *path) {
  AUTO_BUF struct buf content = BUF_INIT(ASSETS_MAX);
  struct err err;
  if (source->read(source, path, &content, &err) < 0)
    return false; /* the upload reports the error */

  const char *text = buf_str(&content);
  return ends_in(path, asset_endings) || (strlen(text) == content.len && !strstr(text, PEM_PRIVATE_KEY_MARKER));
}

bool seed_may_be_stored(const struct file_source *source, const struct folder_listing *listing) {
  if (!listing_may_be_stored(listing))
    return false;

  for (size_t i = 0; i < listing->count; i++) {
    const struct listed_file *file = &listing->files[i];
    if (!file->link && file->facts.kind == FILE_KIND_REGULAR && !seed_path_is_reserved(file->below) && !content_may_be_stored(source, file->path))
      return false;
  }
  return true;
}

bool seed_has_too_many_files(const char *directory) {
  char *roots[] = {PB_BORROW(directory), NULL};
  FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_NOSTAT, NULL);
  if (!walk)
    return false;

  size_t files = 0;
  for (const FTSENT *entry; files <= LISTING_MAX && (entry = fts_read(walk));)
    files += entry->fts_info == FTS_NSOK || entry->fts_info == FTS_F;
  fts_close(walk);
  return files > LISTING_MAX;
}
