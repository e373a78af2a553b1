#include "common/spec/formats/folder_listing.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define DEPTH_MAX 16

struct walk {
  const struct file_source *source;
  struct folder_listing *listing;
  size_t top_len;
};

/* Takes path. */
static int add_path(struct walk *w, char *path, unsigned depth, struct err *err) {
  struct folder_listing *listing = w->listing;
  struct listed_file *file = &ARRAY_PUSH(listing->files, listing->count, listing->size);
  *file = (struct listed_file){.path = path, .below = depth ? path + w->top_len + 1 : ""};
  if ((depth && file_source_read_link(w->source, path, &file->link, err) < 0) ||
      (w->source->describe(w->source, path, &file->facts, err) < 0 && !file->link))
    return -1;
  bool is_folder = file->facts.kind == FILE_KIND_FOLDER && !file->link;
  listing->folders += is_folder;
  if (listing->count - listing->folders > LISTING_MAX || listing->folders > LISTING_MAX)
    return err_set(err, ERR_TOO_LARGE, "more than %d %s", LISTING_MAX, is_folder ? "directories" : "files");
  if (!is_folder)
    return 0;
  if (depth > DEPTH_MAX)
    return err_set(err, ERR_TOO_LARGE, "%s: directories are nested more than %d levels deep", file->below, DEPTH_MAX);
  char **names;
  size_t count;
  if (w->source->list(w->source, path, &names, &count, err) < 0)
    return -1;
  int rc = 0;
  for (size_t i = 0; i < count && rc == 0; i++)
    rc = add_path(w, xasprintf("%s/%s", path, names[i]), depth + 1, err);
  free_strings(names, count);
  return rc;
}

int folder_listing_read(const struct file_source *source, const char *path, struct folder_listing *ret, struct err *err) {
  *ret = (struct folder_listing){0};
  return add_path(&(struct walk){source, ret, strlen(path)}, xstrdup(path), 0, err);
}

void folder_listing_free(struct folder_listing *listing) {
  for (size_t i = 0; i < listing->count; i++) {
    free(listing->files[i].path);
    free(listing->files[i].link);
  }
  free(listing->files);
  *listing = (struct folder_listing){0};
}
