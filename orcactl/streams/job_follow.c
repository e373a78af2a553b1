#include "orcactl/streams/job_follow.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/streams/logs.h"
#include "orcactl/terminal/text.h"

#define LOST_TRIES 120   /* every half second, while the apiserver restarts */
#define CLOSED_GRACE_S 1 /* lets a task that has printed its last line exit with its own code */
#define LOG_MAX ((size_t)64 << 10)

struct follow {
  struct ctl *ctl;
  json_t *last; /* the last reported state of the run */
  bool over;
  bool owned, interrupted, asked_to_stop;
  bool output_closed; /* the consumer of an owned run's output has exited */
  pid_t reader;       /* child process that prints the output; 0: not started */
  char said[32];
};

void job_print_log(const struct ctl *ctl, const char *log) {
  if (!*log)
    return;
  struct buf out = BUF_INIT(LOG_MAX);
  if (ctl->tty)
    text_clean_lines(log, &out);
  else
    buf_add_str(&out, log);
  if (out.len && out.data[out.len - 1] != '\n')
    buf_add_byte(&out, '\n');
  fputs(buf_str(&out), stdout);
  buf_free(&out);
}

static void print_state(struct follow *f, const json_t *run) {
  const char *state = json_text(run, "state");
  const char *job = CLEAN(json_text(run, "job")), *reason = CLEAN(json_text(run, "reason")), *node = CLEAN(json_text(run, "node"));
  bool other = strcmp(state, f->said) != 0;
  snprintf(f->said, sizeof f->said, "%s", state);
  bool again = strcmp(state, "pending") == 0 && json_int(run, "attempts") && *json_text(run, "next_try");
  bool shown = other && f->ctl->output != CTL_JSON && json_is_integer(json_object_get(run, "run"));
  if (shown && again)
    fprintf(stderr, "%s run %lld: attempt %lld failed: %s; retrying\n", job, json_int(run, "run"), json_int(run, "attempts"), reason);
  else if (shown)
    fprintf(stderr, "%s run %lld: %s%s%s%s%s\n", job, json_int(run, "run"), CLEAN(state), *node ? " on " : "", node, *reason ? ": " : "", reason);
  else if (f->over && f->ctl->output != CTL_JSON && !json_is_integer(json_object_get(run, "run")))
    fprintf(stderr, "%s: not started: %s\n", job, reason);
}

/* Stops the run with a separate request while the stream is open. */
static void stop_run(struct follow *f) {
  struct ctl beside = {.command = f->ctl->command, .context_name = f->ctl->context_name};
  const char *job = json_text(f->last, "job");
  char path[512];
  struct err err;
  if (f->asked_to_stop || !*job)
    return;
  f->asked_to_stop = true;
  fprintf(stderr, "orcactl: stopping the run %s\n", f->output_closed ? "because stdout was closed" : "(press Ctrl-C again to exit without waiting)");
  if (api_job_path(job, "/stop", "", path, &err) < 0 || api_call(&beside, "POST", path, NULL, NULL, &err) < 0)
    fprintf(stderr, "orcactl: failed to stop the run: %s\n", err.msg);
  api_end(&beside);
}

static void on_interrupt(void *arg) {
  struct follow *f = arg;
  f->interrupted = true;
  stop_run(f); /* else it is stopped as soon as its name is known */
}

static bool wants_reader(const struct follow *f) {
  return !f->reader && f->ctl->output != CTL_JSON;
}

static bool is_active(const json_t *run) {
  const char *state = json_text(run, "state");
  return strcmp(state, "pending") == 0 || strcmp(state, "running") == 0;
}

static bool on_event(void *arg, const char *event, const char *data) {
  struct follow *f = arg;
  json_t *run = json_loads(data, 0, NULL);
  if (!run)
    return true;
  json_decref(f->last);
  f->last = run;
  f->over = strcmp(event, "done") == 0;
  f->interrupted |= f->output_closed && is_active(run);
  if (f->interrupted)
    stop_run(f);
  if (*json_text(run, "job") && !f->owned)
    ctl_set_interrupt_note("the run continues: stop it with `orcactl job stop %s`, or follow it with `orcactl logs -f %s`", json_text(run, "job"),
                           json_text(run, "job"));
  print_state(f, run);
  return !f->over && !(wants_reader(f) && json_int(run, "run"));
}

/* Starts a child process that prints the output over its own connection, while this one follows the run. */
static void start_reader(struct follow *f) {
  fflush(stdout);
  pid_t parent = getpid();
  f->reader = fork();
  if (f->reader)
    return;
  struct ctl own = {.command = f->ctl->command, .context_name = f->ctl->context_name, .tty = f->ctl->tty, .output = f->ctl->output};
  signal(SIGTERM, SIG_DFL);
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  if (getppid() != parent) /* it has ended before that */
    _exit(RUN_OUTPUT_UNAVAILABLE);
  signal(SIGINT, SIG_IGN); /* keep printing output while the run is being stopped */
  _exit((int)logs_follow_run(&own, json_text(f->last, "job"), json_int(f->last, "run")));
}

/* Waits for the child process, which ends when it has printed the run's output. That takes as long as the output's consumer needs. */
static enum run_output end_reader(struct follow *f) {
  if (!f->reader)
    return RUN_OUTPUT_EMPTY;
  if (f->reader < 0)
    return RUN_OUTPUT_UNAVAILABLE;

  int status = 0;
  if (waitpid(f->reader, &status, 0) < 0) {
    f->interrupted |= errno == EINTR;
    return RUN_OUTPUT_INCOMPLETE;
  }
  return WIFEXITED(status) ? (enum run_output)WEXITSTATUS(status) : RUN_OUTPUT_INCOMPLETE;
}

static int finish_run(struct follow *f) {
  const json_t *run = f->last;
  int code = CTL_FAILED;
  enum run_output output = end_reader(f);
  if (f->ctl->output == CTL_JSON)
    ctl_print_json(f->ctl, run);
  else if (output == RUN_OUTPUT_EMPTY || output == RUN_OUTPUT_UNAVAILABLE)
    job_print_log(f->ctl, json_text(run, "log"));
  fflush(stdout);
  if (json_is_integer(json_object_get(run, "exit_code")))
    code = (int)json_int(run, "exit_code") & 0xff;
  if (strcmp(json_text(run, "state"), "succeeded") == 0)
    code = CTL_OK;
  else if (code == CTL_OK)
    code = CTL_FAILED;

  bool incomplete = output == RUN_OUTPUT_INCOMPLETE || output == RUN_OUTPUT_UNAVAILABLE;
  if (incomplete)
    fprintf(stderr, "orcactl: the output may be incomplete (the run's result: %s)\n", CLEAN(json_text(run, "state")));
  if (incomplete && f->owned && code == CTL_OK)
    code = CTL_FAILED;
  if (f->interrupted)
    code = 128 + SIGINT;
  json_decref(f->last);
  return code;
}

/* Follows the run by its number, until it ends, the connection is lost or the consumer of an owned run's output exits. */
static int resume(struct follow *f, struct err *err) {
  char no_id[64] = "", query[64], path[512];
  snprintf(query, sizeof query, "run=%lld&wait=true", json_int(f->last, "run"));
  if (api_job_path(json_text(f->last, "job"), "", query, path, err) < 0)
    return -1;
  if (!f->owned || !f->reader || f->output_closed || f->interrupted)
    return api_stream(f->ctl, "GET", path, NULL, no_id, on_event, f, err);

  int rc = api_follow(f->ctl, path, no_id, on_event, f, err);
  f->output_closed = !f->over && ctl_stdout_closed();
  if (f->output_closed && !f->interrupted)
    sleep(CLOSED_GRACE_S);
  return rc;
}

int job_follow(struct ctl *ctl, const char *path, const json_t *body, bool owned) {
  struct follow f = {.ctl = ctl, .owned = owned};
  struct err err;
  char no_id[64] = "", whole[600];
  snprintf(whole, sizeof whole, "%s%swait=true", path, strchr(path, '?') ? "&" : "?");
  if (owned)
    ctl_on_interrupt(ctl, on_interrupt, &f);
  int rc = api_stream(ctl, "POST", whole, body, no_id, on_event, &f, &err);
  for (unsigned tries = 0; !f.over; tries++) {
    bool known = rc == 0 && wants_reader(&f) && json_int(f.last, "run");
    if (known)
      start_reader(&f);
    bool lost = rc == 0 || ctl->unreachable || err.code == ERR_UNAVAILABLE || err.code == ERR_NO_LEADER;
    /* Repeating the request would start another run, so after a lost connection it is followed by its number. */
    if (!lost || !f.last || !json_int(f.last, "run") || tries == LOST_TRIES) {
      if (rc == 0)
        err_set(&err, ERR_UNAVAILABLE, "the API server stopped reporting progress: check `orcactl job history`");
      json_decref(f.last);
      return ctl_fail(ctl, &err);
    }
    if (!known)
      nanosleep(&(struct timespec){.tv_nsec = 500000000}, NULL);
    rc = resume(&f, &err);
  }
  return finish_run(&f);
}

static void print_started(struct ctl *ctl, const json_t *run) {
  if (json_is_integer(json_object_get(run, "run")))
    ctl_say(ctl, "%s run %lld\n", CLEAN(json_text(run, "job")), json_int(run, "run"));
  else
    ctl_say(ctl, "%s: requested; the scheduler has not started it yet\n", CLEAN(json_text(run, "job")));
}

int job_start(struct ctl *ctl, const char *path, const json_t *body) {
  return api_show(ctl, "POST", path, body, print_started);
}
