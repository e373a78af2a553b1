#include "orca-agent/pushes/layer_upload.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/file.h"
#include "common/list.h"
#include "orca-agent/pushes/layer_digest.h"
#include "orca-agent/pushes/layer_files.h"
#include "orca-agent/replies.h"

#define UPLOADS_MAX 16u /* of one project */
#define IDLE (1800 * NS_PER_SEC)
#define PER_ROUND ((size_t)4 << 20)         /* of content, before the loop gets its turn */
#define LAYER_MAX ((UINT64_C(8) << 30) - 1) /* what a header of tar can say */
#define RESERVE_MAX (UINT64_C(2) << 30)     /* a tenth of the disk stays free, or this much */

struct layer_upload {
  struct upload_context *ctx;
  struct layer_upload *next; /* the newest first */
  char project[64], layer[72];
  char path[PATH_MAX], part[PATH_MAX + 32]; /* where it will be, and where it is written */
  uint64_t id, size;
  int fd;
  struct layer_digest digest;
  struct buf piece; /* what is written, and not in the digest yet */
  bool has_piece, is_last;
  struct bus_call *call;
  struct loop_timer timer; /* continues with the piece; without one, ends the upload */
};

void layer_upload_find(struct upload_context *ctx, struct bus_call *call, const Node__FindLayers *what) {
  char path[PATH_MAX];
  struct err err;
  Node__MissingLayers missing = NODE__MISSING_LAYERS__INIT;
  int rc = 0;
  missing.layers = xcalloc(what->n_layers + 1, sizeof *missing.layers);
  for (size_t n = 0; rc == 0 && n < what->n_layers; n++)
    if ((rc = layer_file_path(files_dir(ctx->agent->files), PB_STR(what->project), what->layers[n], path, &err)) == 0 && !layer_file_touch(path))
      missing.layers[missing.n_layers++] = what->layers[n];
  if (rc < 0)
    bus_fail(call, &err);
  else
    bus_reply(call, NODE_REPLY(MISSING_LAYERS, .missing_layers = &missing));
  free(missing.layers);
}

/* why: NULL when the layer is complete. */
static void end_upload(struct layer_upload *u, const struct err *why) {
  if (why) {
    unlink(u->part); /* or else it expires */
    reply_error(&u->call, why->code, "%s", why->msg);
  }
  reply_done(&u->call);
  LIST_UNLINK(u->ctx->uploads, u);
  loop_timer_cancel(u->ctx->agent->loop, &u->timer);
  layer_digest_fini(&u->digest);
  buf_free(&u->piece);
  close(u->fd);
  free(u);
}

static void abandon(struct layer_upload *u) {
  struct err err;
  err_set(&err, ERR_UNAVAILABLE, "the layer upload was aborted: push the image again");
  end_upload(u, &err);
}

void layer_uploads_close(struct upload_context *ctx) {
  while (ctx->uploads)
    abandon(ctx->uploads);
}

static int keep_layer(struct layer_upload *u, struct err *err) {
  if (layer_digest_check(&u->digest, u->layer, err) < 0)
    return -1;
  return rename(u->part, u->path) < 0 ? err_errno(err, errno, "%.300s", u->path) : 0;
}

static void on_timer(void *arg) {
  struct layer_upload *u = arg;
  struct err err;
  if (!u->has_piece) {
    abandon(u);
  } else if (layer_digest_add(&u->digest, &u->piece, PER_ROUND, &err) < 0) {
    end_upload(u, &err);
  } else if (u->piece.len) {
    loop_timer_in(u->ctx->agent->loop, &u->timer, NS_PER_MS);
  } else if (u->is_last) {
    end_upload(u, keep_layer(u, &err) < 0 ? &err : NULL);
  } else {
    u->has_piece = false;
    loop_timer_in(u->ctx->agent->loop, &u->timer, IDLE);
    reply_done(&u->call);
  }
}

/* Interrupted pushes leave uploads behind, which must not keep new ones out. */
static void make_room(struct upload_context *ctx, const char *project) {
  struct layer_upload *oldest = NULL;
  unsigned count = 0;
  for (struct layer_upload *u = ctx->uploads; u; u = u->next)
    if (strcmp(u->project, project) == 0) {
      oldest = u;
      count++;
    }
  if (oldest && count >= UPLOADS_MAX)
    abandon(oldest);
}

static int open_part(struct layer_upload *u, struct err *err) {
  char folder[PATH_MAX];
  if (layer_file_path(files_dir(u->ctx->agent->files), u->project, u->layer, u->path, err) < 0)
    return -1;
  snprintf(folder, sizeof folder, "%.*s", (int)(strrchr(u->path, '/') - u->path), u->path);
  snprintf(u->part, sizeof u->part, "%s.%" PRIx64, u->path, u->id);
  if (file_mkdir_p(folder, 0700, err) < 0)
    return -1;
  u->fd = open(u->part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  return u->fd < 0 ? err_errno(err, errno, "%.300s", u->part) : 0;
}

static struct layer_upload *begin_upload(struct upload_context *ctx, const Node__PutLayer *piece, struct err *err) {
  struct layer_upload *u = xcalloc(1, sizeof *u);
  *u = (struct layer_upload){.ctx = ctx, .id = piece->upload, .piece = BUF_INIT(BUS_MAX_MESSAGE), .timer = {.cb = on_timer, .arg = u}};
  snprintf(u->project, sizeof u->project, "%.63s", PB_STR(piece->project));
  snprintf(u->layer, sizeof u->layer, "%.71s", PB_STR(piece->layer));
  if (open_part(u, err) < 0) {
    free(u);
    return NULL;
  }
  make_room(ctx, u->project);
  layer_digest_init(&u->digest);
  u->next = ctx->uploads;
  ctx->uploads = u;
  return u;
}

static struct layer_upload *find_upload(struct upload_context *ctx, const Node__PutLayer *piece, struct err *err) {
  struct layer_upload *u = ctx->uploads;
  while (u && (u->id != piece->upload || strcmp(u->project, PB_STR(piece->project)) != 0 || strcmp(u->layer, PB_STR(piece->layer)) != 0))
    u = u->next;
  if (!u && !piece->offset)
    return begin_upload(ctx, piece, err);
  if (u && !u->has_piece && u->size == piece->offset)
    return u;
  err_set(err, ERR_CONFLICT, "cannot resume the layer upload at byte %" PRIu64 ": push the image again", piece->offset);
  return NULL;
}

static int write_piece(struct layer_upload *u, const ProtobufCBinaryData *data, struct err *err) {
  struct statvfs disk;
  if (fstatvfs(u->fd, &disk) < 0)
    return err_errno(err, errno, "%.300s", u->part);
  if (disk.f_bavail < disk.f_blocks / 10 && (uint64_t)disk.f_bavail * disk.f_frsize < RESERVE_MAX)
    return err_set(err, ERR_NO_SPACE, "the disk is almost full: run `orcactl cleanup` to free space");
  if ((u->size += data->len) > LAYER_MAX)
    return err_set(err, ERR_TOO_LARGE, "the compressed layer exceeds the limit of 8 GiB");
  if (file_write_all(u->fd, data->data, data->len) < 0)
    return err_errno(err, errno, "%.300s", u->part);
  return buf_add(&u->piece, data->data, data->len) < 0 ? err_set(err, ERR_MEMORY, "out of memory for a layer") : 0;
}

void layer_upload_put(struct upload_context *ctx, struct bus_call *call, const Node__PutLayer *piece) {
  struct err err;
  struct layer_upload *u = find_upload(ctx, piece, &err);
  if (!u) {
    bus_fail(call, &err);
    return;
  }
  reply_later(&u->call, call);
  u->has_piece = true;
  u->is_last = piece->last;
  if (write_piece(u, &piece->data, &err) < 0)
    end_upload(u, &err);
  else
    on_timer(u);
}
