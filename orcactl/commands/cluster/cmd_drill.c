/* drill address, node, backup: tries in good times what happens in bad ones. */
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

int cmd_drill_address(struct ctl *ctl) {
  const char *node, *port = ctl_value(ctl, "port");
  long number = port ? strtol(port, NULL, 10) : 80;
  json_t *before = NULL, *reply = NULL, *after = NULL;
  char path[200];
  struct in_addr in;
  struct err err;
  if (number < 1 || number > 65535)
    return ctl_usage(ctl, "--port %s: expected a number from 1 to 65535", port);
  if (api_call(ctl, "GET", "/api/v1/cluster/addresses", NULL, &before, &err) < 0)
    return ctl_fail(ctl, &err);
  const char *ip = find_address(json_object_get(before, "addresses"), ctl->argc ? ctl->argv[0] : NULL, &node);
  int rc = -1;
  AUTO_JSON json_t *running = NULL;
  if (ip && operation_find_running(ctl, "drill-address", ip, &running, &err) == 0 && running) {
    json_decref(before);
    operation_say_attached(running);
    return operation_follow(ctl, json_text(running, "id"));
  }
  if (!ip)
    err_set(&err, ERR_NOT_FOUND, "floating IP not found: check [[address]] in cluster.toml");
  else if (inet_pton(AF_INET, ip, &in) != 1 || !connects(in, (uint16_t)number))
    err_set(&err, ERR_UNAVAILABLE, "%.60s is unreachable on port %ld from this machine, so the drill was not started", ip, number);
  else
    rc = snprintf(path, sizeof path, "/api/v1/cluster/addresses/%.60s/drill", ip) > 0 ? api_call(ctl, "POST", path, NULL, &reply, &err) : -1;
  if (rc == 0) {
    int64_t half = json_int(reply, "seconds") * 500, worst = watch(in, (uint16_t)number, half);
    const char *there = "";
    rc = api_call(ctl, "GET", "/api/v1/cluster/addresses", NULL, &after, &err);
    find_address(json_object_get(after, "addresses"), ip, &there);
    int64_t back = watch(in, (uint16_t)number, half + 3000);
    worst = back > worst ? back : worst;
    if (rc == 0 && ctl->output == CTL_JSON)
      ctl_print_done(ctl, "drill",
                     json_pack("{s:s, s:s, s:s, s:I}", "ip", ip, "from", json_text(reply, "node"), "to", there, "longest_ms", (json_int_t)worst));
    else if (rc == 0)
      view_say(stdout, "%s moved from %s to %s and back. The longest outage was %lld ms.", ip, json_text(reply, "node"), there, (long long)worst);
  }
  json_decref(before);
  json_decref(reply);
  json_decref(after);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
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
    else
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
  if (operation_wait(ctl, json_text(started, "id"), &(struct operation_watch){0}, &operation, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!has_node_result(operation))
    return operation_report_failure(ctl, operation);

  print_node_result(operation);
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
  if (operation_start(ctl, "/api/v1/backup-drill", NULL, &started, &err) < 0) {
    if (err.code != ERR_UNPROCESSABLE)
      return ctl_fail(ctl, &err);
    puts("There are no complete backups.");
    return CTL_OK;
  }
  if (ctl->output == CTL_JSON)
    return operation_follow(ctl, json_text(started, "id"));

  const struct operation_watch watch = {.step_ended = print_verification, .arg = ctl};
  AUTO_JSON json_t *operation = NULL;
  if (operation_wait(ctl, json_text(started, "id"), &watch, &operation, &err) < 0)
    return ctl_fail(ctl, &err);
  return operation_has_state(operation, "succeeded") ? CTL_OK : operation_report_failure(ctl, operation);
}
