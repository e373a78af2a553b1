#include "common/daemon/loop_lag.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "common/cleanup.h"
#include "common/log.h"

#define SAMPLE_EVERY NS_PER_SEC
#define SEND_EVERY (10 * NS_PER_SEC)
#define STALL NS_PER_SEC

bool loop_lag_address(const char *run_dir, struct sockaddr_un *ret) {
  *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
  return snprintf(ret->sun_path, sizeof ret->sun_path, "%s/lag.sock", run_dir) < (int)sizeof ret->sun_path;
}

/* A lost report is replaced by the next one. */
static void send_report(const struct loop_lag *lag) {
  AUTO_CLOSE int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0 || sendto(fd, &lag->report, sizeof lag->report, MSG_NOSIGNAL, (const struct sockaddr *)&lag->agent, sizeof lag->agent) < 0)
    log_at(LOG_LEVEL_TRACE, "the agent did not receive the loop lag", "error", strerror(errno));
}

static void on_sample(void *arg) {
  struct loop_lag *lag = arg;
  int64_t now = loop_now(lag->loop), longest = loop_lag_take_max(lag->loop);
  loop_timer_in(lag->loop, &lag->timer, SAMPLE_EVERY);

  if (longest >= STALL)
    log_warn("the event loop was stalled: the server may be overloaded", "ms", log_i64(longest / NS_PER_MS));

  if (now - lag->window_began >= LOOP_LAG_WINDOW) {
    lag->window_began = now;
    lag->previous_max = lag->window_max;
    lag->window_max = 0;
  }
  lag->window_max = MAX(lag->window_max, longest);
  if (longest < STALL && lag->sent_at && now - lag->sent_at < SEND_EVERY)
    return;

  lag->sent_at = now;
  lag->report.total_ns = loop_lag_total(lag->loop);
  lag->report.max_ns = MAX(lag->window_max, lag->previous_max);
  send_report(lag);
}

void loop_lag_start(struct loop_lag *lag, struct loop *loop, const char *daemon, const char *run_dir) {
  *lag = (struct loop_lag){.loop = loop, .timer = {.cb = on_sample, .arg = lag}, .window_began = loop_now(loop)};
  snprintf(lag->report.daemon, sizeof lag->report.daemon, "%s", daemon);

  if (!loop_lag_address(run_dir, &lag->agent))
    lag->agent.sun_path[0] = 0;
  loop_timer_in(loop, &lag->timer, SAMPLE_EVERY);
}

void loop_lag_stop(struct loop_lag *lag) {
  if (lag->loop)
    loop_timer_cancel(lag->loop, &lag->timer);
}
