/* After a restart, the old process completes its requests without a connection to the masters. It leaves the names of its instances in a file that it
 * keeps locked. Until that lock is free, the new process reports them as draining, so that none is stopped under a request. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"

#define LOOK_EVERY (200 * NS_PER_MS)
#define NAMES_MAX ((size_t)16 << 20) /* bytes */

static char *path_of(const struct control *c) {
  return xasprintf("%s/proxy/in-use", c->daemon->config.state_dir);
}

void control_predecessor_become(struct control *c) {
  struct buf text = BUF_INIT(NAMES_MAX);
  size_t count = drain_list_all(c->drain, NULL, 0);
  const char **names = xcalloc(count, sizeof *names);
  char *path = path_of(c);
  drain_list_all(c->drain, names, count);
  for (size_t i = 0; i < count; i++)
    buf_printf(&text, "%s\n", names[i]);
  /* Appended: an earlier process may still run too. The descriptor stays open until this process and its child have ended. */
  int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0 || flock(fd, LOCK_SH | LOCK_NB) < 0 || file_write_all(fd, text.data, text.len) < 0)
    log_warn("instances may be stopped before this process finishes its requests", "path", path, "error", strerror(errno));
  free(path);
  free(names);
  buf_free(&text);
}

/* Deletes the file once nobody has it locked. */
static bool still_runs(const struct control *c) {
  char *path = path_of(c);
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  bool runs = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) < 0;
  if (fd >= 0 && !runs)
    unlink(path);
  if (fd >= 0)
    close(fd);
  free(path);
  return runs;
}

static void look_again(void *arg) {
  struct control *c = arg;
  if (still_runs(c)) {
    loop_timer_in(c->loop, &c->predecessor.timer, LOOK_EVERY);
    return;
  }
  buf_free(&c->predecessor.names);
  control_link_ack(c);
}

void control_predecessor_open(struct control *c) {
  struct control_predecessor *p = &c->predecessor;
  struct err err;
  *p = (struct control_predecessor){.names = BUF_INIT(NAMES_MAX), .timer = {.cb = look_again, .arg = c}};
  if (!still_runs(c))
    return;
  if (state_read(c->state, "in-use", &p->names, &err) < 0)
    log_warn("instances may be stopped before the previous process finishes its requests", "error", err.msg);
  for (size_t i = 0; i < p->names.len; i++)
    if (p->names.data[i] == '\n')
      p->names.data[i] = 0;
  loop_timer_in(c->loop, &p->timer, LOOK_EVERY);
}

size_t control_predecessor_list(const struct control *c, const char **list, size_t count, size_t max) {
  const struct buf *names = &c->predecessor.names;
  for (const uint8_t *at = names->data, *end; names->len && (end = memchr(at, 0, names->len - (size_t)(at - names->data))); at = end + 1) {
    if (count < max)
      list[count] = (const char *)at;
    count++;
  }
  return count;
}

void control_predecessor_close(struct control *c) {
  loop_timer_cancel(c->loop, &c->predecessor.timer);
  buf_free(&c->predecessor.names);
}
