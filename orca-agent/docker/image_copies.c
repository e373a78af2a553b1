#include "orca-agent/docker/image_copies.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/image_ref.h"
#include "common/log.h"

#define FOLDER "%.3900s/images"
#define YOUNG_S 3600 /* the image of a younger link may have come after Docker was asked for its list */

int image_copies_add(const char *dir, const char *id, const char *local, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, FOLDER, dir);
  if (file_mkdir_p(path, 0700, err) < 0)
    return -1;
  snprintf(path, sizeof path, FOLDER "/%.71s", dir, id);
  if ((unlink(path) < 0 && errno != ENOENT) || symlink(local, path) < 0)
    return err_errno(err, errno, "%s", path);
  return 0;
}

static bool read_link(int folder, const char *name, char out[IMAGE_ID_SIZE]) {
  ssize_t len = readlinkat(folder, name, out, IMAGE_ID_SIZE - 1);
  out[len > 0 ? len : 0] = 0;
  return image_ref_is_id(out);
}

const char *image_copies_find(const char *dir, const char *image, char out[IMAGE_ID_SIZE]) {
  char path[PATH_MAX];
  const char *at = strchr(image, '@'), *id = at ? at + 1 : image;
  snprintf(path, sizeof path, FOLDER "/%.71s", dir, id);
  return image_ref_is_id(id) && read_link(AT_FDCWD, path, out) ? out : image;
}

static bool add_name(Node__FindNeeded *stored, const char *local, const char *name) {
  for (size_t n = 0; n < stored->n_images; n++) {
    Node__StoredImage *image = stored->images[n];
    size_t size = image->n_names;
    if (strcmp(PB_STR(image->id), local) != 0)
      continue;
    if (strcmp(name, local) != 0)
      ARRAY_PUSH(image->names, image->n_names, size) = xstrdup(name);
    return true;
  }
  return false;
}

static void name_and_expire(const char *dir, Node__FindNeeded *stored) {
  char path[PATH_MAX], local[IMAGE_ID_SIZE];
  struct stat link;
  snprintf(path, sizeof path, FOLDER, dir);
  DIR *folder = file_open_dir(AT_FDCWD, path);
  if (!folder)
    return; /* no image was fetched */
  for (const struct dirent *entry; (entry = readdir(folder));) {
    if (!image_ref_is_id(entry->d_name) || (read_link(dirfd(folder), entry->d_name, local) && add_name(stored, local, entry->d_name)))
      continue;
    if (fstatat(dirfd(folder), entry->d_name, &link, AT_SYMLINK_NOFOLLOW) == 0 && link.st_mtime < time(NULL) - YOUNG_S &&
        unlinkat(dirfd(folder), entry->d_name, 0) < 0)
      log_warn("failed to delete the record of a removed image", "image", entry->d_name, "error", strerror(errno));
  }
  closedir(folder);
}

/* These links point to their own name. The caller frees the result. */
static char *pulled_dir(const char *dir) {
  return xasprintf("%s/pulled", dir);
}

int image_copies_mark_pulled(const char *dir, const char *id, struct err *err) {
  if (!image_ref_is_id(id))
    return err_set(err, ERR_INVALID, "Docker's response has no image ID");

  AUTO_FREE char *pulled = pulled_dir(dir);
  return image_copies_was_pulled(dir, id) ? 0 : image_copies_add(pulled, id, id, err);
}

bool image_copies_was_pulled(const char *dir, const char *id) {
  char target[IMAGE_ID_SIZE];
  AUTO_FREE char *pulled = pulled_dir(dir);
  return image_copies_find(pulled, id, target) == target;
}

void image_copies_name(const char *dir, Node__FindNeeded *stored) {
  name_and_expire(dir, stored);

  AUTO_FREE char *pulled = pulled_dir(dir);
  name_and_expire(pulled, stored);
}
