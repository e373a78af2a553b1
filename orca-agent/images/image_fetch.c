#include "orca-agent/images/image_fetch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "common/text_elide.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/docker/image_copies.h"
#include "orca-agent/gc/cleaner.h"
#include "orca-agent/images/image_archive.h"
#include "orca-agent/replies.h"

#define LOADED "Loaded image ID: "
#define STALL_TIMEOUT (1200 * NS_PER_SEC) /* Docker is silent while it exports or unpacks an image */

struct waiter {
  image_fetch_fn *done;
  void *arg;
};

struct image_fetch {
  struct image_fetch *next;
  struct fetch_context *ctx;
  char id[IMAGE_ID_SIZE], loaded[IMAGE_ID_SIZE]; /* what is wanted, and what Docker has made of the archive */
  struct bus_call *stream;
  struct docker_call *load;
  struct docker_lines lines;
  struct image_archive archive;
  char error[300];
  uint64_t bytes;
  struct loop_timer stall;
  struct waiter *waiters;
  size_t waiter_count, waiter_capacity;
};

static void end(struct image_fetch *f, enum err_code code, const char *why) {
  char text[400];
  snprintf(text, sizeof text, "%.390s", why);
  if (f->stream)
    bus_call_cancel(f->stream);
  docker_cancel(f->load);
  docker_lines_fini(&f->lines);
  image_archive_fini(&f->archive);
  loop_timer_cancel(f->ctx->agent->loop, &f->stall);
  LIST_UNLINK(f->ctx->image_fetches, f);

  for (size_t i = 0; i < f->waiter_count; i++)
    f->waiters[i].done(f->waiters[i].arg, code, text);
  free(f->waiters);
  free(f);
}

static void on_stalled(void *arg) {
  end(arg, ERR_TIMEOUT, "the transfer from another node made no progress for 20 minutes");
}

/* ---- Docker, which loads it ---- */

static bool on_line(void *arg, const char *text, size_t len) {
  struct image_fetch *f = arg;
  json_t *json = docker_parse_json(text, len);
  const char *error = json_text_or_null(json, "error"), *said = json_text(json, "stream");
  if (strncmp(said, LOADED, strlen(LOADED)) == 0)
    snprintf(f->loaded, sizeof f->loaded, "%.71s", said + strlen(LOADED));
  if (error)
    snprintf(f->error, sizeof f->error, "%.290s", error);
  json_decref(json);
  return true;
}

static bool on_answer(void *arg, const uint8_t *data, size_t len) {
  struct image_fetch *f = arg;
  return docker_lines_feed(&f->lines, data, len, on_line, f);
}

static void on_loaded(void *arg, const struct docker_reply *reply) {
  struct image_fetch *f = arg;
  struct err err;
  f->load = NULL;
  log_info("copied an image from another node", "bytes", log_u64(f->bytes), "error", f->error[0] ? f->error : NULL);
  if (reply->code != ERR_NONE)
    end(f, reply->code, reply->message);
  else if (f->error[0])
    end(f, ERR_INTERNAL, f->error);
  else if (!image_ref_is_id(f->loaded) || !image_archive_has(&f->archive, f->id, f->loaded))
    end(f, ERR_DENIED, "another node sent a different image");
  else if (image_copies_add(files_dir(f->ctx->agent->files), f->id, f->loaded, &err) < 0)
    end(f, err.code, err.msg);
  else
    end(f, ERR_NONE, "");
}

static void on_room(void *arg) {
  struct image_fetch *f = arg;
  if (f->stream)
    bus_call_resume(f->stream);
}

/* ---- the master, which sends it on ---- */

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct image_fetch *f = arg;
  struct err err;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  const Node__ExecOutput *out = item && item->body_case == NODE__ITEM__BODY_EXEC ? item->exec : NULL;
  int rc = -1;
  loop_timer_in(f->ctx->agent->loop, &f->stall, STALL_TIMEOUT);
  if (out)
    rc = image_archive_check(&f->archive, out->out.data, out->out.len, &err);
  else if (item)
    err_set(&err, ERR_INVALID, "the master sent an unexpected message during the image transfer");
  if (rc == 0 && out->out.len && f->load) {
    f->bytes += out->out.len;
    if (docker_upload(f->load, out->out.data, out->out.len) < 0)
      rc = err_set(&err, ERR_MEMORY, "out of memory for an image");
    else
      bus_call_hold(f->stream); /* until Docker has it */
  }
  if (rc == 0 && out->has_exit_code)
    rc = image_archive_check_end(&f->archive, &err);
  if (rc == 0 && out->has_exit_code && f->load && docker_upload(f->load, NULL, 0) < 0)
    rc = err_set(&err, ERR_MEMORY, "out of memory for an image");
  pb_free(item);
  if (rc < 0)
    end(f, err.code, err.msg);
}

static void on_stream_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  ((struct image_fetch *)arg)->stream = NULL; /* Docker's answer is the end */
}

static void on_stream_failed(void *arg, const struct err *why) {
  struct image_fetch *f = arg;
  char text[400];
  f->stream = NULL;
  text_format_elided(text, sizeof text, "failed to copy the image from another node: %s", why->msg);
  end(f, why->code, text);
}

static struct image_fetch *start(struct fetch_context *ctx, struct bus_conn *master, const char *id) {
  static const struct bus_call_ops ops = {.done = on_stream_done, .failed = on_stream_failed, .item = on_item};
  struct image_fetch *f = xcalloc(1, sizeof *f);
  Node__FetchImage fetch = NODE__FETCH_IMAGE__INIT;
  Node__Call call = NODE__CALL__INIT;
  *f = (struct image_fetch){.ctx = ctx, .lines = DOCKER_LINES_INIT, .stall = {.cb = on_stalled, .arg = f}, .next = ctx->image_fetches};
  ctx->image_fetches = f;
  loop_timer_in(ctx->agent->loop, &f->stall, STALL_TIMEOUT);
  snprintf(f->id, sizeof f->id, "%.71s", id);
  image_archive_init(&f->archive);
  fetch.image = (char *)(uintptr_t)id;
  call.body_case = NODE__CALL__BODY_FETCH_IMAGE;
  call.fetch_image = &fetch;
  f->stream = bus_call(master, &call.base, 0, &ops, f);
  f->load = docker_call(
      ctx->agent->docker,
      &(struct docker_options){.method = "POST", .path = "/images/load?quiet=1", .room = on_room, .data = on_answer, .done = on_loaded, .arg = f});
  bus_call_hold(f->stream); /* until Docker takes it */
  return f;
}

void image_fetch(struct fetch_context *ctx, struct bus_conn *master, const char *id, image_fetch_fn *done, void *arg) {
  struct image_fetch *f = ctx->image_fetches;
  while (f && strcmp(f->id, id) != 0)
    f = f->next;
  if (!f)
    f = start(ctx, master, id);

  ARRAY_PUSH(f->waiters, f->waiter_count, f->waiter_capacity) = (struct waiter){done, arg};
}

/* ---- spare copies ---- */

struct spare_copy {
  struct fetch_context *ctx;
  struct bus_call *call; /* NULL once it was cancelled */
  char id[IMAGE_ID_SIZE];
};

static void on_copied(void *arg, enum err_code code, const char *why) {
  struct spare_copy *copy = arg;
  char local[IMAGE_ID_SIZE];

  if (code == ERR_NONE) {
    cleaner_adopt_image(copy->ctx->cleaner, image_copies_find(files_dir(copy->ctx->agent->files), copy->id, local));
    reply_done(&copy->call);
  } else {
    reply_error(&copy->call, code, "%s", why);
  }
  free(copy);
}

void image_fetch_copy(struct fetch_context *ctx, struct bus_conn *master, struct bus_call *call, const char *id) {
  if (!image_ref_is_id(id)) {
    reply_error(&call, ERR_INVALID, "not an image ID");
    return;
  }

  struct spare_copy *copy = xcalloc(1, sizeof *copy);
  copy->ctx = ctx;
  snprintf(copy->id, sizeof copy->id, "%.71s", id);
  reply_later(&copy->call, call);
  image_fetch(ctx, master, id, on_copied, copy);
}
