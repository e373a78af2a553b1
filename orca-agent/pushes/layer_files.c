#include "orca-agent/pushes/layer_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/file.h"
#include "common/image_ref.h"
#include "common/log.h"
#include "common/spec/spec.h"

#define FOLDER "%.3800s/layers"
#define IN_USE_S 3600 /* a push may be under way */
#define UNUSED_S (30 * 24 * 3600)

int layer_file_path(const char *dir, const char *project, const char *layer, char out[PATH_MAX], struct err *err) {
  if (!spec_name_valid(project) || !image_ref_is_id(layer))
    return err_set(err, ERR_INVALID, "invalid project or layer digest");
  snprintf(out, PATH_MAX, FOLDER "/%.63s/%.71s", dir, project, layer);
  return 0;
}

bool layer_file_touch(const char *path) {
  return utimensat(AT_FDCWD, path, NULL, AT_SYMLINK_NOFOLLOW) == 0;
}

struct sweep {
  time_t age_s;
  char *const *keep;
  size_t keep_count;
  bool dry_run;
};

static bool is_kept(const struct sweep *sweep, const char *name) {
  for (size_t n = 0; n < sweep->keep_count; n++)
    if (strcmp(sweep->keep[n], name) == 0)
      return true;
  return false;
}

static uint64_t sweep_project(const char *dir, const char *project, const struct sweep *sweep) {
  char path[PATH_MAX];
  struct stat file;
  uint64_t freed = 0;
  snprintf(path, sizeof path, FOLDER "/%.63s", dir, project);
  DIR *folder = spec_name_valid(project) ? file_open_dir(AT_FDCWD, path) : NULL;
  if (!folder)
    return 0;
  for (const struct dirent *entry; (entry = readdir(folder));) {
    if (fstatat(dirfd(folder), entry->d_name, &file, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(file.st_mode) ||
        file.st_mtime > time(NULL) - sweep->age_s || is_kept(sweep, entry->d_name))
      continue;
    if (sweep->dry_run || unlinkat(dirfd(folder), entry->d_name, 0) == 0)
      freed += (uint64_t)file.st_size;
    else
      log_warn("failed to remove a pushed layer", "layer", entry->d_name, "error", strerror(errno));
  }
  closedir(folder);
  return freed;
}

void layer_files_keep(const char *dir, const char *project, char *const *layers, size_t count) {
  sweep_project(dir, project, &(struct sweep){.age_s = IN_USE_S, .keep = layers, .keep_count = count});
}

uint64_t layer_files_expire(const char *dir, bool disk_fills, bool dry_run) {
  char path[PATH_MAX];
  uint64_t freed = 0;
  snprintf(path, sizeof path, FOLDER, dir);
  DIR *folder = file_open_dir(AT_FDCWD, path);
  if (!folder)
    return 0; /* nothing was pushed */
  for (const struct dirent *entry; (entry = readdir(folder));)
    freed += sweep_project(dir, entry->d_name, &(struct sweep){.age_s = disk_fills ? IN_USE_S : UNUSED_S, .dry_run = dry_run});
  closedir(folder);
  return freed;
}
