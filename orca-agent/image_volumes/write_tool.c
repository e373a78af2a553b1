#include "orca-agent/image_volumes/write_tool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/file_tree.h"
#include "common/json.h"

#define POLL_MS 250
#define IDLE_FACTOR 200 /* scanning takes at most 0.5% of the time */
#define POLL_MAX_MS 30000

static int64_t clock_ms(clockid_t clock) {
  struct timespec now;
  clock_gettime(clock, &now);
  return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static bool is_since(struct statx_timestamp time, int64_t since_ms) {
  return time.tv_sec > since_ms / 1000 || (time.tv_sec == since_ms / 1000 && time.tv_nsec / 1000000 >= since_ms % 1000);
}

/* Docker creates an empty file where a single file is mounted into the volume. */
static bool is_mount_point(const json_t *volume, const char *path) {
  json_each(point, json_object_get(volume, "mount_points")) {
    if (strcmp(json_as_text(point), path + strlen(json_text(volume, "path"))) == 0)
      return true;
  }
  return false;
}

/* Docker keeps the modification times of the image's files. So do `tar` and `cp -p`, whose files are recognized by their birth time. An entrypoint
 * that only runs chown changes neither time. */
static bool is_data(const json_t *volume, const FTSENT *entry) {
  struct statx st;
  if (entry->fts_info == FTS_NS || entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR)
    return entry->fts_errno != ENOENT;
  if ((entry->fts_info != FTS_F && entry->fts_info != FTS_SL) || is_mount_point(volume, entry->fts_path))
    return false;
  if (statx(AT_FDCWD, entry->fts_path, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME, &st) < 0)
    return errno != ENOENT;

  return is_since(st.stx_mtime, json_int(volume, "created_ms")) ||
         is_since(st.stx_mask & STATX_BTIME ? st.stx_btime : st.stx_ctime, json_int(volume, "populated_ms"));
}

/* A volume that cannot be read counts as written, so that it is kept. */
static bool is_written(const json_t *volume) {
  FTS *tree = file_tree_open(json_text(volume, "path"), NULL);
  if (!tree)
    return true;

  const FTSENT *entry;
  do {
    errno = 0;
    entry = fts_read(tree);
  } while (entry && !is_data(volume, entry));

  bool written = entry || errno;
  fts_close(tree);
  return written;
}

int write_tool_main(const char *text) {
  AUTO_JSON json_t *plan = json_loads(text, 0, NULL);
  const json_t *volumes = json_object_get(plan, "volumes");
  char answer[WRITE_TOOL_VOLUMES_MAX + 1] = "";
  if (!json_array_size(volumes) || json_array_size(volumes) > WRITE_TOOL_VOLUMES_MAX)
    return EXIT_FAILURE;

  int64_t deadline_ms = clock_ms(CLOCK_MONOTONIC) + json_int(plan, "wait_ms");
  for (;;) {
    int64_t used_ms = clock_ms(CLOCK_PROCESS_CPUTIME_ID);
    for (size_t i = 0; i < json_array_size(volumes); i++)
      answer[i] = is_written(json_array_get(volumes, i)) ? '1' : '0';
    if (strchr(answer, '1') || clock_ms(CLOCK_MONOTONIC) >= deadline_ms)
      return puts(answer) < 0 ? EXIT_FAILURE : EXIT_SUCCESS;

    int64_t idle_ms = (clock_ms(CLOCK_PROCESS_CPUTIME_ID) - used_ms) * IDLE_FACTOR;
    idle_ms = MAX(idle_ms, POLL_MS);
    usleep((useconds_t)(MIN(idle_ms, POLL_MAX_MS) * 1000));
  }
}
