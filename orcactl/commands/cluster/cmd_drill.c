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
#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define CONNECT_MS 250
#define EVERY_MS 20
#define DRAIN_SECONDS 300
#define PROOF_SECONDS 3600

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

static long long instances_on(struct ctl *ctl, const char *node, struct err *err) {
  json_t *reply;
  long long count = -1;
  if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, err) < 0)
    return -1;
  json_each(one, json_object_get(reply, "nodes")) if (strcmp(json_text(one, "name"), node) == 0) count = json_int(one, "instances");
  json_decref(reply);
  return count < 0 ? err_set(err, ERR_NOT_FOUND, "node not found: %.64s", node) : count;
}

/* Adds to `down` the services that want instances and have none that is ready. */
static int find_down(struct ctl *ctl, json_t *down, struct err *err) {
  json_t *reply;
  if (api_call(ctl, "GET", "/api/v1/status", NULL, &reply, err) < 0)
    return -1;
  json_each(one, json_object_get(reply, "services")) {
    char name[160];
    snprintf(name, sizeof name, "%s/%s", json_text(one, "project"), json_text(one, "name"));
    if (json_int(one, "replicas") > json_int(one, "completed_replicas") && !json_int(one, "ready_replicas"))
      json_object_set_new(down, name, json_true());
  }
  json_decref(reply);
  return 0;
}

static int drain(struct ctl *ctl, const char *node, bool on, struct err *err) {
  char escaped[200], path[300];
  if (http_escape(node, escaped, sizeof escaped) < 0)
    return err_set(err, ERR_INVALID, "invalid node name");
  snprintf(path, sizeof path, "/api/v1/cluster/nodes/%s/%s", escaped, on ? "drain" : "undrain");
  return api_call(ctl, "POST", path, NULL, NULL, err);
}

int cmd_drill_node(struct ctl *ctl) {
  const char *node = ctl->argv[0], *name;
  json_t *before = json_object(), *down = json_object(), *value;
  struct err err, undrained;
  int64_t began = monotonic_ms();
  long long left = instances_on(ctl, node, &err), had = left;
  int rc = left < 0 || find_down(ctl, before, &err) < 0 ? -1 : drain(ctl, node, true, &err);
  bool drained = rc == 0;
  while (rc == 0 && left && monotonic_ms() - began < DRAIN_SECONDS * 1000) {
    pause_ms(500);
    left = instances_on(ctl, node, &err);
    rc = left < 0 || find_down(ctl, down, &err) < 0 ? -1 : 0;
  }
  double seconds = (double)(monotonic_ms() - began) / 1000;
  if (drained && drain(ctl, node, false, &undrained) < 0)
    view_say(stderr, "%s is still drained: run `orcactl node undrain %s` (%s)", node, node, undrained.msg);
  if (rc == 0) {
    unsigned hurt = 0;
    view_say(stdout, "%lld of %lld instances left %s in %.0f s. The node is schedulable again.", had - left, had, node, seconds);
    if (left)
      view_say(stdout, "%lld could not move because they use a local volume or fit on no other node. Run `orcactl whatif node-down %s` for details.",
               left, node);
    json_object_foreach(down, name, value) if (!json_object_get(before, name)) {
      view_say(stdout, "%s was unavailable during the drill", name);
      hurt++;
    }
    rc = left || hurt ? 1 : 0;
  }
  json_decref(before);
  json_decref(down);
  return rc < 0 ? ctl_fail(ctl, &err) : rc ? CTL_FAILED : CTL_OK;
}

/* ---- backup ---- */

/* The newest complete backup of each service, as {PROJECT/NAME: backup}; lists come newest first. */
static json_t *newest_backups(struct ctl *ctl, struct err *err) {
  json_t *reply, *newest = json_object();
  if (api_call(ctl, "GET", "/api/v1/backups", NULL, &reply, err) < 0) {
    json_decref(newest);
    return NULL;
  }
  json_each(one, json_object_get(reply, "backups")) {
    char name[160];
    const char *slot = json_int(one, "member") ? json_text(one, "slot") : "";
    snprintf(name, sizeof name, "%s/%s%s%s", json_text(one, "project"), json_text(one, "service"), *slot ? "@" : "", slot);
    const json_t *known = json_object_get(newest, name);
    if (strcmp(json_text(one, "state"), "complete") == 0 && *json_text(one, "project") &&
        (!known || strcmp(json_text(one, "requested"), json_text(known, "requested")) > 0))
      json_object_set(newest, name, one);
  }
  json_decref(reply);
  return newest;
}

/* Waits for a verification, and returns its JSON. */
static int prove(struct ctl *ctl, const char *id, json_t **ret, struct err *err) {
  char path[300], asked[40];
  json_t *reply;
  snprintf(path, sizeof path, "/api/v1/backups/%.100s/verify", id);
  if (api_call(ctl, "POST", path, NULL, &reply, err) < 0)
    return -1;
  snprintf(asked, sizeof asked, "%s", json_text(json_object_get(reply, "verify"), "requested"));
  json_decref(reply);
  snprintf(path, sizeof path, "/api/v1/backups/%.100s", id);
  for (int64_t began = monotonic_ms(); monotonic_ms() - began < PROOF_SECONDS * 1000; pause_ms(500)) {
    if (api_call(ctl, "GET", path, NULL, &reply, err) < 0)
      return -1;
    json_t *proof = json_object_get(reply, "verify");
    bool over = *json_text(proof, "ended") && strcmp(json_text(proof, "requested"), asked) >= 0;
    if (over)
      *ret = json_incref(proof);
    json_decref(reply);
    if (over)
      return 0;
  }
  return err_set(err, ERR_TIMEOUT, "verification of backup %.100s timed out after one hour", id);
}

int cmd_drill_backup(struct ctl *ctl) {
  struct err err;
  const char *name;
  json_t *backup, *newest = newest_backups(ctl, &err);
  unsigned failed = 0;
  if (!newest)
    return ctl_fail(ctl, &err);
  if (!json_object_size(newest))
    printf("There are no complete backups.\n");
  json_object_foreach(newest, name, backup) {
    AUTO_JSON json_t *result = NULL;
    const char *why = prove(ctl, json_text(backup, "id"), &result, &err) < 0 ? err.msg : json_text(result, "error");
    const char *summary = json_text(result, "summary");

    if (*why)
      view_say(stdout, "%s: the backup from %s cannot be restored: %s", name, WHEN(json_text(backup, "ended")), why);
    else
      view_say(stdout, "%s: the backup from %s can be restored%s%s", name, WHEN(json_text(backup, "ended")), *summary ? ": " : "", summary);
    fflush(stdout);
    failed += *why != 0;
  }
  json_decref(newest);
  return failed ? CTL_FAILED : CTL_OK;
}
