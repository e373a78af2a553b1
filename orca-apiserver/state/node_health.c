#include "orca-apiserver/state/node_health.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/node_faults.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/records.h"

static const Model__NodeStatus *status_of(const void *cache, const char *name) {
  return api_cache_node(cache, name, NULL) ? api_cache_node_status(cache, name) : NULL;
}

static const struct {
  Model__NodeFaultKind kind;
  const char *check;
} checks[] = {{MODEL__NODE_FAULT_KIND__FAULT_ADDRESS, "address"},     {MODEL__NODE_FAULT_KIND__FAULT_OVERLAY, "overlay"},
              {MODEL__NODE_FAULT_KIND__FAULT_DISK, "disk"},           {MODEL__NODE_FAULT_KIND__FAULT_NAMES, "names"},
              {MODEL__NODE_FAULT_KIND__FAULT_PATH, "path"},           {MODEL__NODE_FAULT_KIND__FAULT_PROBES, "probes"},
              {MODEL__NODE_FAULT_KIND__FAULT_BALANCING, "balancing"}, {MODEL__NODE_FAULT_KIND__FAULT_DOCKER_FIREWALL, "firewall"},
              {MODEL__NODE_FAULT_KIND__FAULT_UNKNOWN, "other"}};
#define CHECKS (sizeof checks / sizeof *checks)
static_assert(CHECKS + 1 <= NODE_PROBLEMS_MAX, "one problem for each check, and Docker");

static size_t check_of(const Model__NodeFault *fault) {
  size_t i = 0;
  while (i + 1 < CHECKS && checks[i].kind != fault->kind)
    i++;
  return i;
}

/* Returns false if the check has found nothing. */
static bool problem_of_check(const Model__NodeStatus *status, const struct node_statuses *all, size_t check, struct node_problem *ret) {
  const Model__NodeFault *first = NULL;
  size_t more = 0;
  for (size_t i = 0; i < status->n_faults; i++) {
    if (check_of(status->faults[i]) != check || !node_fault_is_shown(status, status->faults[i], all))
      continue;
    more += first && first->kind == MODEL__NODE_FAULT_KIND__FAULT_PATH;
    first = first ? first : status->faults[i];
  }
  if (!first)
    return false;
  *ret = (struct node_problem){.check = checks[check].check, .remedy = PB_STR(first->remedy)};
  if (more)
    text_format_elided(ret->text, sizeof ret->text, "%s (and %zu more node%s)", PB_STR(first->text), more, more == 1 ? "" : "s");
  else
    text_format_elided(ret->text, sizeof ret->text, "%s", PB_STR(first->text));
  return true;
}

size_t node_problems(const struct api_cache *cache, const Model__NodeStatus *status, struct node_problem ret[NODE_PROBLEMS_MAX]) {
  const struct node_statuses all = {status_of, cache};
  size_t count = 0;
  if (!status || status->state != MODEL__NODE_STATE__NODE_READY)
    return 0;
  if (!status->docker_ok) {
    ret[count] =
        (struct node_problem){.check = "docker", .remedy = "run `systemctl restart docker` on that node; see `journalctl -u docker` for the cause"};
    text_format_elided(ret[count].text, sizeof ret->text, "Docker is not responding%s%s", *PB_STR(status->docker_error) ? ": " : "",
                       PB_STR(status->docker_error));
    pb_make_utf8(ret[count++].text);
  }
  for (size_t check = 0; status->n_faults && check < CHECKS; check++)
    count += problem_of_check(status, &all, check, &ret[count]);
  return count;
}

bool node_is_degraded(const struct api_cache *cache, const Model__NodeStatus *status) {
  return !status->docker_ok || node_fault_to_avoid(status, &(struct node_statuses){status_of, cache});
}

bool instance_is_lost(const struct api_cache *cache, const Model__Instance *instance) {
  return *PB_STR(instance->node) && node_machine_is_lost(api_cache_node_status(cache, instance->node));
}

void instance_lost_reason(const struct api_cache *cache, const Model__Instance *instance, char *out, size_t size) {
  const Model__ServiceSpec *spec = api_spec(cache, PB_STR(instance->project), PB_STR(instance->service), instance->revision);
  const char *bound = !spec                                               ? ""
                      : spec_volumes_bind(spec)                           ? ": cannot be rescheduled because its volume is on that node"
                      : spec->placement && *PB_STR(spec->placement->node) ? ": cannot be rescheduled because of `placement.node`"
                      : instance->member                                  ? ": cannot be rescheduled because it may still be running"
                                                                          : "";
  if (instance->member)
    text_format_elided(out, size, "member %u: its node %.63s is unreachable%s", instance->member, PB_STR(instance->node), bound);
  else
    text_format_elided(out, size, "its node %.63s is unreachable%s", PB_STR(instance->node), bound);
}
