#include "orca-agent/logs/kept_logs.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/file.h"
#include "common/log.h"
#include "orca-agent/logs/kept_files.h"
#include "orca-agent/logs/log_stream.h"
#include "orca-agent/replies.h"

#define PRUNE_SOON NS_PER_SEC
#define PRUNE_EVERY (3600 * NS_PER_SEC)
#define PIECE_BYTES ((size_t)32 << 10)
#define READERS_MAX 32u

struct kept_logs {
  struct agent_context *agent;
  struct log_streams *streams;
  char *folder;
  struct loop_timer prune;
  unsigned readers;
};

static int64_t wall_ms(const struct kept_logs *k) {
  return loop_wall(k->agent->loop) / NS_PER_MS;
}

static char *path_of(const struct kept_logs *k, const struct kept_file *file) {
  char name[KEPT_NAME_MAX];
  kept_file_name(file, name);
  return xasprintf("%s/%s", k->folder, name);
}

static void on_prune(void *arg) {
  struct kept_logs *k = arg;
  size_t count;
  free(kept_files_list(k->folder, wall_ms(k), &count));
  loop_timer_in(k->agent->loop, &k->prune, PRUNE_EVERY);
}

/* ---- saving ---- */

struct saving {
  struct kept_logs *k;
  struct kept_file file;
  Node__LogLine **lines;
  size_t first, count, size, bytes; /* lines before `first` were dropped */
};

static int on_lines(void *arg, const Node__LogChunk *chunk) {
  struct saving *s = arg;
  for (size_t i = 0; i < chunk->n_lines; i++) {
    ARRAY_PUSH(s->lines, s->count, s->size) = (Node__LogLine *)(void *)pb_clone(&chunk->lines[i]->base);
    for (s->bytes += chunk->lines[i]->text.len; s->bytes > KEPT_FILE_BYTES || s->count - s->first > KEPT_LINES; s->first++) {
      s->bytes -= s->lines[s->first]->text.len;
      pb_free(s->lines[s->first]);
    }
  }
  return 0;
}

static int write_file(const struct saving *s, struct err *err) {
  Node__LogChunk all = NODE__LOG_CHUNK__INIT;
  all.lines = s->lines + s->first;
  all.n_lines = s->count - s->first;
  uint8_t *packed = xmalloc(node__log_chunk__get_packed_size(&all));
  char *path = path_of(s->k, &s->file);
  int rc = file_mkdir_p(s->k->folder, 0700, err) < 0 ? -1 : file_write_unsynced(path, packed, node__log_chunk__pack(&all, packed), 0600, err);
  free(path);
  free(packed);
  return rc;
}

/* Also after an error: what was read is better than nothing. */
static void on_end(void *arg, const struct err *why) {
  struct saving *s = arg;
  struct kept_logs *k = s->k;
  struct err err;
  if (why)
    log_debug("the log of a container that is removed was not read to its end", "container", s->file.container, "error", why->msg);
  if (s->count && write_file(s, &err) < 0)
    log_warn("failed to retain the log of a removed container", "container", s->file.container, "error", err.msg);
  if (s->count && k->prune.at > loop_now(k->agent->loop) + PRUNE_SOON)
    loop_timer_in(k->agent->loop, &k->prune, PRUNE_SOON);
  for (size_t i = s->first; i < s->count; i++)
    pb_free(s->lines[i]);
  free(s->lines);
  free(s);
}

void kept_logs_save(struct kept_logs *k, const struct agent_action *removal) {
  static const struct log_sink_ops ops = {.push = on_lines, .end = on_end};
  const struct agent_instance *i = agent_core_find(k->agent->core, removal->instance);
  if (!i || !i->assigned || !i->assigned->instance || i->c.state == AGENT_C_CREATED || agent_instance_needs_client(i))
    return;
  struct saving *s = xmalloc(sizeof *s);
  struct err err;
  Node__ReadLogs what = NODE__READ_LOGS__INIT;
  PB_SET(&what, tail, KEPT_LINES);
  *s = (struct saving){.k = k, .file = {.number = i->number, .created_ms = PB_GET(i->assigned->instance, created_ms, 0)}};
  snprintf(s->file.project, sizeof s->file.project, "%s", i->project);
  snprintf(s->file.service, sizeof s->file.service, "%s", i->service);
  snprintf(s->file.sidecar, sizeof s->file.sidecar, "%.63s", i->sidecar);
  snprintf(s->file.container, sizeof s->file.container, "%.12s", removal->container);
  if (!log_streams_open_local(k->streams, removal->instance, &what, &ops, s, &err))
    on_end(s, &err);
}

/* ---- reading ---- */

struct reading {
  struct kept_logs *k;
  struct bus_call *call;
  struct kept_file *files;
  size_t count, next;
  uint64_t tail;
  int64_t since_ns;
  Node__LogChunk *open; /* the lines of the file before `next`; NULL: none */
  size_t at;
};

static void reading_free(void *arg) {
  struct reading *r = arg;
  r->k->readers--;
  pb_free(r->open);
  free(r->files);
  free(r);
}

/* A file that was deleted meanwhile, or torn by a power failure, has no lines. */
static void open_next(struct reading *r) {
  struct buf packed = BUF_INIT(2 * KEPT_FILE_BYTES);
  struct err err;
  char *path = path_of(r->k, &r->files[r->next++]);
  pb_free(r->open);
  r->open = file_read(path, FILE_NO_LINK, &packed, &err) < 0 ? NULL : (void *)pb_unpack(&node__log_chunk__descriptor, packed.data, packed.len, &err);
  if (!r->open)
    log_warn("failed to read a retained log", "file", path, "error", err.msg);
  r->at = r->open && r->open->n_lines > r->tail ? r->open->n_lines - r->tail : 0;
  while (r->open && r->at < r->open->n_lines && r->open->lines[r->at]->ns < r->since_ns)
    r->at++;
  buf_free(&packed);
  free(path);
}

static void send_lines(void *arg) {
  struct reading *r = arg;
  for (;;) {
    while ((!r->open || r->at == r->open->n_lines) && r->next < r->count)
      open_next(r);
    if (!r->open || r->at == r->open->n_lines)
      break;
    Node__LogChunk piece = NODE__LOG_CHUNK__INIT;
    piece.lines = r->open->lines + r->at;
    PB_SET(&piece, number, r->files[r->next - 1].number);
    for (size_t bytes = 0; bytes < PIECE_BYTES && r->at + piece.n_lines < r->open->n_lines;)
      bytes += piece.lines[piece.n_lines++]->text.len + 24;
    if (bus_push(r->call, NODE_ITEM(LOG, .log = &piece)))
      return;
    r->at += piece.n_lines;
  }
  bus_reply(r->call, NULL);
  reading_free(r);
}

static bool is_wanted(const struct kept_file *file, const Node__ReadLogs *what) {
  char service[INSTANCE_ID_MAX], instance[INSTANCE_ID_MAX];
  snprintf(service, sizeof service, "%s/%s", file->project, file->service);
  instance_id(instance, file->project, file->service, file->number);
  return (strcmp(PB_STR(what->instance), service) == 0 || strcmp(PB_STR(what->instance), instance) == 0) &&
         strcmp(PB_STR(what->container), file->sidecar) == 0 && file->created_ms >= what->previous_since_ms;
}

void kept_logs_read(struct kept_logs *k, struct bus_call *call, const Node__ReadLogs *what) {
  static const struct bus_answer_ops ops = {.cancelled = reading_free, .ready = send_lines};
  size_t count;
  if (k->readers == READERS_MAX) {
    reply_error(&call, ERR_BUSY, "this node has reached the limit of %u retained log streams", READERS_MAX);
    return;
  }
  struct reading *r = xmalloc(sizeof *r);
  *r = (struct reading){.k = k,
                        .call = call,
                        .files = kept_files_list(k->folder, wall_ms(k), &count),
                        .tail = PB_GET(what, tail, KEPT_LINES),
                        .since_ns = PB_GET(what, since_ns, 0)};
  for (size_t i = 0; i < count; i++)
    if (is_wanted(&r->files[i], what))
      r->files[r->count++] = r->files[i];
  k->readers++;
  bus_answer_on(call, &ops, r);
  send_lines(r);
}

struct kept_logs *kept_logs_open(struct agent_context *agent, struct log_streams *streams) {
  struct kept_logs *k = xmalloc(sizeof *k);
  *k = (struct kept_logs){
      .agent = agent, .streams = streams, .folder = xasprintf("%s/logs", files_dir(agent->files)), .prune = {.cb = on_prune, .arg = k}};
  loop_timer_in(agent->loop, &k->prune, PRUNE_SOON);
  return k;
}

void kept_logs_close(struct kept_logs *k) {
  if (!k)
    return;
  loop_timer_cancel(k->agent->loop, &k->prune);
  free(k->folder);
  free(k);
}
