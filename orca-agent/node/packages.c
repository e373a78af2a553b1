#include "orca-agent/node/packages.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/packages/package_order.h"
#include "orca-agent/node/node_status.h"
#include "orca-agent/replies.h"

#define LOOK_EVERY (250 * NS_PER_MS)
#define FIND_TIMEOUT_MS (INT64_C(50) * 1000) /* less than clients of the API wait */

struct packages {
  struct agent_context *agent;
  struct loop_timer timer; /* set while orca-update works, or is about to */
  bool present;            /* this agent was installed as a package */
  uint64_t ordered;        /* not begun yet; 0: none */
  struct bus_call *search; /* NULL: none */
  uint64_t search_number;
  char version[PACKAGE_VERSION_MAX];
  char error[400];
  Model__PackageWork work; /* as it is reported; order 0: none */
};

static bool is_packaged(void) {
  char self[64];
  ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);
  self[len > 0 ? len : 0] = 0;
  return strncmp(self, "/usr/libexec/orca/", 18) == 0 && access(PACKAGE_RESULT_DIR, X_OK) == 0;
}

static bool is_working(const struct packages *p) {
  Model__PackageState state = PB_GET(&p->work, state, MODEL__PACKAGE_STATE__PACKAGES_DONE);
  return p->ordered || state == MODEL__PACKAGE_STATE__PACKAGES_INSTALLING || state == MODEL__PACKAGE_STATE__PACKAGES_CHECKING;
}

static void read_status(struct packages *p) {
  static const Model__PackageState states[] = {MODEL__PACKAGE_STATE__PACKAGES_INSTALLING, MODEL__PACKAGE_STATE__PACKAGES_CHECKING,
                                               MODEL__PACKAGE_STATE__PACKAGES_DONE, MODEL__PACKAGE_STATE__PACKAGES_FAILED};
  char text[PACKAGE_TEXT_MAX];
  struct package_status status;
  if (package_file_read(PACKAGE_STATUS_FILE, text, NULL) < 0 || package_status_parse(text, &status, NULL) < 0)
    return;
  if (status.number == p->ordered)
    p->ordered = 0;
  if (status.number == p->work.order && states[status.state] == PB_GET(&p->work, state, 0))
    return;
  snprintf(p->error, sizeof p->error, "%s", status.error);
  pb_make_utf8(p->error);
  PB_SET(&p->work, order, status.number);
  PB_SET(&p->work, state, states[status.state]);
  p->work.error = p->error;
  p->agent->node.package_work = &p->work;
  agent_node_status_check_reboot(p->agent); /* whether a reboot is due: masters decide by both */
  p->agent->report.node_dirty = true;
}

static void read_found(struct packages *p) {
  char text[PACKAGE_TEXT_MAX];
  struct package_found found;
  if (package_file_read(PACKAGE_FOUND_FILE, text, NULL) < 0 || package_found_parse(text, &found, NULL) < 0 || found.number != p->search_number) {
    if (loop_wall(p->agent->loop) / NS_PER_MS - (int64_t)p->search_number < FIND_TIMEOUT_MS)
      return;
    reply_error(&p->search, ERR_TIMEOUT, "orca-update did not respond: see `journalctl -u orca-update` on %s", p->agent->core->node);
  } else if (!*found.newest) {
    reply_error(&p->search, ERR_UNPROCESSABLE, "%s: %s", p->agent->core->node, found.remark);
  } else {
    Node__Version version = NODE__VERSION__INIT;
    version.newest = found.newest;
    version.installed = found.installed;
    version.remark = found.remark;
    PB_SET(&version, newer, found.newer);
    bus_reply(p->search, NODE_REPLY(VERSION, .version = &version));
  }
  p->search = NULL;
}

static bool has_order(void) {
  return access(PACKAGE_ORDER_FILE, F_OK) == 0;
}

static void look_again(struct packages *p) {
  if (p->search || is_working(p) || has_order())
    loop_timer_in(p->agent->loop, &p->timer, LOOK_EVERY);
}

static void on_timer(void *arg) {
  struct packages *p = arg;
  read_status(p);
  if (p->search)
    read_found(p);
  look_again(p);
}

struct packages *packages_open(struct agent_context *agent) {
  struct packages *p = xcalloc(1, sizeof *p);
  char text[PACKAGE_TEXT_MAX];
  p->agent = agent;
  p->timer = (struct loop_timer){.cb = on_timer, .arg = p};
  model__package_work__init(&p->work);
  p->present = is_packaged();
  if (!p->present)
    return p;
  if (package_file_read(PACKAGE_VERSION_FILE, text, NULL) == 0) {
    text[strcspn(text, "\n")] = 0;
    snprintf(p->version, sizeof p->version, "%.*s", (int)sizeof p->version - 1, text);
    if (package_version_valid(text))
      agent->node.packages = p->version;
  }
  read_status(p);
  look_again(p);
  return p;
}

void packages_close(struct packages *p) {
  if (!p)
    return;
  loop_timer_cancel(p->agent->loop, &p->timer);
  p->agent->node.packages = NULL;
  p->agent->node.package_work = NULL;
  free(p);
}

/* ---- orders ---- */

static int write_order(struct packages *p, const struct package_order *order, struct err *err) {
  char text[PACKAGE_TEXT_MAX];
  if (mkdir(PACKAGE_ORDER_DIR, 0755) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", PACKAGE_ORDER_DIR);
  package_order_print(order, text);
  if (package_order_parse(text, &(struct package_order){0}, err) < 0 || package_file_write(PACKAGE_ORDER_FILE, text, err) < 0)
    return -1;
  look_again(p);
  return 0;
}

static int confirm(uint64_t number, struct err *err) {
  char text[32];
  snprintf(text, sizeof text, "%" PRIu64 "\n", number);
  return package_file_write(PACKAGE_CONFIRMED_FILE, text, err);
}

static int check(const struct packages *p, struct err *err) {
  if (!p->present)
    return err_set(err, ERR_UNSUPPORTED, "orca was not installed from packages on %s: update it manually", p->agent->core->node);
  return is_working(p) || p->search || has_order() ? err_set(err, ERR_BUSY, "a package operation is in progress on %s", p->agent->core->node) : 0;
}

void packages_change(struct packages *p, const Node__ChangePackages *what, struct bus_call *call) {
  struct package_order order = {.number = PB_GET(what, order, 0), .task = what->version ? PACKAGE_ORCA : PACKAGE_SYSTEM};
  struct err err;
  int rc = 0;
  snprintf(order.version, sizeof order.version, "%s", PB_STR(what->version));
  snprintf(order.channel, sizeof order.channel, "%s", PB_STR(what->channel));
  if (PB_GET(what, confirm, false)) {
    rc = p->work.order == order.number ? confirm(order.number, &err) : err_set(&err, ERR_NOT_FOUND, "invalid package request for this node");
  } else if (order.number != p->ordered && order.number != p->work.order) {
    uint64_t before = p->ordered;
    rc = check(p, &err);
    if (rc == 0) {
      p->ordered = order.number;
      rc = write_order(p, &order, &err);
    }
    if (rc < 0)
      p->ordered = before;
  }
  if (rc < 0)
    bus_fail(call, &err);
  else
    reply_done(&call);
}

void packages_find(struct packages *p, const Node__FindVersion *what, struct bus_call *call) {
  struct package_order order = {.number = (uint64_t)(loop_wall(p->agent->loop) / NS_PER_MS), .task = PACKAGE_FIND};
  struct err err;
  snprintf(order.channel, sizeof order.channel, "%s", PB_STR(what->channel));
  if (check(p, &err) < 0 || write_order(p, &order, &err) < 0) {
    bus_fail(call, &err);
    return;
  }
  p->search_number = order.number;
  reply_later(&p->search, call);
  look_again(p);
}
