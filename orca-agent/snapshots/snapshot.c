#include "orca-agent/snapshots/snapshot.h"

#include <assert.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/volume_tool_words.h"
#include "orca-agent/exec/exec_command.h"
#include "orca-agent/snapshot_space.h"
#include "orca-agent/snapshots/snapshot_tool.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/volumes/volume_pause.h"

#define COMMAND_TIMEOUT (INT64_C(20) * 3600 * NS_PER_SEC)
#define POLL (200 * NS_PER_MS)
#define PAUSES_MAX 3u
#define CACHED_MIN (UINT64_C(64) << 20) /* bytes; a smaller snapshot is quickly copied again */
#define HOOK_REMEDY "write a dump with `dump_volume` or `pre_hook`"

struct snapshot {
  struct snapshot_context *ctx;
  char name[AGENT_NAME_MAX], container[AGENT_CONTAINER_ID], mark[COPY_MARK_MAX];
  char *owner;
  json_t *mounts, *copies;
  uint64_t max_pause_ms;
  void (*disk_full)(void *arg);
  void *disk_full_arg;

  snapshot_fn *done; /* NULL: no request is in progress */
  void *arg;
  struct exec_command *command;
  struct loop_timer retry, disk_watch;
  struct err failure;
  int finish_code;
  unsigned pauses;
  int64_t paused_at;
  uint64_t bytes, pause_ms;
  bool aborted, evicted, consistent;
};

static void copy(void *arg);

static void report(struct snapshot *s, const char *error) {
  snapshot_fn *done = s->done;
  s->done = NULL;
  done(s->arg, error);
}

/* Returns whether the request is cancelled, and has then reported that. */
static bool report_cancellation(struct snapshot *s) {
  s->command = NULL;
  if (!s->aborted && !s->ctx->agent->closing)
    return false;

  report(s, "the snapshot was canceled");
  return true;
}

static void run_tool(struct snapshot *s, const char *work, const char *argument, void (*done)(void *arg, const struct exec_result *result)) {
  char *argv[] = {PB_BORROW("/orca-agent"), PB_BORROW("snapshot"), PB_BORROW(work), PB_BORROW(SNAPSHOT_SOURCES), PB_BORROW(argument)};
  const struct exec_command_options options = {
      .container = s->container, .argv = argv, .argc = sizeof argv / sizeof *argv, .timeout_ns = COMMAND_TIMEOUT, .done = done, .arg = s};
  s->command = exec_command_start(s->ctx->exec, &options);
}

static int exit_code(const struct exec_result *result) {
  return result->err || result->timed_out ? EXIT_FAILURE : result->exit_code;
}

/* ---- failure ---- */

static void on_abandoned(void *arg, const struct exec_result *result) {
  struct snapshot *s = arg;
  s->command = NULL;
  if (exit_code(result) == SNAPSHOT_TOOL_OK)
    snprintf(s->mark, sizeof s->mark, "%s", result->output);

  report(s, s->failure.msg);
}

static void abandon(struct snapshot *s) {
  run_tool(s, "abandon", SNAPSHOT_COPIES, on_abandoned);
}

static void note_error(struct snapshot *s, const char *cause) {
  err_set(&s->failure, ERR_IO, "the snapshot failed (%.250s): retry, or " HOOK_REMEDY, cause);
}

static void note_tool_failure(struct snapshot *s, const struct exec_result *result) {
  if (exit_code(result) == SNAPSHOT_TOOL_NO_SPACE)
    err_set(&s->failure, ERR_NO_SPACE, "%s", result->output);
  else if (exit_code(result) == SNAPSHOT_TOOL_CHANGED)
    err_set(&s->failure, ERR_CONFLICT, "another process wrote to the volumes while the service was paused: stop that process, or " HOOK_REMEDY);
  else if (result->err)
    note_error(s, result->err->msg);
  else
    note_error(s, *result->output ? result->output : "the snapshot process was killed");
}

static void abandon_as_too_slow(struct snapshot *s) {
  err_set(&s->failure, ERR_TIMEOUT, "a snapshot needs a pause of more than %g s: raise `max_pause` in [service.backup], or " HOOK_REMEDY,
          (double)s->max_pause_ms / 1000);
  abandon(s);
}

/* ---- success ---- */

static void watch_disk(void *arg) {
  struct snapshot *s = arg;
  struct statvfs fs;
  if (snapshot_store_measure(s->ctx->store, &fs) && snapshot_space_is_critical(&fs))
    s->disk_full(s->disk_full_arg);
  else
    loop_timer_in(s->ctx->agent->loop, &s->disk_watch, POLL);
}

static void succeed(struct snapshot *s) {
  s->consistent = true;
  loop_timer_in(s->ctx->agent->loop, &s->disk_watch, POLL);
  report(s, "");
}

/* ---- the pause ---- */

static void retry_pause(struct snapshot *s) {
  if (s->pauses < PAUSES_MAX)
    loop_timer_in(s->ctx->agent->loop, &s->retry, POLL);
  else
    abandon(s);
}

static void on_resumed(void *arg, const struct err *err) {
  struct snapshot *s = arg;
  if (report_cancellation(s))
    return;
  if (s->paused_at)
    s->pause_ms += (uint64_t)((loop_now(s->ctx->agent->loop) - s->paused_at) / NS_PER_MS);

  if (err && err->code == ERR_TIMEOUT) {
    abandon_as_too_slow(s);
  } else if (err) {
    note_error(s, err->msg);
    retry_pause(s);
  } else if (s->finish_code == SNAPSHOT_TOOL_OK) {
    succeed(s);
  } else if (s->finish_code == SNAPSHOT_TOOL_CHANGED) {
    retry_pause(s);
  } else {
    abandon(s);
  }
}

static void on_finished(void *arg, const struct exec_result *result) {
  struct snapshot *s = arg;
  if (report_cancellation(s))
    return;

  s->finish_code = exit_code(result);
  if (s->finish_code != SNAPSHOT_TOOL_OK)
    note_tool_failure(s, result);
  volume_pause_resume(s->ctx->volumes, s->name, on_resumed, s);
}

static void on_paused(void *arg, const struct err *err) {
  struct snapshot *s = arg;
  if (report_cancellation(s))
    return;
  if (err) {
    note_error(s, err->msg);
    retry_pause(s);
    return;
  }

  s->paused_at = volume_pause_has_writers(s->ctx->volumes, s->copies) ? loop_now(s->ctx->agent->loop) : 0;
  run_tool(s, "finish", SNAPSHOT_COPIES, on_finished);
}

static void begin_pause(struct snapshot *s) {
  s->pauses++;
  volume_pause_begin(s->ctx->volumes, s->name, s->copies, s->max_pause_ms, on_paused, s);
}

/* ---- the live copy ---- */

static void on_copied(void *arg, const struct exec_result *result) {
  struct snapshot *s = arg;
  int code = exit_code(result);
  if (report_cancellation(s))
    return;

  if (code == SNAPSHOT_TOOL_NO_SPACE && !s->evicted) {
    s->evicted = true;
    snapshot_store_evict_all(s->ctx->store);
    copy(s);
    return;
  }
  if (code != SNAPSHOT_TOOL_OK && code != SNAPSHOT_TOOL_CHANGED) {
    note_tool_failure(s, result);
    abandon(s);
    return;
  }

  const struct snapshot_estimate estimate = snapshot_estimate_parse(result->output);
  s->bytes = estimate.bytes;

  if (code == SNAPSHOT_TOOL_OK)
    succeed(s);
  else if (estimate.pause_ms > s->max_pause_ms && volume_pause_has_writers(s->ctx->volumes, s->copies))
    abandon_as_too_slow(s);
  else
    begin_pause(s);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct snapshot *s = arg;
  if (*error) {
    note_error(s, error);
    report(s, s->failure.msg);
    return;
  }

  snprintf(s->container, sizeof s->container, "%s", id);
  copy(s);
}

/* The container runs until the release, so that `docker volume prune` cannot replace the snapshot with an empty volume. */
static void start_container(struct snapshot *s) {
  json_array_append_new(s->mounts, snapshot_store_claim(s->ctx->store, s->name, s->owner, SNAPSHOT_COPIES));
  json_t *host = json_pack("{s:[s, s, s, s, s, s]}", "CapAdd", "DAC_OVERRIDE", "CHOWN", "FOWNER", "FSETID", "SETFCAP", "MKNOD");
  json_object_set_new(host, "CpuShares", json_integer(SNAPSHOT_CPU_SHARES));
  json_t *body = tool_container_json(s->ctx->agent->core, NULL, json_pack("[s]", "infinity"), TAKE(s->mounts), host);
  json_object_set_new(body, "Entrypoint", json_pack("[s]", "/usr/bin/sleep"));

  tool_container_start(s->ctx->agent, s->name, body, on_started, s);
}

static void copy(void *arg) {
  struct snapshot *s = arg;
  struct statvfs fs;
  if (report_cancellation(s))
    return;

  if (snapshot_store_is_removing(s->ctx->store) || volume_pause_exists(s->ctx->volumes, s->name))
    loop_timer_in(s->ctx->agent->loop, &s->retry, POLL);
  else if (s->mounts)
    start_container(s);
  else if (snapshot_store_measure(s->ctx->store, &fs) && snapshot_space_check(&fs, 0, &s->failure) < 0)
    abandon(s);
  else
    run_tool(s, "copy", SNAPSHOT_COPIES, on_copied);
}

/* ---- requests ---- */

struct snapshot *snapshot_take(struct snapshot_context *ctx, const struct snapshot_request *request, snapshot_fn *done, void *arg) {
  struct snapshot *s = xmalloc(sizeof *s);
  *s = (struct snapshot){.ctx = ctx,
                         .owner = xstrdup(request->owner),
                         .copies = request->copies,
                         .mounts = request->mounts,
                         .max_pause_ms = request->max_pause_ms,
                         .disk_full = request->disk_full,
                         .disk_full_arg = request->arg,
                         .done = done,
                         .arg = arg,
                         .retry = {.cb = copy, .arg = s},
                         .disk_watch = {.cb = watch_disk, .arg = s}};
  snprintf(s->name, sizeof s->name, "%s", request->name);

  loop_timer_in(ctx->agent->loop, &s->retry, 0);
  return s;
}

static void on_checked(void *arg, const struct exec_result *result) {
  struct snapshot *s = arg;
  s->command = NULL;
  report(s, exit_code(result) == SNAPSHOT_TOOL_OK ? "" : "files may have changed");
}

int snapshot_check_unchanged(struct snapshot *s, snapshot_fn *done, void *arg, struct err *err) {
  if (!s || !*s->mark)
    return err_set(err, ERR_CONFLICT, "volume changes were not tracked");

  assert(!s->done);
  s->done = done;
  s->arg = arg;
  run_tool(s, "unchanged", s->mark, on_checked);
  return 0;
}

void snapshot_abort(struct snapshot *s) {
  if (!s || !s->done)
    return;

  s->aborted = true;
  if (s->command)
    exec_command_end(s->command);
  volume_pause_end(s->ctx->volumes, s->name);
}

const char *snapshot_volume(const struct snapshot *s) {
  return s && s->consistent ? s->name : NULL;
}

uint64_t snapshot_pause_ms(const struct snapshot *s) {
  return s->pause_ms;
}

bool snapshot_is_worth_caching(const struct snapshot *s) {
  return s && s->consistent && s->bytes >= CACHED_MIN;
}

void snapshot_free(struct snapshot *s) {
  if (!s)
    return;

  assert(!s->done || s->ctx->agent->closing);
  if (s->done)
    report_cancellation(s);

  loop_timer_cancel(s->ctx->agent->loop, &s->retry);
  loop_timer_cancel(s->ctx->agent->loop, &s->disk_watch);
  json_decref(s->mounts);
  free(s->owner);
  json_decref(s->copies);
  free(s);
}
