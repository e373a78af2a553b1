#include "orca-agent/logs/kept_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/log.h"

#define FILES_MAX 2000u /* so that a list stays quick */

void kept_file_name(const struct kept_file *f, char out[KEPT_NAME_MAX]) {
  snprintf(out, KEPT_NAME_MAX, "%.63s.%.63s.%" PRIu64 ".%" PRId64 ".%.12s+%.63s", f->project, f->service, f->number, f->created_ms, f->container,
           f->sidecar);
}

static bool read_entry(DIR *dir, const char *name, struct kept_file *f) {
  char again[KEPT_NAME_MAX];
  struct stat st;
  *f = (struct kept_file){0};
  if (sscanf(name, "%63[^.].%63[^.].%" SCNu64 ".%" SCNd64 ".%12[^+]+%63[^.]", f->project, f->service, &f->number, &f->created_ms, f->container,
             f->sidecar) < 5 ||
      fstatat(dirfd(dir), name, &st, AT_SYMLINK_NOFOLLOW) < 0)
    return false;
  f->bytes = (uint64_t)st.st_blocks * 512;
  f->removed_ms = (int64_t)st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
  kept_file_name(f, again);
  return strcmp(name, again) == 0;
}

static void delete_entry(DIR *dir, const char *name) {
  if (unlinkat(dirfd(dir), name, 0) < 0 && errno != ENOENT)
    log_warn("failed to delete a retained log", "file", name, "error", strerror(errno));
}

static int by_time(const void *a, const void *b) {
  const struct kept_file *x = a, *y = b;
  return (x->removed_ms > y->removed_ms) - (x->removed_ms < y->removed_ms);
}

static int compare_services(const struct kept_file *x, const struct kept_file *y) {
  int order = strcmp(x->project, y->project);
  return order ? order : strcmp(x->service, y->service);
}

static int by_service_and_time(const void *a, const void *b) {
  int order = compare_services(a, b);
  return order ? order : by_time(a, b);
}

static void delete_file(DIR *dir, const struct kept_file *file) {
  char name[KEPT_NAME_MAX];
  kept_file_name(file, name);
  delete_entry(dir, name);
}

/* Returns how many are left. One service that is replaced often does not push out the others. */
static size_t prune(DIR *dir, struct kept_file *list, size_t count, int64_t now_ms) {
  size_t left = 0, first = 0;
  uint64_t bytes = 0;
  qsort(list, count, sizeof *list, by_service_and_time);
  for (size_t i = 0; i < count; i++) {
    if (now_ms - list[i].removed_ms > KEPT_MS || (i + KEPT_PER_SERVICE < count && compare_services(&list[i], &list[i + KEPT_PER_SERVICE]) == 0)) {
      delete_file(dir, &list[i]);
      continue;
    }
    bytes += list[i].bytes;
    list[left++] = list[i];
  }
  qsort(list, left, sizeof *list, by_time);
  for (; bytes > KEPT_BYTES || left - first > FILES_MAX; first++) {
    bytes -= list[first].bytes;
    delete_file(dir, &list[first]);
  }
  memmove(list, list + first, (left - first) * sizeof *list);
  return left - first;
}

struct kept_file *kept_files_list(const char *folder, int64_t now_ms, size_t *ret_count) {
  struct kept_file *list = NULL, file;
  size_t count = 0, size = 0;
  DIR *dir = opendir(folder);
  for (const struct dirent *entry; dir && (entry = readdir(dir));) {
    if (read_entry(dir, entry->d_name, &file))
      ARRAY_PUSH(list, count, size) = file;
    else if (entry->d_name[0] != '.') /* a write was interrupted */
      delete_entry(dir, entry->d_name);
  }
  *ret_count = count ? prune(dir, list, count, now_ms) : 0;
  if (dir)
    closedir(dir);
  return list;
}
