#include "orca-agent/history/log_sweep.h"

#include <dirent.h>
#include <errno.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/loop.h"
#include "orca-agent/history/log_budget.h"
#include "orca-agent/history/log_segment.h"

static int by_age(const void *a, const void *b) {
  const struct log_segment *x = a, *y = b;
  if (x->modified_ns != y->modified_ns)
    return x->modified_ns < y->modified_ns ? -1 : 1;
  return (x->name.sequence > y->name.sequence) - (x->name.sequence < y->name.sequence);
}

/* Sets the size and time of each segment, and sorts them by age. */
static int measure(const char *directory, struct log_segment *list, size_t count, uint64_t *used, struct err *err) {
  for (size_t i = 0; i < count; i++) {
    char path[PATH_MAX];
    struct stat st;
    log_segment_path(directory, &list[i].name, path);
    if (lstat(path, &st) < 0)
      return err_errno(err, errno, "%s", path);

    list[i].size = (uint64_t)st.st_size;
    list[i].modified_ns = st.st_mtim.tv_sec * NS_PER_SEC + st.st_mtim.tv_nsec;
    *used += list[i].size + LOG_FILE_COST;
  }

  if (count)
    qsort(list, count, sizeof *list, by_age);
  return 0;
}

static int delete_segment(const char *directory, struct log_segment segment, const char *marker, struct err *err) {
  int64_t newest_ns = segment.modified_ns;
  if (log_segment_inspect(directory, &segment, false, NULL) == 0 && !segment.damaged)
    newest_ns = MIN(segment.summary.max_ns, newest_ns + NS_PER_SEC);

  /* The marker comes first, so that a concurrent search reports the deletion. A full disk may accept it only afterward. */
  bool marked = log_marker_advance(directory, marker, newest_ns, NULL) == 0;
  char path[PATH_MAX];
  log_segment_path(directory, &segment.name, path);
  if (unlink(path) < 0)
    return err_errno(err, errno, "%s", path);
  return marked ? 0 : log_marker_advance(directory, marker, newest_ns, err);
}

/* Leaves files that are not ours, such as a segment that an administrator has decompressed. */
static int remove_directory(const char *directory, struct err *err) {
  static const char *const markers[] = {LOG_MARKER_EXPIRED, LOG_MARKER_EVICTED};
  for (size_t i = 0; i < sizeof markers / sizeof *markers; i++) {
    AUTO_FREE char *path = xasprintf("%s/%s", directory, markers[i]);
    if (unlink(path) < 0 && errno != ENOENT)
      return err_errno(err, errno, "%s", path);
  }

  if (rmdir(directory) < 0 && errno != ENOTEMPTY)
    return err_errno(err, errno, "%s", directory);
  return 0;
}

static int sweep_service(const char *directory, int64_t cutoff_ns, uint64_t quota, uint64_t *used, struct err *err) {
  AUTO_FREE struct log_segment *list = NULL;
  size_t count = 0, deleted = 0;
  *used = LOG_FILE_COST;
  if (log_segment_list(directory, NULL, &list, &count, err) < 0)
    return -1;
  if (measure(directory, list, count, used, err) < 0)
    return -1;

  int rc = 0;
  for (; deleted < count; deleted++) {
    bool expired = list[deleted].modified_ns < cutoff_ns;
    if (!expired && *used <= quota)
      return rc;
    if (delete_segment(directory, list[deleted], expired ? LOG_MARKER_EXPIRED : LOG_MARKER_EVICTED, err) < 0)
      rc = -1;
    *used -= list[deleted].size + LOG_FILE_COST;
  }

  if (rc < 0)
    return -1;
  if (*used <= quota && log_marker_read(directory, LOG_MARKER_EVICTED) >= cutoff_ns)
    return 0;
  *used = 0;
  return remove_directory(directory, err);
}

bool log_sweep_is_service(const struct dirent *entry) {
  return entry->d_name[0] != '.' && strchr(entry->d_name, '.') && entry->d_type != DT_REG;
}

int log_sweep(const char *root, int64_t cutoff_ns, uint64_t target, uint64_t *ret_used, struct err *err) {
  *ret_used = 0;
  DIR *dir = opendir(root);
  if (!dir)
    return err_errno(err, errno, "%s", root);

  char **directories = NULL;
  size_t count = 0, capacity = 0;
  for (const struct dirent *entry; (entry = readdir(dir));)
    if (log_sweep_is_service(entry))
      ARRAY_PUSH(directories, count, capacity) = xasprintf("%s/%s", root, entry->d_name);
  closedir(dir);

  AUTO_FREE uint64_t *usage = xcalloc(count, sizeof *usage);
  int rc = 0;
  for (size_t i = 0; i < count; i++)
    if (sweep_service(directories[i], cutoff_ns, UINT64_MAX, &usage[i], err) < 0)
      rc = 1;

  uint64_t quota = log_budget_quota(usage, count, target);
  for (size_t i = 0; i < count; i++) {
    if (usage[i] > quota && sweep_service(directories[i], cutoff_ns, quota, &usage[i], err) < 0)
      rc = 1;
    *ret_used += usage[i];
  }

  free_strings(directories, count);
  return rc;
}
