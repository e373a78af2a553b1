#include "orca-agent/backup/reboot.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/backup/backup_relay.h"
#include "orca-agent/exec/exec_command.h"
#include "orca-agent/replies.h"
#include "orca-agent/tools/tool_container.h"

#define LIMIT_SECONDS 120

struct reboot {
  struct backup_context *ctx;
  struct bus_call *call; /* NULL: nobody waits for it any more */
};

static void finish(struct reboot *r, const char *error) {
  Node__BackupResult result = NODE__BACKUP_RESULT__INIT;
  Node__BackupItem item = NODE__BACKUP_ITEM__INIT;
  char text[600];
  snprintf(text, sizeof text, "%s%s", *error ? "rebooting: " : "", error);
  pb_make_utf8(text);
  result.error = text;
  item.result = &result;
  if (*error)
    log_warn("failed to reboot the server", "error", text);
  if (r->call) {
    bus_push(r->call, NODE_ITEM(BACKUP, .backup = &item)); /* the first item: there is credit */
    bus_reply(r->call, NULL);
  }
  free(r);
}

static void on_ended(void *arg, const struct exec_result *result) {
  char error[600] = "";
  if (result->err || result->timed_out)
    snprintf(error, sizeof error, "%s", result->err ? result->err->msg : "timed out");
  else if (result->exit_code)
    snprintf(error, sizeof error, "exit code %d: %s", result->exit_code, result->output);
  finish(arg, error);
}

static void on_started(void *arg, const char *id, const char *error) {
  static char program[] = "/usr/bin/systemctl", verb[] = "reboot";
  struct reboot *r = arg;
  if (*error) {
    finish(r, error);
    return;
  }
  exec_command_start(
      r->ctx->exec,
      &(struct exec_command_options){
          .container = id, .argv = (char *[]){program, verb}, .argc = 2, .timeout_ns = LIMIT_SECONDS * NS_PER_SEC, .done = on_ended, .arg = r});
}

/* It has systemd's sockets, by which systemctl reaches the machine's own one, and ends by itself. */
static json_t *container(const struct agent_core *core) {
  static const char *const folders[] = {"/run/systemd", "/run/dbus"};
  json_t *mounts = json_array();
  for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
    if (access(folders[i], F_OK) == 0)
      json_array_append_new(mounts, tool_container_bind(folders[i], folders[i], false));
  return tool_container_json(core, "/usr/bin/sleep", json_pack("[o]", json_sprintf("%d", LIMIT_SECONDS)), mounts,
                             json_pack("{s:b, s:{s:s}, s:[s, s]}", "AutoRemove", 1, "Tmpfs", "/tmp", "", "CapAdd", "SYS_BOOT", "SYS_ADMIN"));
}

static bool is_loopback(const char *address) {
  struct in_addr v4;
  return inet_pton(AF_INET, address, &v4) == 1 ? ntohl(v4.s_addr) >> 24 == 127 : strcmp(address, "::1") == 0;
}

void reboot_run(struct backup_context *ctx, struct bus_call *call, const Node__RunBackup *order) {
  char name[AGENT_NAME_MAX];
  if (order->work != NODE__BACKUP_WORK__WORK_REBOOT) {
    reply_error(&call, ERR_BUSY, "the node runs a newer release than the leader: finish `orcactl update`");
  } else if (backup_relay_is_busy(ctx->relay)) {
    reply_error(&call, ERR_BUSY, "a backup is in progress on this node");
  } else if (is_loopback(ctx->agent->daemon->config.address)) {
    reply_error(&call, ERR_CONFLICT, "other nodes may share this machine");
  } else {
    struct reboot *r = xcalloc(1, sizeof *r);
    r->ctx = ctx;
    reply_later(&r->call, call);
    snprintf(name, sizeof name, "orca-%s-%s-reboot", ctx->agent->core->cluster8, ctx->agent->core->node);
    tool_container_start(ctx->agent, name, container(ctx->agent->core), on_started, r);
  }
}
