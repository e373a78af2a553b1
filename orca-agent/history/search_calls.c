#include "orca-agent/history/search_calls.h"

#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/list.h"
#include "common/spec/sandbox_name.h"
#include "common/subprocess.h"
#include "orca-agent/history/search_tool.h"
#include "orca-agent/replies.h"

#define RUNNING_MAX 6u /* at SEARCH_MEMORY_MAX each, they fit into the unit's MemoryMax */
#define RESERVED 2u    /* of those, for projects without a running search */
#define CALLS_MAX 256u
#define PROJECT_CALLS_MAX 64u
#define FLUSH_TIMEOUT (10 * NS_PER_SEC)
#define QUEUE_TIMEOUT (30 * NS_PER_SEC)
#define READ_SIZE ((size_t)64 << 10)

struct search_call {
  struct search_calls *all;
  struct search_call *next;
  struct bus_call *call;
  Node__ReadLogs *what;
  char project[64], service[64];
  uint64_t number, ticket;
  int64_t arrived;
  struct loop_timer timer;

  bool running;
  struct subprocess process;
  struct loop_io io;
  struct buf output;
};

static void search_free(void *arg) {
  struct search_call *s = arg;
  struct search_calls *all = s->all;
  loop_timer_cancel(all->agent->loop, &s->timer);
  loop_io_remove(all->agent->loop, &s->io);
  if (s->running)
    subprocess_finish(&s->process, NULL);

  LIST_UNLINK(all->list, s);
  all->count--;
  all->running -= s->running;
  buf_free(&s->output);
  pb_free(s->what);
  free(s);
  search_calls_advance(all);
}

static void fail(struct search_call *s, enum err_code code, const char *message) {
  reply_error(&s->call, code, "%s", message);
  search_free(s);
}

/* ---- relaying the output ---- */

static void finish(struct search_call *s, const struct search_frame *frame, const uint8_t *message) {
  if (frame->code == ERR_NONE)
    bus_reply(s->call, NULL);
  else
    reply_error(&s->call, err_code_from_number(frame->code), "%.*s", (int)frame->size, (const char *)message);
  search_free(s);
}

static void relay_frames(void *arg) {
  struct search_call *s = arg;
  struct search_frame frame;
  struct err err;
  uint32_t events = EPOLLIN;

  while (s->output.len >= sizeof frame) {
    memcpy(&frame, s->output.data, sizeof frame);
    const uint8_t *body = s->output.data + sizeof frame;
    if (s->output.len - sizeof frame < frame.size)
      break;
    if (frame.is_last) {
      finish(s, &frame, body);
      return;
    }

    AUTO_PB ProtobufCMessage *item = pb_unpack(&node__item__descriptor, body, frame.size, &err);
    if (!item) {
      fail(s, ERR_INTERNAL, err.msg);
      return;
    }
    if (bus_push(s->call, item) != 0) {
      events = 0; /* until there is credit */
      break;
    }
    buf_consume(&s->output, sizeof frame + frame.size);
  }

  if (loop_io_set(s->all->agent->loop, &s->io, s->process.output, events, &err) < 0)
    fail(s, ERR_INTERNAL, err.msg);
}

static void on_output(void *arg, uint32_t events) {
  (void)events;
  struct search_call *s = arg;
  ssize_t got = buf_read(&s->output, s->process.output, READ_SIZE);
  if (got > 0)
    relay_frames(s);
  else if (got == 0)
    fail(s, ERR_TOO_LARGE, "the search exceeded its memory or CPU time limit: simplify the pattern, or shorten the time range");
  else if (errno != EAGAIN && errno != EINTR)
    fail(s, ERR_IO, strerror(errno));
}

/* ---- starting the process ---- */

static Node__LogContainer *describe_container(const struct search_call *s, const struct agent_instance *i) {
  const struct log_collector *collector = log_collectors_find(s->all->collectors, i->c.id);
  Node__LogContainer *container = pb_new(&node__log_container__descriptor);
  container->id = xstrndup(i->c.id, 12);
  PB_SET(container, number, i->number);

  const char *excluded = project_is_sandbox(i->project) ? "sandboxes have no log history" : "log history is disabled";
  container->unstored = xstrdup(collector ? log_collector_problem(collector, s->ticket) : excluded);
  return container;
}

static Node__LogSearchTask *make_task(const struct search_call *s) {
  const struct agent_core *core = s->all->agent->core;
  int64_t now_ns = loop_wall(s->all->agent->loop);
  Node__LogSearchTask *task = pb_new(&node__log_search_task__descriptor);
  task->read = (void *)pb_clone(&s->what->base);
  task->directory = xasprintf("%s/%s.%s", s->all->root, s->project, s->service);
  PB_SET(task->read, since_ns, MAX(s->what->since_ns, now_ns - s->all->collectors->worker.settings.retention_ns));
  PB_SET(task, number, s->number);
  if (core->ever_listed)
    PB_SET(task, listed_ns, now_ns);

  size_t capacity = 0;
  for (size_t k = 0; k < core->count; k++) {
    const struct agent_instance *i = core->instances[k];
    bool selected = strcmp(i->project, s->project) == 0 && strcmp(i->service, s->service) == 0 && strcmp(i->sidecar, PB_STR(s->what->container)) == 0;
    if (selected && i->c.id[0] && !agent_instance_needs_client(i))
      ARRAY_PUSH(task->containers, task->n_containers, capacity) = describe_container(s, i);
  }
  return task;
}

static int start_process(struct search_call *s, struct err *err) {
  AUTO_PB Node__LogSearchTask *task = make_task(s);
  AUTO_BUF struct buf packed = BUF_INIT(SEARCH_FRAME_MAX);
  if (pb_pack(&task->base, &packed) < 0)
    return err_set(err, ERR_TOO_LARGE, "the search request is too large");

  AUTO_CLOSE int input = memfd_create("log-search", MFD_CLOEXEC);
  if (input < 0 || file_write_all(input, packed.data, packed.len) < 0 || lseek(input, 0, SEEK_SET) < 0)
    return err_errno(err, errno, "failed to start the search");

  const char *const argv[] = {"/proc/self/exe", "search-logs", NULL};
  if (subprocess_start(&s->process, &(struct subprocess_options){.argv = argv, .input_fd = input, .pipe = true, .errors_logged = true}, err) < 0)
    return -1;

  s->running = true;
  s->all->running++;
  return loop_io_add(s->all->agent->loop, &s->io, s->process.output, EPOLLIN, err);
}

static unsigned count_of_project(const struct search_calls *all, const char *project, bool running) {
  unsigned count = 0;
  for (const struct search_call *s = all->list; s; s = s->next)
    count += s->running == running && strcmp(s->project, project) == 0;
  return count;
}

static void try_start(void *arg) {
  struct search_call *s = arg;
  struct search_calls *all = s->all;
  struct loop *loop = all->agent->loop;
  int64_t waited = loop_now(loop) - s->arrived;

  bool flushing = !agent_core_all_inspected(all->agent->core) || log_collectors_are_flushing(all->collectors, s->project, s->service, s->ticket);
  if (flushing && waited < FLUSH_TIMEOUT) {
    loop_timer_at(loop, &s->timer, s->arrived + FLUSH_TIMEOUT);
    return;
  }

  struct err err;
  unsigned slots = count_of_project(all, s->project, true) ? RUNNING_MAX - RESERVED : RUNNING_MAX;
  if (all->ready && all->running < slots) {
    if (start_process(s, &err) < 0)
      fail(s, ERR_INTERNAL, err.msg);
  } else if (waited < QUEUE_TIMEOUT) {
    loop_timer_at(loop, &s->timer, s->arrived + QUEUE_TIMEOUT);
  } else {
    fail(s, ERR_BUSY, all->ready ? "too many searches are running: retry later" : "the agent is still starting: retry later");
  }
}

void search_calls_advance(struct search_calls *all) {
  for (struct search_call *s = all->list; s; s = s->next)
    if (!s->running)
      loop_timer_at(all->agent->loop, &s->timer, s->arrived); /* overdue timers run in the order of arrival */
}

/* ---- calls ---- */

/* Accepts PROJECT/SERVICE and PROJECT/SERVICE.NUMBER. The names become a path. */
static bool parse_subject(const char *text, struct search_call *s) {
  int end = 0;
  if (sscanf(text, "%63[^./]/%63[^./]%n", s->project, s->service, &end) != 2)
    return false;
  return !text[end] || instance_id_parse(text, s->project, s->service, &s->number);
}

/* Masters without log history request removed instances with previous_since_ms. */
static void convert_previous(Node__ReadLogs *what) {
  what->search = pb_new(&node__log_search__descriptor);
  PB_SET(what->search, created_ms, what->previous_since_ms);
  PB_SET(what->search, removed_only, true);
  if (!what->has_tail)
    PB_SET(what, tail, LOG_PREVIOUS_TAIL);
}

void search_calls_add(struct search_calls *all, struct bus_call *call, const Node__ReadLogs *what) {
  static const struct bus_answer_ops ops = {.cancelled = search_free, .ready = relay_frames};
  struct search_call parsed = {.all = all, .call = call, .arrived = loop_now(all->agent->loop), .output = BUF_INIT(2 * SEARCH_FRAME_MAX)};
  if (!parse_subject(PB_STR(what->instance), &parsed)) {
    reply_error(&call, ERR_INVALID, "invalid service name");
    return;
  }
  if (count_of_project(all, parsed.project, false) >= PROJECT_CALLS_MAX) {
    reply_error(&call, ERR_BUSY, "this project has reached the limit of %u queued log searches: retry later", PROJECT_CALLS_MAX);
    return;
  }
  if (all->count == CALLS_MAX) {
    reply_error(&call, ERR_BUSY, "this node has reached the limit of %u log searches: retry later", CALLS_MAX);
    return;
  }

  struct search_call *s = xmemdup(&parsed, sizeof parsed), **last = &all->list;
  s->timer = (struct loop_timer){.cb = try_start, .arg = s};
  s->io = (struct loop_io){.cb = on_output, .arg = s};
  s->what = (void *)pb_clone(&what->base);
  if (!s->what->search)
    convert_previous(s->what);

  while (*last)
    last = &(*last)->next;
  *last = s;
  all->count++;

  s->ticket = log_collectors_flush(all->collectors, s->project, s->service);
  bus_answer_on(call, &ops, s);
  search_calls_advance(all);
}

void search_calls_close(struct search_calls *all) {
  for (struct search_call *s = all->list, *next; s; s = next) {
    next = s->next;
    fail(s, ERR_UNAVAILABLE, "the agent is shutting down");
  }
}
