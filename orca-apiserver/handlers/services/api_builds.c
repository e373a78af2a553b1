/* Builds of a service's image: start one, list them, follow the output. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/controllers/builds/builds.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/build_records.h"

#define TEXT_MAX 4096 /* of one event of output */

static void build_json(const Model__Build *b, struct api_json *json) {
  api_json_u64(json, "number", b->number);
  api_json_str(json, "state", api_build_state_text(b->state));
  api_json_str(json, "by", PB_STR(b->by));
  api_json_str(json, "commit", PB_STR(b->commit));
  api_json_str(json, "subject", PB_STR(b->subject));
  api_json_str(json, "node", PB_STR(b->node));
  api_json_time(json, "created", b->created_ms);
  api_json_time(json, "started", PB_GET(b, started_ms, 0));
  api_json_time(json, "ended", PB_GET(b, ended_ms, 0));
  api_json_str(json, "image", PB_STR(b->image));
  api_json_str(json, "error", PB_STR(b->error));
}

void api_get_builds(struct api_request *r) {
  const Model__Service *s = api_find_service(r);
  size_t count;
  if (!s)
    return;
  const struct api_smap_entry *list = api_cache_of_service(&r->api->cache, API_BUILDS, s->project, s->name, &count);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "builds");
  for (size_t i = count; i-- > 0;) {
    api_json_object(&json, NULL);
    build_json(API_MSG(&list[i], Model__Build), &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- a new one ---- */

struct asked {
  uint64_t number;
  char project[64], name[64];
  int archive; /* -1: the repository is built */
};

static void asked_free(void *ctx) {
  struct asked *a = ctx;
  if (a->archive >= 0)
    close(a->archive);
  free(a);
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct asked *a = w->ctx;
  const Model__Service *s = api_find_service_err(w->request, NULL, err);
  if (!s)
    return -1;
  api_audit_target(w->request, s->project, "build of %s/%s", s->project, s->name);
  snprintf(a->project, sizeof a->project, "%s", s->project);
  snprintf(a->name, sizeof a->name, "%s", s->name);
  a->number = a->archive >= 0 ? build_request_of_files(&w->api->writer, s, w->request->who.name, w->api->config->name, txn, err)
                              : build_request(&w->api->writer, s, w->request->who.name, txn, err);
  if (!a->number)
    return -1;
  return storec_txn_ops(txn) ? 0 : 1;
}

static void answer(struct api_write *w) {
  struct asked *a = w->ctx;
  struct err err;
  int archive = a->archive;
  a->archive = -1;
  if (archive >= 0 && builds_take(&w->api->controllers, a->project, a->name, a->number, archive, &err) < 0) {
    api_fail(w->request, &err);
    return;
  }
  struct api_json json = api_reply_json(w->request, 200);
  api_json_u64(&json, "build", a->number);
  api_reply_end(w->request);
}

static void start(struct api_request *r, int archive) {
  struct asked *a = xcalloc(1, sizeof *a);
  a->archive = archive;
  api_write_start(r, build, answer, a, asked_free);
}

void api_post_build(struct api_request *r) {
  start(r, -1);
}

void api_post_build_files(struct api_request *r) {
  int archive = r->archive;
  if (!api_find_service(r))
    return;
  r->archive = -1;
  if (archive >= 0)
    start(r, archive);
  else
    api_fail_with(r, ERR_INVALID, "body: a tar archive is needed");
}

/* ---- its output ---- */

struct follower {
  struct api *api;
  char project[64], name[64];
  uint64_t number, sent; /* sent: bytes of the whole output, also of those that were dropped meanwhile */
  bool follow;
};

static void write_text(const uint8_t *data, size_t len, struct buf *out) {
  char text[TEXT_MAX + 1], clean[TEXT_MAX + 1];
  snprintf(text, sizeof text, "%.*s", (int)len, (const char *)data);
  api_text_copy(clean, sizeof clean, text);
  struct api_json json = api_event_begin(out, "output");
  api_json_str(&json, "text", clean);
  api_event_end(&json);
}

/* Up to a line's end, where there is one: characters of several bytes stay whole. */
static size_t piece_of(const uint8_t *data, size_t len) {
  size_t n = len < TEXT_MAX ? len : TEXT_MAX;
  const uint8_t *end = memrchr(data, '\n', n);
  return end ? (size_t)(end - data) + 1 : n;
}

static enum api_piece fill(void *arg, struct buf *out) {
  struct follower *f = arg;
  const Model__Build *b = api_build_get(&f->api->cache, f->project, f->name, f->number, NULL);
  size_t before = out->len;
  uint64_t written = b ? PB_GET(b, written, 0) : 0, first = b ? written - b->output.len : 0;
  if (f->sent < first)
    f->sent = first;
  while (b && f->sent < written && out->len - before < (size_t)64 << 10) {
    const uint8_t *data = b->output.data + (f->sent - first);
    size_t n = piece_of(data, (size_t)(written - f->sent));
    write_text(data, n, out);
    f->sent += n;
  }
  if (b && f->sent < written)
    return API_PIECE_SOME;
  if (b && f->follow && !api_build_is_over(b))
    return out->len > before ? API_PIECE_SOME : API_PIECE_NONE;
  struct api_json json = api_event_begin(out, "done");
  if (b)
    build_json(b, &json);
  api_event_end(&json);
  return API_PIECE_LAST;
}

void api_get_build_output(struct api_request *r) {
  static const struct api_stream_ops ops = {.fill = fill, .free = free};
  const Model__Service *s = api_find_service(r);
  const char *wanted = api_request_query(r, "build");
  if (!s)
    return;
  const Model__Build *b = api_build_get(&r->api->cache, s->project, s->name, wanted ? strtoull(wanted, NULL, 10) : 0, NULL);
  if (!b) {
    api_fail_with(r, ERR_NOT_FOUND, "%s/%s has no such build: `orcactl build %s/%s --list` shows them", s->project, s->name, s->project, s->name);
    return;
  }
  struct follower *f = xmalloc(sizeof *f);
  *f = (struct follower){.api = r->api, .number = b->number, .follow = api_request_flag(r, "follow")};
  snprintf(f->project, sizeof f->project, "%s", s->project);
  snprintf(f->name, sizeof f->name, "%s", s->name);
  api_reply_stream(r, &ops, f);
}
