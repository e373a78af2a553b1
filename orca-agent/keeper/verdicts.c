#include "orca-agent/keeper/verdicts.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/core/roles.h"

#define MAX_FILE ((size_t)4 << 20)
#define MAX_AGE_MS INT64_C(8640000000) /* 100 days: any verdict is stale by then */

struct remembered {
  char container[AGENT_CONTAINER_ID];
  int64_t started_ms;
  bool started, ready;
  char key[65]; /* of a role that it had, or a check that failed; "": the two above count */
  int64_t last_absence_ms;
  char reason[256];
};

struct verdicts {
  struct agent_context *agent;
  char path[PATH_MAX], temporary[PATH_MAX];
  struct remembered *list; /* saved before the start; removed as the containers are found */
  size_t count;
  struct buf written;
  int64_t confirmed_ms; /* the time of the file at the start */
  bool found;           /* all containers have been found since the start: the file may be replaced */
};

static void read_lines(struct verdicts *v) {
  FILE *f = fopen(v->path, "re");
  if (!f)
    return;
  size_t size = 0;
  struct remembered r = {0};
  struct stat st;
  int started, ready;
  while (v->count < AGENT_MAX_INSTANCES && fscanf(f, "%64[0-9a-f] %" SCNd64 " %d %d ", r.container, &r.started_ms, &started, &ready) == 4) {
    r.started = started == 1;
    r.ready = ready == 1;
    ARRAY_PUSH(v->list, v->count, size) = r;
  }
  while (v->count < AGENT_MAX_INSTANCES &&
         /* NOLINTNEXTLINE(clang-analyzer-unix.Stream): if the first loop hit EOF or an error, fscanf() fails and this loop ends */
         fscanf(f, "+%64[0-9a-f] %" SCNd64 " %" SCNd64 " %64s %255[^\n] ", r.container, &r.started_ms, &r.last_absence_ms, r.key, r.reason) == 5)
    ARRAY_PUSH(v->list, v->count, size) = r;
  if (fstat(fileno(f), &st) == 0)
    v->confirmed_ms = st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / NS_PER_MS;
  fclose(f);
}

struct agent_event verdict_event(const Keeper__Verdict *said) {
  struct agent_event ev = {.kind = AGENT_EV_VERDICT,
                           .instance = PB_STR(said->instance),
                           .container_id = PB_STR(said->container_id),
                           .started_ms = PB_GET(said, started_ms, 0),
                           .live = PB_GET(said, live, true)};
  ev.verdict.started = PB_GET(said, started, false);
  ev.verdict.ready = PB_GET(said, ready, false);
  snprintf(ev.verdict.reason, sizeof ev.verdict.reason, "%s", PB_STR(said->reason));
  if (!said->has_passes)
    return ev;
  ev.kind = AGENT_EV_NAMED_VERDICT;
  ev.text = PB_STR(said->reason);
  ev.named.passes = said->passes;
  ev.named.last_absence_ms = said->last_absence_ms;
  ev.named.age_ns = (said->age_ms < MAX_AGE_MS ? (int64_t)said->age_ms : MAX_AGE_MS) * NS_PER_MS;
  return ev;
}

struct verdicts *verdicts_open(struct agent_context *agent, struct err *err) {
  struct verdicts *v = xcalloc(1, sizeof *v);
  v->agent = agent;
  v->written = BUF_INIT(MAX_FILE);
  const char *dir = agent->daemon->config.state_dir;
  if (snprintf(v->path, sizeof v->path, "%s/agent/verdicts", dir) >= (int)sizeof v->path ||
      snprintf(v->temporary, sizeof v->temporary, "%s/agent/verdicts.new", dir) >= (int)sizeof v->temporary) {
    err_set(err, ERR_INVALID, "state_dir is too long");
    free(v);
    return NULL;
  }
  read_lines(v);
  return v;
}

void verdicts_close(struct verdicts *v) {
  if (!v)
    return;
  buf_free(&v->written);
  free(v->list);
  free(v);
}

void verdicts_confirmed(struct verdicts *v) {
  if (v->found && utimensat(AT_FDCWD, v->path, NULL, AT_SYMLINK_NOFOLLOW) < 0)
    log_debug("the time of the verdicts was not noted", "file", v->path, "error", strerror(errno));
}

static void restore_named(struct verdicts *v, const struct remembered *r) {
  int64_t age_ms = llabs(loop_wall(v->agent->loop) / NS_PER_MS - v->confirmed_ms);
  struct agent_event ev = {.kind = AGENT_EV_NAMED_VERDICT,
                           .instance = r->key,
                           .container_id = r->container,
                           .started_ms = r->started_ms,
                           .text = r->reason,
                           .restored = true};
  ev.named.passes = *r->key == AGENT_ROLE_MARK;
  ev.named.last_absence_ms = r->last_absence_ms;
  ev.named.age_ns = (age_ms < MAX_AGE_MS ? age_ms : MAX_AGE_MS) * NS_PER_MS;
  agent_event(v->agent, &ev);
}

static void restore(struct verdicts *v) {
  for (size_t n = 0; n < v->count;) {
    struct remembered r = v->list[n];
    const struct agent_instance *i = agent_core_find_container(v->agent->core, r.container);
    bool found = i && (*r.key ? agent_instance_runs(i) : i->phase == MODEL__PHASE__PHASE_RUNNING) && i->c.detailed;
    if (!found) {
      n++;
      continue;
    }
    v->list[n] = v->list[--v->count];
    if (*r.key)
      restore_named(v, &r);
    if (*r.key || i->verdict.known)
      continue;
    struct agent_event ev = {.kind = AGENT_EV_VERDICT, .instance = i->id, .container_id = r.container, .started_ms = r.started_ms, .live = true};
    ev.verdict.started = r.started;
    ev.verdict.ready = r.ready;
    agent_event(v->agent, &ev);
  }
}

/* Drops saved verdicts of containers that no longer exist, except for those that could not be inspected. */
static void forget(struct verdicts *v) {
  const struct agent_core *core = v->agent->core;
  for (size_t n = 0; v->count && n < core->count; n++)
    if (core->instances[n]->c.state == AGENT_C_UNKNOWN) /* any of the verdicts may be its container's */
      return;
  size_t kept = 0;
  for (size_t n = 0; n < v->count; n++) {
    const struct agent_instance *i = agent_core_find_container(v->agent->core, v->list[n].container);
    if (i && i->operation_failed)
      v->list[kept++] = v->list[n];
  }
  v->count = kept;
}

static int write_whole(const struct verdicts *v, const struct buf *text) {
  int fd = open(v->temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0)
    return -1;
  bool ok = write(fd, text->data ? (const char *)text->data : "", text->len) == (ssize_t)text->len;
  ok = close(fd) == 0 && ok;
  return ok && rename(v->temporary, v->path) == 0 ? 0 : -1;
}

static void add_named(struct buf *text, const char *container, int64_t started_ms, int64_t last_absence_ms, const char *key, const char *reason) {
  int len = (int)strcspn(reason, "\n");
  buf_printf(text, "+%s %" PRId64 " %" PRId64 " %s %.*s\n", container, started_ms, last_absence_ms, key, len ? len : 1, len ? reason : "-");
}

/* They come last, where earlier releases stop reading. */
static void add_all_named(const struct verdicts *v, struct buf *text) {
  const struct agent_core *core = v->agent->core;
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    for (size_t k = 0; k < i->named_count; k++) {
      const struct agent_named *named = &i->named[k];
      if (named->known && named->passes == (*named->key == AGENT_ROLE_MARK))
        add_named(text, i->c.id, i->c.started_ns / NS_PER_MS, named->last_absence_ms, named->key, named->reason);
    }
  }
  for (const struct remembered *r = v->list; r && r < v->list + v->count; r++)
    if (*r->key)
      add_named(text, r->container, r->started_ms, r->last_absence_ms, r->key, r->reason);
}

static void save(struct verdicts *v) {
  struct buf text = BUF_INIT(MAX_FILE);
  const struct agent_core *core = v->agent->core;
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    if (i->verdict.known && i->c.id[0])
      buf_printf(&text, "%s %" PRId64 " %d %d\n", i->c.id, i->c.started_ns / NS_PER_MS, i->verdict.started, i->verdict.ready);
  }
  for (size_t n = 0; n < v->count; n++)
    if (!*v->list[n].key)
      buf_printf(&text, "%s %" PRId64 " %d %d\n", v->list[n].container, v->list[n].started_ms, v->list[n].started, v->list[n].ready);
  add_all_named(v, &text);
  bool same = text.len == v->written.len && (!text.len || memcmp(text.data, v->written.data, text.len) == 0);
  if (!same && !buf_failed(&text)) {
    if (write_whole(v, &text) < 0)
      log_warn("failed to save probe results", "file", v->path, "error", strerror(errno));
    buf_free(&v->written);
    v->written = text;
    return;
  }
  buf_free(&text);
}

void verdicts_restore(struct verdicts *v) {
  restore(v);
  if (agent_core_all_inspected(v->agent->core)) {
    forget(v);
    v->found = true;
  }
  if (v->found)
    save(v);
}
