/* drill address, node, backup: rehearses a failover, a node drain or a restore. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/json.h"
#include "orcactl/commands/data/backup_follow.h"
#include "orcactl/commands/data/operation_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define CONNECT_MS 250
#define EVERY_MS 20

static void pause_ms(long ms) {
  nanosleep(&(struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000}, NULL);
}

/* ---- address ---- */

static bool connects(struct in_addr ip, uint16_t port) {
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = ip};
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), why = 0;
  socklen_t len = sizeof why;
  if (fd < 0)
    return false;
  struct pollfd ready = {.fd = fd, .events = POLLOUT};
  bool ok = connect(fd, (struct sockaddr *)&to, sizeof to) == 0 ||
            (errno == EINPROGRESS && poll(&ready, 1, CONNECT_MS) == 1 && getsockopt(fd, SOL_SOCKET, SO_ERROR, &why, &len) == 0 && !why);
  close(fd);
  return ok;
}

/* The longest time without a connection, ms. */
static int64_t watch(struct in_addr ip, uint16_t port, int64_t for_ms) {
  int64_t began = monotonic_ms(), last = began, worst = 0;
  while (monotonic_ms() - began < for_ms) {
    int64_t tried = monotonic_ms();
    if (connects(ip, port)) {
      worst = tried - last > worst ? tried - last : worst;
      last = monotonic_ms();
    }
    pause_ms(EVERY_MS);
  }
  return monotonic_ms() - last > worst ? monotonic_ms() - last : worst;
}

static const char *find_address(const json_t *list, const char *ip, const char **ret_node) {
  json_each(one, list) if (!ip || strcmp(json_text(one, "ip"), ip) == 0) {
    *ret_node = json_text(one, "node");
    return json_text(one, "ip");
  }
  return NULL;
}

/* The IP is released before the drill is stored, so a store failure does not mean that nothing has happened. */
static int start_address_drill(struct ctl *ctl, const char *ip, json_t **ret, struct err *err) {
  char path[200];
  snprintf(path, sizeof path, "/api/v1/cluster/addresses/%.60s/drill", ip);
  if (api_call(ctl, "POST", path, NULL, ret, err) == 0)
    return 0;

  if (err->code == ERR_NO_LEADER || err->code == ERR_UNAVAILABLE || err->code == ERR_TIMEOUT)
    return err_context(err, "the drill may have started, and then stops automatically (see `orcactl operations list`)");
  return -1;
}

/* The nodes' reports can lag behind the move, so the operation has the last word. Returns an exit code. The caller frees *ret. */
static int find_new_holder(struct ctl *ctl, const json_t *started, const char *seen, char **ret) {
  if (*seen && strcmp(seen, json_text(started, "node")) != 0) {
    *ret = xstrdup(seen);
    return CTL_OK;
  }
  if (!*json_text(started, "operation"))
    return ctl_error(ctl, ERR_IO, "no other node was seen holding the floating IP: see `orcactl events`");

  struct err err;
  AUTO_JSON json_t *operation = NULL;
  if (operation_wait(ctl, json_text(started, "operation"), &(struct operation_watch){0}, &operation, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!operation_has_state(operation, "succeeded"))
    return operation_report_failure(ctl, operation);

  *ret = xstrdup(json_text(json_object_get(operation, "drill"), "to"));
  return CTL_OK;
}

/* Returns an exit code. */
static int measure_address_drill(struct ctl *ctl, const char *ip, struct in_addr in, uint16_t port) {
  struct err err;
  AUTO_JSON json_t *started = NULL;
  if (start_address_drill(ctl, ip, &started, &err) < 0)
    return ctl_fail(ctl, &err);

  int64_t half_ms = json_int(started, "seconds") * 500;
  int64_t leaving = watch(in, port, half_ms);
  AUTO_JSON json_t *during = NULL;
  if (api_call(ctl, "GET", "/api/v1/cluster/addresses", NULL, &during, &err) < 0)
    return ctl_fail(ctl, &err);

  const char *seen = "";
  find_address(json_object_get(during, "addresses"), ip, &seen);
  int64_t returning = watch(in, port, half_ms + 3000);

  AUTO_FREE char *to = NULL;
  int code = find_new_holder(ctl, started, seen, &to);
  if (code != CTL_OK)
    return code;

  const char *from = json_text(started, "node");
  json_int_t longest = leaving > returning ? leaving : returning;
  if (ctl->output == CTL_JSON)
    ctl_print_done(ctl, "drill", json_pack("{s:s, s:s, s:s, s:I}", "ip", ip, "from", from, "to", to, "longest_ms", longest));
  else
    view_say(stdout, "%s moved from %s to %s and back. The longest outage was %lld ms.", ip, from, to, longest);
  return CTL_OK;
}

int cmd_drill_address(struct ctl *ctl) {
  const char *port = ctl_value(ctl, "port");
  long number = port ? strtol(port, NULL, 10) : 80;
  if (number < 1 || number > 65535)
    return ctl_usage(ctl, "--port %s: expected a number from 1 to 65535", port);

  struct err err;
  AUTO_JSON json_t *before = NULL;
  if (api_call(ctl, "GET", "/api/v1/cluster/addresses", NULL, &before, &err) < 0)
    return ctl_fail(ctl, &err);

  const char *node;
  const char *ip = find_address(json_object_get(before, "addresses"), ctl->argc ? ctl->argv[0] : NULL, &node);
  if (!ip) {
    err_set(&err, ERR_NOT_FOUND, "floating IP not found: check [[address]] in cluster.toml");
    return ctl_fail(ctl, &err);
  }

  AUTO_JSON json_t *running = NULL;
  if (operation_find_running(ctl, "drill-address", ip, &running, &err) == 0 && running) {
    operation_say_attached(running);
    return operation_follow(ctl, json_text(running, "id"));
  }

  struct in_addr in;
  if (inet_pton(AF_INET, ip, &in) != 1 || !connects(in, (uint16_t)number)) {
    err_set(&err, ERR_UNAVAILABLE, "%.60s is unreachable on port %ld from this machine, so the drill was not started", ip, number);
    return ctl_fail(ctl, &err);
  }
  return measure_address_drill(ctl, ip, in, (uint16_t)number);
}

/* ---- node ---- */

static void print_node_result(const json_t *operation) {
  const json_t *drill = json_object_get(operation, "drill");
  const char *node = json_text(operation, "subject");
  json_int_t remaining = json_int(drill, "remaining");

  json_each(step, json_object_get(operation, "steps")) {
    if (strcmp(json_text(step, "kind"), "node") == 0)
      view_say(stdout, "%s. %s", json_text(step, "detail"),
               json_flag(drill, "was_drained") ? "The node stays drained." : "The node is schedulable again.");
    else if (strcmp(json_text(step, "kind"), "service") == 0)
      view_say(stdout, "%s %s", json_text(step, "subject"), json_text(step, "detail"));
    else if (strcmp(json_text(step, "kind"), "master") == 0)
      view_say(stderr, "Warning: %s", json_text(step, "detail"));
  }

  if (remaining)
    view_say(stdout, "%lld could not move because they use a local volume or fit on no other node. Run `orcactl whatif node-down %s` for details.",
             remaining, node);
}

/* An interrupted drill has no result. */
static bool has_node_result(const json_t *operation) {
  json_each(step, json_object_get(operation, "steps")) {
    if (strcmp(json_text(step, "kind"), "node") == 0)
      return !operation_has_state(step, "cancelled");
  }
  return false;
}

int cmd_drill_node(struct ctl *ctl) {
  static const struct api_collection nodes = {"/api/v1/cluster/nodes", "a valid node name"};
  char path[512];
  struct err err;
  AUTO_JSON json_t *started = NULL;
  if (api_item_path(&nodes, ctl->argv[0], "/drill", path, &err) < 0 || operation_start(ctl, path, NULL, &started, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    return operation_follow(ctl, json_text(started, "id"));

  AUTO_JSON json_t *operation = NULL;
  if (operation_wait(ctl, json_text(started, "id"), &(struct operation_watch){.progress = stderr}, &operation, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!has_node_result(operation))
    return operation_report_failure(ctl, operation);

  print_node_result(operation);
  if (strcmp(json_text(operation, "phase"), "recover") == 0 && !operation_has_state(operation, "succeeded"))
    return operation_report_failure(ctl, operation);
  return operation_has_state(operation, "succeeded") ? CTL_OK : CTL_FAILED;
}

/* ---- backup ---- */

static void print_verification(void *arg, const json_t *step) {
  struct ctl *ctl = arg;
  const char *id = json_text(step, "subject"), *detail = json_text(step, "detail");
  if (operation_has_state(step, "cancelled"))
    return;

  char path[512];
  struct err err;
  AUTO_JSON json_t *backup = NULL;
  if (backup_path(id, "", path, &err) < 0 || backup_get(ctl, path, &backup, &err) < 0) {
    view_say(stdout, "%s: %s: %s", id, json_text(step, "state"), detail);
    return;
  }

  const char *slot = json_int(backup, "member") ? json_text(backup, "slot") : "";
  view_say(stdout, "%s/%s%s%s: the backup from %s %s be restored%s%s", json_text(backup, "project"), json_text(backup, "service"), *slot ? "@" : "",
           slot, WHEN(json_text(backup, "ended")), operation_has_state(step, "succeeded") ? "can" : "cannot", *detail ? ": " : "", detail);
}

int cmd_drill_backup(struct ctl *ctl) {
  struct err err;
  AUTO_JSON json_t *started = NULL;
  if (operation_start(ctl, "/api/v1/backup-drill", NULL, &started, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    return operation_follow(ctl, json_text(started, "id"));

  const struct operation_watch watch = {.step_ended = print_verification, .arg = ctl};
  AUTO_JSON json_t *operation = NULL;
  if (operation_wait(ctl, json_text(started, "id"), &watch, &operation, &err) < 0)
    return ctl_fail(ctl, &err);
  return operation_has_state(operation, "succeeded") ? CTL_OK : operation_report_failure(ctl, operation);
}
