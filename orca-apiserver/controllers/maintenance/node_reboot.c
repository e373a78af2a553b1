#include "orca-apiserver/controllers/maintenance/node_reboot.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/cron/cron.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/node_maintenance.h"

#define DRAIN_MS (INT64_C(600) * 1000)
#define MEMBERS_MS (INT64_C(3600) * 1000)
#define REBOOT_MS (INT64_C(900) * 1000)
#define INSTALL_MS (INT64_C(3600) * 1000)

static Model__RebootState after_drain(const struct reboot_facts *f, int64_t now_ms, char why[400]) {
  bool is_blocked = f->members || f->holds_quorum || (f->is_master && !f->others);
  bool cancelled = f->undrained && is_blocked;
  if (cancelled || (f->members && now_ms - f->since_ms >= MEMBERS_MS)) {
    snprintf(why, 400, "not begun because %s",
             f->undrained ? "the node was undrained" : "a member on the node waited an hour for the other members: see `orcactl status`");
    return MODEL__REBOOT_STATE__REBOOT_FAILED;
  }
  if (is_blocked || (f->movable && now_ms - f->since_ms < DRAIN_MS))
    return f->state;
  return f->work == MODEL__NODE_WORK__WORK_PACKAGES ? MODEL__REBOOT_STATE__REBOOT_INSTALLING : MODEL__REBOOT_STATE__REBOOT_REBOOTING;
}

/* A voter can disconnect during the installation. */
static Model__RebootState before_reboot(const struct reboot_facts *f, int64_t now_ms, char why[400]) {
  if (!f->holds_quorum)
    return MODEL__REBOOT_STATE__REBOOT_REBOOTING;
  if (now_ms - f->since_ms < INSTALL_MS)
    return f->state;

  snprintf(why, 400, "the packages were installed, but a reboot would lose quorum: see `orcactl status`");
  return MODEL__REBOOT_STATE__REBOOT_FAILED;
}

static Model__RebootState after_packages(const struct reboot_facts *f, int64_t now_ms, char why[400]) {
  Model__PackageState state = f->packages ? f->packages->state : MODEL__PACKAGE_STATE__PACKAGES_INSTALLING;
  if (state == MODEL__PACKAGE_STATE__PACKAGES_FAILED) {
    text_format_elided(why, 400, "%s", PB_STR(f->packages->error));
    return MODEL__REBOOT_STATE__REBOOT_FAILED;
  }
  if (state == MODEL__PACKAGE_STATE__PACKAGES_DONE && f->must_reboot)
    return before_reboot(f, now_ms, why);
  if (state == MODEL__PACKAGE_STATE__PACKAGES_DONE && f->ready)
    return MODEL__REBOOT_STATE__REBOOT_DONE;
  if (now_ms - f->since_ms < INSTALL_MS)
    return f->state;
  snprintf(why, 400, "package installation timed out after an hour");
  return MODEL__REBOOT_STATE__REBOOT_FAILED;
}

static Model__RebootState after_boot(const struct reboot_facts *f, int64_t now_ms, char why[400]) {
  if (f->ready && f->booted)
    return MODEL__REBOOT_STATE__REBOOT_DONE;
  if (now_ms - f->since_ms < REBOOT_MS)
    return f->state;
  snprintf(why, 400, f->ready ? "the node did not reboot within 15 minutes" : "the node did not come back online within 15 minutes");
  return MODEL__REBOOT_STATE__REBOOT_FAILED;
}

Model__RebootState reboot_next(const struct reboot_facts *f, int64_t now_ms, char why[400]) {
  why[0] = 0;
  switch (f->state) {
  case MODEL__REBOOT_STATE__REBOOT_WAITING:
    if (*PB_STR(f->stopped_by)) {
      snprintf(why, 400, "not begun because the update of %s failed", f->stopped_by);
      return MODEL__REBOOT_STATE__REBOOT_FAILED;
    }
    return f->turn && !f->holds_quorum ? MODEL__REBOOT_STATE__REBOOT_INSTALLING : f->state;
  case MODEL__REBOOT_STATE__REBOOT_DRAINING:
    return after_drain(f, now_ms, why);
  case MODEL__REBOOT_STATE__REBOOT_INSTALLING:
    return after_packages(f, now_ms, why);
  case MODEL__REBOOT_STATE__REBOOT_REBOOTING:
    return after_boot(f, now_ms, why);
  case MODEL__REBOOT_STATE__REBOOT_DONE:
  case MODEL__REBOOT_STATE__REBOOT_FAILED:
  case _MODEL__REBOOT_STATE_IS_INT_SIZE:
    break;
  }
  return f->state;
}

const char *reboot_choose(const struct reboot_candidate *nodes, size_t count, int64_t window_ms) {
  const struct reboot_candidate *found = NULL;
  for (size_t i = 0; i < count; i++) {
    const struct reboot_candidate *n = &nodes[i];
    if ((n->requested_ms && reboot_under_way(n->state)) || !n->ready ||
        (n->requested_ms >= window_ms && n->state == MODEL__REBOOT_STATE__REBOOT_FAILED))
      return NULL;
    if (n->wanted && n->requested_ms < window_ms && (!found || (found->is_master && !n->is_master)))
      found = n;
  }
  return found ? found->name : NULL;
}

static unsigned rank(const struct reboot_candidate *n) {
  return n->leads ? 2 : n->is_master;
}

const char *reboot_turn(const struct reboot_candidate *nodes, size_t count) {
  const struct reboot_candidate *found = NULL;
  for (size_t i = 0; i < count; i++) {
    const struct reboot_candidate *n = &nodes[i];
    bool waits = n->requested_ms && n->state == MODEL__REBOOT_STATE__REBOOT_WAITING;
    if (!n->ready || (n->requested_ms && !waits && reboot_under_way(n->state)))
      return NULL;
    if (waits && (!found || rank(n) < rank(found)))
      found = n;
  }
  return found ? found->name : NULL;
}

int64_t reboot_window(const char *window, uint64_t length_ms, int64_t now_ms) {
  struct cron cron;
  struct err err;
  int64_t at, began = 0, from = (now_ms - (int64_t)length_ms) / 1000;
  if (!*window || cron_parse(window, &cron, &err) < 0)
    return 0;
  while (cron_next(&cron, from, NULL, NULL, &at) && at * 1000 <= now_ms)
    began = from = at;
  return began * 1000;
}
