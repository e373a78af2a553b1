#include "orca-agent/snapshots/snapshot_tool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "orca-agent/snapshots/snapshot_postgres.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/loop.h"
#include "orca-agent/snapshots/mirror_tree.h"
#include "orca-agent/snapshot_space.h"
#include "orca-agent/volumes/change_scan.h"

#define PASSES_MAX 4u
#define CACHED_BYTES_PER_MS (2 << 20) /* what one core compares in the page cache */

static void close_directory(DIR **directory) {
  if (*directory)
    closedir(*directory);
}

static int flush_volume(DIR *root, const char *name, struct err *err) {
  AUTO_CLOSE int fd = openat(dirfd(root), name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0)
    return err_errno(err, errno, "%s", name);

  return syncfs(fd) < 0 ? err_errno(err, errno, "flushing %s", name) : 0;
}

/* Scans each volume, or flushes it if scan is NULL. */
static int visit_volumes(const char *root, struct change_scan *scan, struct err *err) {
  AUTO(close_directory) DIR *directory = opendir(root);
  if (!directory)
    return err_errno(err, errno, "%s", root);

  for (const struct dirent *entry; (errno = 0, entry = readdir(directory));) {
    if (*entry->d_name == '.')
      continue;

    int rc = scan ? change_scan_walk(scan, root, entry->d_name, err) : flush_volume(directory, entry->d_name, err);
    if (rc < 0)
      return -1;
  }
  return errno ? err_errno(err, errno, "%s", root) : 0;
}

static int64_t uptime_ms(void) {
  struct change_mark now = change_mark_now();
  return (now.wall_ns - now.boot_ns) / NS_PER_MS;
}

/* Scans the source, and sets the pass's missing_bytes. */
static int measure(const char *from, const char *to, struct change_scan *source, struct mirror_pass *pass, struct err *err) {
  struct change_scan copy = {0};
  if (visit_volumes(from, source, err) < 0)
    return -1;
  if (visit_volumes(to, &copy, err) < 0)
    return -1;

  pass->missing_bytes = source->bytes > copy.bytes ? source->bytes - copy.bytes : 0;
  return 0;
}

static int measure_largest_database(const char *root, uint64_t *ret, struct err *err) {
  AUTO(close_directory) DIR *directory = opendir(root);
  if (!directory)
    return err_errno(err, errno, "%s", root);

  uint64_t largest = 0;
  for (const struct dirent *entry; (errno = 0, entry = readdir(directory));) {
    struct change_scan scan = {0};
    if (strstr(entry->d_name, SNAPSHOT_DATABASE_SUFFIX) && change_scan_walk(&scan, root, entry->d_name, err) < 0)
      return -1;
    largest = MAX(largest, scan.bytes);
  }
  if (errno)
    return err_errno(err, errno, "%s", root);

  *ret = largest;
  return 0;
}

static int copy_live(const char *from, const char *to, bool write_behind, struct err *err) {
  struct change_scan source = {0};
  struct mirror_pass pass = {.write_behind = write_behind};
  if (measure(from, to, &source, &pass, err) < 0)
    return -1;

  uint64_t database_bytes = 0;
  if (measure_largest_database(from, &database_bytes, err) < 0)
    return -1;

  int64_t previous_ms = INT64_MAX;
  for (unsigned n = 1;; n++) {
    int64_t begun_ms = uptime_ms();
    if (mirror_tree(from, to, &pass, err) < 0)
      return -1;
    int64_t duration_ms = uptime_ms() - begun_ms;

    /* Another pass may show that the volumes are idle, or leave less work for the pause. */
    bool idle = !pass.unsettled && !pass.compared;
    bool converging = duration_ms > CHANGE_SLACK_S * INT64_C(1000) && duration_ms < previous_ms / 2;
    if (idle || n == PASSES_MAX || (pass.unsettled && !converging)) {
      printf("%" PRIu64 " %" PRId64 " %d %" PRIu64 "\n", source.bytes, duration_ms + pass.deferred_bytes / CACHED_BYTES_PER_MS, source.untracked,
             database_bytes);
      return idle ? SNAPSHOT_TOOL_OK : SNAPSHOT_TOOL_CHANGED;
    }

    previous_ms = duration_ms;
    pass = (struct mirror_pass){.write_behind = write_behind};
  }
}

static int copy_to_cache(const char *from, const char *to, struct err *err) {
  return copy_live(from, to, false, err);
}

static int copy_to_disk(const char *from, const char *to, struct err *err) {
  return copy_live(from, to, true, err);
}

static int copy_paused(const char *from, const char *to, struct err *err) {
  struct mirror_pass pass = {.paused = true};
  if (mirror_tree(from, to, &pass, err) < 0)
    return -1;

  return pass.disturbed ? SNAPSHOT_TOOL_CHANGED : SNAPSHOT_TOOL_OK;
}

typedef int visit_fn(const char *volume, struct err *err);

/* Visits the volumes whose directory's name contains `part`. */
static int visit_matching(const char *root, const char *part, visit_fn *visit, struct err *err) {
  AUTO(close_directory) DIR *directory = opendir(root);
  if (!directory)
    return err_errno(err, errno, "%s", root);

  for (const struct dirent *entry; (errno = 0, entry = readdir(directory));) {
    AUTO_FREE char *path = xasprintf("%s/%s", root, entry->d_name);
    if (*entry->d_name != '.' && strstr(entry->d_name, part) && visit(path, err) < 0)
      return -1;
  }
  return errno ? err_errno(err, errno, "%s", root) : 0;
}

static int visit_databases(const char *root, visit_fn *visit, struct err *err) {
  return visit_matching(root, SNAPSHOT_DATABASE_SUFFIX, visit, err);
}

static int seal(const char *from, const char *to, struct err *err) {
  (void)from;
  if (visit_databases(to, snapshot_postgres_seal, err) < 0)
    return -1;

  return visit_volumes(to, NULL, err);
}

static int seal_for_rollback(const char *from, const char *to, struct err *err) {
  if (visit_databases(to, snapshot_postgres_check_image, err) < 0)
    return -1;

  return seal(from, to, err);
}

static int check_space(const char *path, uint64_t bytes, struct err *err) {
  struct statvfs fs;
  if (statvfs(path, &fs) < 0)
    return err_errno(err, errno, "%s", path);

  return snapshot_space_check(&fs, bytes, err);
}

static int check_fits(const char *from, const char *bytes, struct err *err) {
  struct change_scan scan = {.bytes = strtoull(bytes, NULL, 10)};
  if (!scan.bytes && change_scan_walk(&scan, from, ".", err) < 0)
    return -1;

  return check_space(from, scan.bytes, err);
}

static int watch_space(const char *from, const char *argument, struct err *err) {
  char *device;
  int64_t seconds = strtoll(argument, &device, 10);
  struct stat st;
  if (stat(from, &st) < 0)
    return err_errno(err, errno, "%s", from);
  if (*device == ':' && strtoull(device + 1, NULL, 10) == st.st_dev)
    return SNAPSHOT_TOOL_SAME_DISK;

  uint64_t last_free = 0;
  for (int64_t end_ms = uptime_ms() + seconds * 1000; uptime_ms() < end_ms; usleep(SNAPSHOT_SPACE_POLL_MS * 1000)) {
    struct statvfs fs;
    if (statvfs(from, &fs) < 0)
      return err_errno(err, errno, "%s", from);
    if (snapshot_space_is_running_out(&fs, &last_free))
      return err_set(err, ERR_NO_SPACE, "the disk is almost full");
  }
  return SNAPSHOT_TOOL_OK;
}

/* A member that may become a replica replaces its clone with a full copy, so reflinks save it nothing. */
static int check_replica_space(const char *from, uint64_t bytes, struct err *err) {
  AUTO_FREE char *volume = xasprintf("%s/volume" SNAPSHOT_DATABASE_SUFFIX, from), *marker = xasprintf("%s/" SNAPSHOT_POSTGRES_ONLY_COPY, volume);
  if (access(volume, F_OK) < 0 || access(marker, F_OK) == 0)
    return 0;

  return check_space(volume, bytes, err);
}

static int restore(const char *from, const char *to, struct err *err) {
  struct change_scan source = {0};
  struct mirror_pass pass = {.paused = true, .write_behind = true};
  if (measure(from, to, &source, &pass, err) < 0)
    return -1;
  if (check_replica_space(from, pass.missing_bytes, err) < 0)
    return -1;
  if (mirror_tree(from, to, &pass, err) < 0)
    return -1;
  if (pass.disturbed)
    return SNAPSHOT_TOOL_CHANGED;

  if (visit_databases(to, snapshot_postgres_request_rollback, err) < 0)
    return -1;
  return visit_volumes(to, NULL, err);
}

static int finish_restore(const char *from, const char *to, struct err *err) {
  (void)from;
  if (visit_matching(to, "", snapshot_postgres_finish_restore, err) < 0)
    return -1;

  return visit_volumes(to, NULL, err);
}

static int abandon(const char *from, const char *to, struct err *err) {
  char mark[COPY_MARK_MAX];
  if (mirror_clear(to, err) < 0)
    return -1;

  sleep(CHANGE_SLACK_S); /* so that earlier writes, such as a hook's, do not count as changes */
  change_mark_text(change_mark_now(), mark);
  if (visit_volumes(from, NULL, err) < 0)
    return -1;

  printf("%s", mark);
  return SNAPSHOT_TOOL_OK;
}

static int check_unchanged(const char *from, const char *mark, struct err *err) {
  struct change_scan scan = {.since_ns = change_mark_since(mark, change_mark_now())};
  if (visit_volumes(from, &scan, err) < 0)
    return -1;

  return scan.changes || scan.untracked ? SNAPSHOT_TOOL_CHANGED : SNAPSHOT_TOOL_OK;
}

int snapshot_tool_main(const char *work, const char *from, const char *argument) {
  static const struct {
    const char *name;
    int (*run)(const char *from, const char *argument, struct err *err);
  } commands[] = {{"copy", copy_to_cache},
                  {"copy-to-disk", copy_to_disk},
                  {"finish", copy_paused},
                  {"seal", seal},
                  {"seal-for-rollback", seal_for_rollback},
                  {"restore", restore},
                  {"finish-restore", finish_restore},
                  {"fits", check_fits},
                  {"watch", watch_space},
                  {"abandon", abandon},
                  {"unchanged", check_unchanged}};
  struct err err;

  int code = err_set(&err, ERR_INVALID, "unknown command: snapshot %.40s", work);
  for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
    if (strcmp(commands[i].name, work) == 0)
      code = commands[i].run(from, argument, &err);
  if (code >= 0)
    return code;

  fputs(err.msg, stderr);
  if (err.code == ERR_UNSUPPORTED)
    return SNAPSHOT_TOOL_UNSUPPORTED;
  return err.code == ERR_NO_SPACE ? SNAPSHOT_TOOL_NO_SPACE : EXIT_FAILURE;
}
