/* orcactl tui: connects the keys and the clock, the screen and the network to the decisions in tui.c. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/clock.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/tui/fetch.h"
#include "orcactl/tui/screen.h"
#include "orcactl/tui/tui.h"
#include "orcactl/setup/run_program.h"

struct session {
  struct tui tui;
  struct fetch *fetch;
  struct grid grid;
  bool ended;
};

static int signal_fd = -1;
static volatile sig_atomic_t resized, interrupted;

static void on_signal(int signo) {
  int before = errno;
  if (signo == SIGWINCH)
    resized = 1;
  else
    interrupted = signo;
  if (eventfd_write(signal_fd, 1) < 0) /* readable already */
    errno = before;
  errno = before;
}

static int catch_signals(struct err *err) {
  static const int signals[] = {SIGWINCH, SIGINT, SIGTERM, SIGHUP, SIGQUIT};
  struct sigaction act = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
  signal_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (signal_fd < 0)
    return err_errno(err, errno, "eventfd");
  for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
    sigaction(signals[i], &act, NULL);
  return 0;
}

/* ---- programs that need the terminal ---- */

static void wait_for_enter(void) {
  char c;
  printf("\nPress Enter to return to orcactl tui. ");
  fflush(stdout);
  while (read(STDIN_FILENO, &c, 1) == 1 && c != '\n')
    ;
}

static int run(char **argv) {
  extern char **environ;
  pid_t child;
  int status = 0, rc = posix_spawn(&child, run_program_self(), NULL, NULL, argv, environ);
  if (rc != 0) {
    fprintf(stderr, "orcactl: %s\n", strerror(rc));
    return -1;
  }
  while (waitpid(child, &status, 0) < 0 && errno == EINTR)
    ;
  return status;
}

/* Runs orcactl with these arguments on the terminal. What a failed one has printed stays until Enter. */
static void run_command(const json_t *words, bool pauses) {
  char *argv[32] = {(char[]){"orcactl"}};
  size_t i;
  json_t *word;
  json_array_foreach(words, i, word) if (i + 2 < sizeof argv / sizeof *argv) argv[i + 1] = (char *)(uintptr_t)json_string_value(word);
  screen_close();
  if (run(argv) != 0 || pauses)
    wait_for_enter();
  if (interrupted == SIGINT) /* it was meant for that program */
    interrupted = 0;
  screen_resume();
}

/* ---- events and actions ---- */

static void step(struct session *s, const struct tui_event *event);

static void failed_to_start(struct session *s, const struct tui_action *a, const struct err *err) {
  step(s, &(struct tui_event){.type = a->type == TUI_CALL ? TUI_REPLY : TUI_ENDED, .request = a->request, .err = err});
}

static void carry_out(struct session *s, struct tui_action *a) {
  struct err err;
  switch (a->type) {
  case TUI_QUIT:
    s->ended = true;
    break;
  case TUI_CALL:
    fetch_call(s->fetch, a->request, a->method, a->path, json_incref(a->body));
    break;
  case TUI_FOLLOW:
    if (fetch_follow(s->fetch, a->request, a->path, &err) < 0)
      failed_to_start(s, a, &err);
    break;
  case TUI_UNFOLLOW:
    fetch_unfollow(s->fetch, a->request);
    break;
  case TUI_PROGRAM:
    run_command(a->body, a->pauses);
    break;
  case TUI_CLEAR:
    screen_clear();
    break;
  }
}

static void step(struct session *s, const struct tui_event *event) {
  struct tui_actions actions;
  tui_step(&s->tui, event, monotonic_ms(), &actions);
  for (size_t i = 0; i < actions.count; i++)
    carry_out(s, &actions.list[i]);
  tui_actions_free(&actions);
}

static void take_results(struct session *s) {
  for (struct fetch_result *r; (r = fetch_take(s->fetch));) {
    const struct err *err = r->json ? NULL : &r->err;
    step(s, &(struct tui_event){.type = r->is_call ? TUI_REPLY
                                        : err      ? TUI_ENDED
                                                   : TUI_DATA,
                                .request = r->request,
                                .name = r->name,
                                .json = r->json,
                                .err = err});
    fetch_result_free(r);
  }
}

static void take_keys(struct session *s) {
  for (int key; !s->ended && (key = screen_key()) >= 0;)
    step(s, &(struct tui_event){.type = TUI_KEY, .key = key});
}

static void take_signals(struct session *s) {
  struct tui_event e = {.type = TUI_RESIZE};
  eventfd_t count;
  if (eventfd_read(signal_fd, &count) < 0)
    return;
  s->ended |= interrupted != 0;
  if (resized) {
    resized = 0;
    screen_size(&e.rows, &e.columns);
    step(s, &e);
  }
}

/* Waits until something has happened, and handles it. */
static void wait_for_events(struct session *s) {
  struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = fetch_fd(s->fetch), .events = POLLIN}, {.fd = signal_fd, .events = POLLIN}};
  int64_t left = tui_wakes_at(&s->tui) - monotonic_ms();
  int ready = poll(fds, 3, left < 0 ? 0 : left > 60000 ? 60000 : (int)left);
  if (ready == 0)
    step(s, &(struct tui_event){.type = TUI_TIME});
  if (ready <= 0)
    return;
  if (fds[0].revents & (POLLHUP | POLLERR)) /* the terminal is gone */
    s->ended = true;
  if (fds[0].revents & POLLIN)
    take_keys(s);
  if (fds[1].revents)
    take_results(s);
  if (fds[2].revents)
    take_signals(s);
}

static int show(struct ctl *ctl, struct session *s, struct err *err) {
  unsigned rows, columns;
  if (screen_open(ctl->color, err) < 0)
    return -1;
  screen_size(&rows, &columns);
  s->tui.rows = rows;
  s->tui.columns = columns;
  step(s, &(struct tui_event){.type = TUI_TIME});
  while (!s->ended) {
    tui_draw(&s->tui, &s->grid);
    screen_show(&s->grid);
    wait_for_events(s);
  }
  screen_close();
  return 0;
}

int cmd_tui(struct ctl *ctl) {
  struct session s = {.grid.ascii = *text_mark("", "a") != 0};
  struct err err;
  json_t *status;
  if (!ctl->live || !isatty(STDIN_FILENO))
    return ctl_usage(ctl, "`tui` requires a terminal: use `orcactl status` instead");
  if (api_call(ctl, "GET", "/api/v1/status", NULL, &status, &err) < 0)
    return ctl_fail(ctl, &err);
  tui_init(&s.tui, ctl->context.name, status, 24, 80, monotonic_ms());
  json_decref(status);
  s.tui.uses_environment = ctl->context.from_environment;
  s.fetch = catch_signals(&err) < 0 ? NULL : fetch_new(ctl, &err);
  int rc = s.fetch ? show(ctl, &s, &err) : -1;
  if (s.fetch)
    fetch_free(s.fetch);
  tui_free(&s.tui);
  grid_free(&s.grid);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}
