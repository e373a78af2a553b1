#include "orca-agent/volumes/volume_tool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/volumes/copy_tool.h"
#include "orca-agent/volumes/pause_tool.h"
#include "orca-agent/volumes/seed_apply.h"
#include "orca-agent/volumes/seed_stage.h"
#include "orca-agent/volumes/seed_volume.h"
#include "orca-agent/volumes/sqlite_check.h"
#include "orca-agent/volumes/volume_paths.h"
#include "orca-agent/volumes/volume_scrub.h"

#define ORDER_MAX ((size_t)16 << 20)
#define REQUEST_WAIT_MS 2000

json_t *volume_tool_json(const struct agent_core *core, json_t *words, json_t *mounts) {
  json_array_insert_new(words, 0, json_string("volume"));
  return tool_container_json(core, NULL, words, mounts, json_pack("{s:[s, s, s, s]}", "CapAdd", "DAC_OVERRIDE", "CHOWN", "FOWNER", "FSETID"));
}

static int open_folder(const char *path, struct err *err) {
  int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  return fd < 0 ? err_errno(err, errno, "%s", path) : fd;
}

static enum seed_result apply_order(int top, struct err *err) {
  struct buf packed = BUF_INIT(ORDER_MAX);
  Model__SeedOrder *order = NULL;
  int contents = open_folder(VOLUME_TOOL_SEED, err);
  if (contents >= 0 && file_read(VOLUME_TOOL_SEED "/" VOLUME_TOOL_ORDER, 0, &packed, err) == 0)
    order = (Model__SeedOrder *)(void *)pb_unpack(&model__seed_order__descriptor, packed.data, packed.len, err);
  enum seed_result result = order ? seed_apply(top, contents, order, err) : SEED_FAILED;
  if (contents >= 0)
    close(contents);
  pb_free(order);
  buf_free(&packed);
  return result;
}

/* Returns SEED_SKIPPED if the agent is still receiving the request. */
static enum seed_result answer_sync_request(struct err *err) {
  AUTO_CLOSE int top = open_folder(VOLUME_TOOL_TOP, err);
  if (top < 0)
    return -1;
  AUTO_CLOSE int request = open(VOLUME_TOOL_SEED "/" VOLUME_TOOL_ORDER, O_RDONLY | O_CLOEXEC);
  if (request < 0)
    return err_errno(err, errno, "opening the sync request");

  for (unsigned waited_ms = 0; flock(request, LOCK_SH | LOCK_NB) < 0; waited_ms++) {
    if (errno != EWOULDBLOCK)
      return err_errno(err, errno, "locking the sync request");
    if (waited_ms == REQUEST_WAIT_MS)
      return SEED_SKIPPED;
    usleep(1000);
  }

  AUTO_JSON json_t *report = seed_stage(top, request, err);
  if (!report)
    return -1;
  if (json_dump_file(report, VOLUME_TOOL_SEED "/" VOLUME_TOOL_REPORT, JSON_COMPACT) < 0)
    return err_errno(err, errno, "writing the sync report");
  return SEED_APPLIED;
}

static enum seed_result set_top(int top, char **numbers, struct err *err) {
  uid_t uid = (uid_t)strtoul(numbers[0], NULL, 10);
  gid_t gid = (gid_t)strtoul(numbers[1], NULL, 10);

  if (fchown(top, uid, gid) < 0 || fchmod(top, (mode_t)strtoul(numbers[2], NULL, 10) & 07777) < 0)
    return err_errno(err, errno, "setting the owner");
  if (seed_volume_encrypt_state(top, err) < 0)
    return SEED_FAILED;

  return syncfs(top) < 0 ? err_errno(err, errno, "flushing to disk") : SEED_APPLIED;
}

static int prepare_subpath(size_t n, const char *subpath, bool make, struct err *err) {
  char path[40];
  struct stat inside, mounted;
  snprintf(path, sizeof path, VOLUME_TOOL_WHOLE, n);
  int top = open_folder(path, err), rc = 0;
  if (top < 0)
    return -1;
  int fd = volume_open_folder(top, subpath, strlen(subpath), make);
  snprintf(path, sizeof path, VOLUME_TOOL_PART, n);
  if (fd < 0 && errno == ENOTDIR)
    rc = err_set(err, ERR_DENIED, "subpath %.200s is a file or contains a symbolic link: specify a directory in the volume", subpath);
  else if (fd < 0 || (!make && (fstat(fd, &inside) < 0 || stat(path, &mounted) < 0)))
    rc = err_errno(err, errno, "subpath %.200s", subpath);
  else if (!make && (inside.st_dev != mounted.st_dev || inside.st_ino != mounted.st_ino))
    rc = err_set(err, ERR_DENIED, "subpath %.200s was replaced while it was mounted", subpath);
  if (fd >= 0)
    close(fd);
  close(top);
  return rc;
}

static void answer(enum seed_result result, const struct err *err) {
  if (result == SEED_APPLIED || result == SEED_SKIPPED)
    puts(result == SEED_APPLIED ? TOOL_OK : VOLUME_TOOL_SKIPPED);
  else if (result == SEED_KEPT)
    printf(VOLUME_TOOL_KEPT "%s\n", err->msg);
  else
    printf("%s%s\n", result == SEED_CONFLICT ? VOLUME_TOOL_CONFLICT : TOOL_ERROR, err->msg);
  fflush(stdout);
}

int volume_tool_main(int argc, char **argv) {
  struct err err;
  bool make = strcmp(argv[0], "make") == 0, seed = argc == 1 && strcmp(argv[0], "seed") == 0;
  int rc = copy_tool_main(argc, argv);
  if (rc >= 0)
    return rc;
  if (argc == 2 && strcmp(argv[0], "pause") == 0)
    return pause_tool_main(argv[1]);
  if (argc == 2 && strcmp(argv[0], "check-sqlite") == 0)
    return sqlite_check_main(argv[1]);
  if (argc == 1 && strcmp(argv[0], "scrub") == 0) {
    answer(volume_scrub(VOLUME_TOOL_TOP, &err) < 0 ? SEED_FAILED : SEED_APPLIED, &err);
    return 0;
  }
  if (argc == 1 && strcmp(argv[0], "sync") == 0) {
    answer(answer_sync_request(&err), &err);
    return 0;
  }
  rc = 0;
  if (make || strcmp(argv[0], "check") == 0) {
    for (int i = 1; rc == 0 && i < argc; i++)
      rc = prepare_subpath((size_t)i - 1, argv[i], make, &err);
    answer(rc < 0 ? SEED_FAILED : SEED_APPLIED, &err);
    sleep(VOLUME_TOOL_STAYS_S);
    return 0;
  }
  if (!seed && (argc != 4 || strcmp(argv[0], "top") != 0))
    return 2;
  int top = open_folder(VOLUME_TOOL_TOP, &err);
  answer(top < 0 ? SEED_FAILED : seed ? apply_order(top, &err) : set_top(top, argv + 1, &err), &err);
  if (top >= 0)
    close(top);
  return 0;
}
