#include "orca-agent/backup/verify_hook.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-agent/backup/backup_container.h"
#include "orca-agent/docker/docker_frames.h"
#include "orca-agent/docker/image_copies.h"

#define PIDS_MAX 1024
#define QUICK (60 * NS_PER_SEC)
#define OUTPUT_MAX 300u

struct verify_hook {
  struct agent_context *agent;
  const Node__BackupTask *task;
  verify_hook_fn *done;
  void *arg;
  char name[AGENT_NAME_MAX], error[512], output[OUTPUT_MAX + 1];
  size_t output_len;
  struct docker_frames frames;
  struct docker_call *wait; /* for the container's end */
  bool aborted;
};

static void finish(void *arg, const struct docker_reply *reply) {
  struct verify_hook *h = arg;
  (void)reply; /* of the removal: a container that stays is removed with the scratch volumes */
  h->done(h->arg, h->error);
  free(h);
}

static void call(struct verify_hook *h, const char *method, const char *tail, int64_t timeout, docker_done_fn *done) {
  if (h->agent->closing) {
    snprintf(h->error, sizeof h->error, "the agent is shutting down");
    finish(h, NULL);
  } else {
    docker_ask(h->agent->docker, done, h, timeout, NULL, method, "/containers/%s%s", h->name, tail);
  }
}

static void fail(struct verify_hook *h, const char *why) {
  snprintf(h->error, sizeof h->error, "%.450s", why);
  call(h, "DELETE", "?force=1&v=1", QUICK, finish);
}

static void on_text(void *arg, int stream, const uint8_t *data, size_t len) {
  struct verify_hook *h = arg;
  (void)stream;
  for (size_t i = 0; i < len && h->output_len < OUTPUT_MAX; i++)
    h->output[h->output_len++] = data[i] >= 0x20 && data[i] < 0x7f ? (char)data[i] : ' ';
}

static bool on_log(void *arg, const uint8_t *data, size_t len) {
  struct verify_hook *h = arg;
  return docker_frames_feed(&h->frames, data, len, on_text, h);
}

static void on_logs_read(void *arg, const struct docker_reply *reply) {
  struct verify_hook *h = arg;
  (void)reply; /* without its output, the exit code is all there is to say */
  char why[450];
  snprintf(why, sizeof why, "%.100s%s%s", h->error, h->output_len ? ": " : "", h->output);
  fail(h, why);
}

static void on_exit_code(void *arg, const struct docker_reply *reply) {
  struct verify_hook *h = arg;
  const json_t *code = json_object_get(reply->json, "StatusCode");
  char path[AGENT_NAME_MAX + 64];
  h->wait = NULL;
  if (reply->code == ERR_TIMEOUT) {
    fail(h, "killed after exceeding hook_timeout");
  } else if (reply->code != ERR_NONE || !json_is_integer(code)) {
    fail(h, reply->code != ERR_NONE ? reply->message : "Docker reported no exit code");
  } else if (json_integer_value(code) == 0) {
    call(h, "DELETE", "?force=1&v=1", QUICK, finish);
  } else {
    snprintf(h->error, sizeof h->error, "exit code %lld", (long long)json_integer_value(code));
    snprintf(path, sizeof path, "/containers/%s/logs?stdout=1&stderr=1&tail=5", h->name);
    struct docker_options o = {.method = "GET", .path = path, .timeout_ns = QUICK, .data = on_log, .done = on_logs_read, .arg = h};
    docker_call(h->agent->docker, &o);
  }
}

static void on_started(void *arg, const struct docker_reply *reply) {
  struct verify_hook *h = arg;
  int64_t timeout_ms = (int64_t)PB_GET(h->task->rules, hook_timeout_ms, SPEC_BACKUP_HOOK_TIMEOUT_MS);
  if (reply->code != ERR_NONE || h->aborted)
    fail(h, h->aborted ? "the hook was canceled" : reply->message);
  else
    h->wait = docker_ask(h->agent->docker, on_exit_code, h, timeout_ms * NS_PER_MS, NULL, "POST", "/containers/%s/wait", h->name);
}

static void on_created(void *arg, const struct docker_reply *reply) {
  struct verify_hook *h = arg;
  if (reply->code != ERR_NONE)
    fail(h, reply->message);
  else
    call(h, "POST", "/start", QUICK, on_started);
}

static json_t *mounts(const struct verify_hook *h) {
  json_t *list = json_array();
  for (size_t i = 0; i < h->task->n_volumes; i++) {
    char name[AGENT_NAME_MAX];
    backup_scratch_name(h->agent->core, h->task->volumes[i], name);
    if (*PB_STR(h->task->volumes[i]->target)) /* else the service has this volume no longer */
      json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "Type", "volume", "Source", name, "Target", PB_STR(h->task->volumes[i]->target)));
  }
  return list;
}

static json_t *container(const struct verify_hook *h) {
  const Model__ServiceBackup *rules = h->task->rules;
  json_int_t memory = (json_int_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE) / 2; /* a hook may start a database */
  char copy[IMAGE_ID_SIZE];
  const char *image = image_copies_find(files_dir(h->agent->files), PB_STR(h->task->image), copy);
  return json_pack("{s:s, s:[s], s:o, s:s, s:{s:s}, s:{s:o, s:s, s:[s], s:I, s:I, s:i}}", "Image", image, "Entrypoint", rules->verify_hook[0], "Cmd",
                   json_strings(rules->verify_hook + 1, rules->n_verify_hook - 1), "User", PB_STR(h->task->user), "Labels", AGENT_LABEL_CLUSTER,
                   h->agent->core->cluster_id, "HostConfig", "Mounts", mounts(h), "NetworkMode", "none", "SecurityOpt", "no-new-privileges", "Memory",
                   memory, "MemorySwap", memory, "PidsLimit", PIDS_MAX);
}

static void on_old_removed(void *arg, const struct docker_reply *reply) {
  struct verify_hook *h = arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    fail(h, reply->message);
  else
    docker_ask(h->agent->docker, on_created, h, QUICK, container(h), "POST", "/containers/create?name=%s", h->name);
}

void verify_hook_container_name(const struct agent_core *core, char out[AGENT_NAME_MAX]) {
  snprintf(out, AGENT_NAME_MAX, "orca-%s-%s-verify", core->cluster8, core->node);
}

struct verify_hook *verify_hook_run(struct agent_context *agent, const Node__BackupTask *task, verify_hook_fn *done, void *arg) {
  struct verify_hook *h = xcalloc(1, sizeof *h);
  *h = (struct verify_hook){.agent = agent, .task = task, .done = done, .arg = arg};
  verify_hook_container_name(agent->core, h->name);
  docker_ask(agent->docker, on_old_removed, h, QUICK, NULL, "DELETE", "/containers/%s?force=1&v=1", h->name);
  return h;
}

void verify_hook_abort(struct verify_hook *h) {
  h->aborted = true;
  if (!h->wait)
    return;
  docker_cancel(h->wait);
  h->wait = NULL;
  fail(h, "the hook was canceled");
}
