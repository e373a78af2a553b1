#include "orca-agent/volumes/seed_sync.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "common/list.h"
#include "common/spec/formats/read_file.h"
#include "orca-agent/replies.h"
#include "orca-agent/trash.h"
#include "orca-agent/volumes/volume_seed.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_tool.h"

#define IDLE (1800 * NS_PER_SEC) /* the client hashes its files after the first piece */
#define POLL (5 * NS_PER_MS)
#define SYNCS_MAX 64
#define SYNCS_PER_VOLUME 4
#define DISK_RESERVE ((uint64_t)128 << 20)

struct seed_sync {
  struct volume_context *ctx;
  struct seed_sync *next;
  char copy[VOLUME_COPY_MAX], volume[AGENT_NAME_MAX];
  char *directory;
  uint64_t upload, size;
  int request, report;
  bool running, complete, reported, abandoned;
  struct bus_call *call;
  struct loop_timer idle, poll;
};

static void sync_free(struct seed_sync *sync) {
  loop_timer_cancel(sync->ctx->agent->loop, &sync->idle);
  loop_timer_cancel(sync->ctx->agent->loop, &sync->poll);
  LIST_UNLINK(sync->ctx->seed_syncs, sync);

  cleanup_fd(&sync->request);
  cleanup_fd(&sync->report);
  if (sync->directory)
    trash_put(files_dir(sync->ctx->agent->files), sync->directory); /* create_files() retries */
  free(sync->directory);
  free(sync);
}

/* Does nothing until the tool has written its whole report. */
static int send_report(struct seed_sync *sync, struct err *err) {
  if (lseek(sync->report, 0, SEEK_SET) < 0)
    return err_errno(err, errno, "the sync report");
  AUTO_BUF struct buf text = BUF_INIT(BUS_MAX_MESSAGE / 2);
  if (spec_read_fd(sync->report, "the sync report", &text, err) < 0)
    return -1;

  AUTO_JSON json_t *parsed = json_loads(buf_str(&text), 0, NULL);
  if (!parsed || sync->reported)
    return 0;

  sync->reported = true;
  if (json_flag(parsed, "applied") && volume_seed_note_synced(sync->ctx, sync->volume, json_object_get(parsed, "kept") != NULL, err) < 0)
    return -1;

  Node__SeedReport report = NODE__SEED_REPORT__INIT;
  report.json = PB_BORROW(buf_str(&text));
  if (sync->call)
    bus_reply(TAKE(sync->call), NODE_REPLY(SEED_REPORT, .seed_report = &report));
  return 0;
}

/* The report is ready long before Docker has removed the container. */
static void poll_report(void *arg) {
  struct seed_sync *sync = arg;
  struct err err;

  if (send_report(sync, &err) < 0)
    reply_error(&sync->call, err.code, "%s", err.msg);
  else if (!sync->reported)
    loop_timer_in(sync->ctx->agent->loop, &sync->poll, POLL);
}

static void abandon(void *arg) {
  struct seed_sync *sync = arg;
  sync->abandoned = true;
  if (!sync->running)
    sync_free(sync);
}

static void run_tool(struct seed_sync *sync);

static void on_answer(void *arg, const char *line) {
  struct seed_sync *sync = arg;
  const char *error = tool_answer_error(line);
  bool wanted = !sync->abandoned && !sync->ctx->agent->closing;
  sync->running = false;

  if (wanted && !sync->complete)
    return; /* the last piece starts the tool again */
  if (wanted && strcmp(line, VOLUME_TOOL_SKIPPED) == 0) {
    run_tool(sync);
    return;
  }

  if (!error && !sync->ctx->agent->closing)
    poll_report(sync);
  reply_error(&sync->call, ERR_UNPROCESSABLE, "%s", error ? error : "the sync tool exited without a report");
  sync_free(sync);
}

static void run_tool(struct seed_sync *sync) {
  AUTO_FREE char *name = xasprintf("seed-sync-%s", basename(sync->directory));
  json_t *mounts =
      json_pack("[o, o]", tool_container_volume(sync->volume, VOLUME_TOOL_TOP), tool_container_bind(sync->directory, VOLUME_TOOL_SEED, false));

  sync->running = true;
  tool_answer_ask(sync->ctx->agent, name, volume_tool_json(sync->ctx->agent->core, json_pack("[s]", "sync"), mounts), false, on_answer, sync);
}

static int create_file(const struct seed_sync *sync, const char *name, mode_t mode, int *ret, struct err *err) {
  AUTO_FREE char *path = xasprintf("%s/%s", sync->directory, name);

  *ret = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (*ret < 0 || fchmod(*ret, mode) < 0)
    return err_errno(err, errno, "%s", path);
  return 0;
}

static int create_files(struct seed_sync *sync, struct err *err) {
  AUTO_FREE char *parent = xasprintf("%s/seed-sync", files_dir(sync->ctx->agent->files));
  if (!sync->next)
    trash_put(files_dir(sync->ctx->agent->files), parent); /* leftovers of a killed agent, which do no harm if they stay */
  if (file_mkdir_p(parent, 0711, err) < 0)
    return -1;

  /* With remapped users, the tool is unprivileged here, and only the random name protects the files. */
  char id[32] = "";
  if (crypto_random_id(id, sizeof id - 1, err) < 0)
    return -1;
  sync->directory = xasprintf("%s/%s", parent, id);
  if (file_mkdir_p(sync->directory, docker_engine(sync->ctx->agent->docker)->remaps_users ? 0711 : 0700, err) < 0)
    return -1;

  if (create_file(sync, VOLUME_TOOL_ORDER, 0644, &sync->request, err) < 0)
    return -1;
  return create_file(sync, VOLUME_TOOL_REPORT, 0622, &sync->report, err);
}

/* An interrupted client leaves its upload behind, so the volume's oldest unfinished upload gives way. Returns false if the volume has no free slot.
 */
static bool free_slot(struct volume_context *ctx, const char *copy) {
  struct seed_sync *oldest = NULL;
  size_t count = 0;

  for (struct seed_sync *sync = ctx->seed_syncs; sync; sync = sync->next) {
    if (sync->reported || sync->abandoned || strcmp(sync->copy, copy) != 0)
      continue;
    count++;
    if (!sync->complete)
      oldest = sync;
  }

  if (count < SYNCS_PER_VOLUME)
    return true;
  if (!oldest)
    return false;

  abandon(oldest);
  return true;
}

static struct seed_sync *find_or_create(struct volume_context *ctx, const Node__SyncSeed *piece) {
  size_t count = 0;
  for (struct seed_sync *sync = ctx->seed_syncs; sync; sync = sync->next, count++)
    if (sync->upload == piece->upload && strcmp(sync->copy, PB_STR(piece->copy)) == 0)
      return sync;
  if (count == SYNCS_MAX || (!piece->offset && !free_slot(ctx, PB_STR(piece->copy))))
    return NULL;

  struct seed_sync *sync = xmalloc(sizeof *sync);
  *sync = (struct seed_sync){.ctx = ctx,
                             .next = ctx->seed_syncs,
                             .upload = piece->upload,
                             .request = -1,
                             .report = -1,
                             .idle = {.cb = abandon, .arg = sync},
                             .poll = {.cb = poll_report, .arg = sync}};
  snprintf(sync->copy, sizeof sync->copy, "%s", PB_STR(piece->copy));
  volume_docker_name(ctx->agent->core, sync->copy, sync->volume);
  ctx->seed_syncs = sync;
  return sync;
}

static int check_space(const struct seed_sync *sync, struct err *err) {
  struct statvfs disk;
  if (fstatvfs(sync->request, &disk) < 0)
    return err_errno(err, errno, "storing the upload");

  if ((uint64_t)disk.f_bavail * disk.f_frsize < DISK_RESERVE)
    return err_set(err, ERR_TOO_LARGE, "the upload would fill the disk: free some space, and deploy again");
  return 0;
}

static int append(struct seed_sync *sync, const Node__SyncSeed *piece, struct err *err) {
  /* Docker would create a missing volume. */
  if (!volume_list_has(sync->ctx, sync->copy))
    return err_set(err, ERR_UNAVAILABLE, "the volume is not available: see `orcactl status`");
  if (piece->offset != sync->size)
    return err_set(err, ERR_CONFLICT, "the upload was interrupted: deploy again");

  if (!sync->directory && create_files(sync, err) < 0)
    return -1;
  if (check_space(sync, err) < 0)
    return -1;
  if (file_write_all(sync->request, piece->data.data, piece->data.len) < 0)
    return err_errno(err, errno, "storing the upload");

  /* The tool starts with the first piece, in parallel with the client's scan, and waits for this lock. */
  if (flock(sync->request, piece->last ? LOCK_UN : LOCK_EX | LOCK_NB) < 0)
    return err_errno(err, errno, "locking the upload");

  sync->size += piece->data.len;
  return 0;
}

void seed_sync_put(struct volume_context *ctx, struct bus_call *call, const Node__SyncSeed *piece) {
  struct seed_sync *sync = find_or_create(ctx, piece);
  if (!sync || sync->complete || sync->abandoned) {
    reply_error(&call, ERR_BUSY, "other uploads are in progress: deploy again later");
    return;
  }

  struct err err;
  if (append(sync, piece, &err) < 0) {
    bus_fail(call, &err);
    abandon(sync);
    return;
  }

  sync->complete = piece->last;
  bool starts_tool = !sync->running && (piece->last || !piece->offset);
  if (piece->last) {
    reply_later(&sync->call, call);
    loop_timer_cancel(ctx->agent->loop, &sync->idle);
    loop_timer_in(ctx->agent->loop, &sync->poll, POLL);
  } else {
    loop_timer_in(ctx->agent->loop, &sync->idle, IDLE);
    reply_done(&call);
  }

  if (starts_tool)
    run_tool(sync);
}

void seed_syncs_close(struct volume_context *ctx) {
  while (ctx->seed_syncs)
    sync_free(ctx->seed_syncs);
}
