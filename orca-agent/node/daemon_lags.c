#include "orca-agent/node/daemon_lags.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/daemon/loop_lag.h"
#include "common/log.h"

static const char *const daemons[] = {"agent", "apiserver", "keeper", "proxy", "scheduler", "store"};
#define DAEMONS (sizeof daemons / sizeof *daemons)

struct daemon_lags {
  struct loop *loop;
  struct loop_io io;
  struct sockaddr_un address;
  struct loop_lag_report reports[DAEMONS];
  int64_t received_at[DAEMONS]; /* 0: never */
};

static void on_report(void *arg, uint32_t events) {
  struct daemon_lags *lags = arg;
  struct loop_lag_report report;
  (void)events;

  if (recv(lags->io.fd, &report, sizeof report, 0) != sizeof report || report.total_ns < 0 || report.max_ns < 0)
    return;

  for (size_t i = 0; i < DAEMONS; i++)
    if (strncmp(report.daemon, daemons[i], sizeof report.daemon) == 0) {
      lags->reports[i] = report;
      lags->received_at[i] = loop_now(lags->loop);
    }
}

static int bind_and_watch(struct daemon_lags *lags, int fd, struct err *err) {
  const char *path = lags->address.sun_path;
  if (bind(fd, (const struct sockaddr *)&lags->address, sizeof lags->address) < 0)
    return err_errno(err, errno, "%s", path);
  if (chmod(path, 0660) < 0) /* the daemons share a group */
    return err_errno(err, errno, "%s", path);
  return loop_io_add(lags->loop, &lags->io, fd, EPOLLIN, err);
}

static int listen_for_reports(struct daemon_lags *lags, const char *run_dir, struct err *err) {
  const char *path = lags->address.sun_path;
  if (!loop_lag_address(run_dir, &lags->address))
    return err_set(err, ERR_INVALID, "run_dir is too long");
  if (mkdir(run_dir, 0755) < 0 && errno != EEXIST)
    return err_errno(err, errno, "run_dir %s", run_dir);
  if (unlink(path) < 0 && errno != ENOENT)
    return err_errno(err, errno, "%s", path);

  int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0)
    return err_errno(err, errno, "%s", path);
  if (bind_and_watch(lags, fd, err) < 0) {
    close(fd);
    return -1;
  }
  return 0;
}

struct daemon_lags *daemon_lags_open(struct loop *loop, const char *run_dir) {
  struct daemon_lags *lags = xmalloc(sizeof *lags);
  *lags = (struct daemon_lags){.loop = loop, .io = {.cb = on_report, .arg = lags}};

  struct err err;
  if (listen_for_reports(lags, run_dir, &err) < 0)
    log_warn("loop lag metrics are unavailable", "error", err.msg);
  return lags;
}

void daemon_lags_close(struct daemon_lags *lags) {
  if (lags->io.active) {
    loop_io_remove(lags->loop, &lags->io);
    close(lags->io.fd);
    unlink(lags->address.sun_path);
  }
  free(lags);
}

void daemon_lags_add(const struct daemon_lags *lags, Node__NodeFigures *figures) {
  size_t size = 0;
  for (size_t i = 0; i < DAEMONS; i++) {
    if (!lags->received_at[i] || loop_now(lags->loop) - lags->received_at[i] > LOOP_LAG_WINDOW)
      continue;

    Node__LoopLag *lag = ARRAY_PUSH(figures->loops, figures->n_loops, size) = pb_new(&node__loop_lag__descriptor);
    lag->daemon = xstrdup(daemons[i]);
    PB_SET(lag, total_us, (uint64_t)(lags->reports[i].total_ns / NS_PER_US));
    PB_SET(lag, max_us, (uint64_t)(lags->reports[i].max_ns / NS_PER_US));
  }
}
