#include "orca-apiserver/views/role_view.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/role_holders.h"

void role_view_json(const struct api_cache *cache, const Model__Instance *instance, const Model__InstanceStatus *status, struct api_json *json) {
  api_json_array(json, "roles");
  for (size_t i = 0; status && i < status->n_roles; i++)
    if (instance_has_role(cache, instance, status->roles[i]))
      api_json_str(json, NULL, status->roles[i]);
  api_json_array_end(json);
  if (!status || !status->n_failed_checks)
    return;
  api_json_array(json, "failed_checks");
  for (size_t i = 0; i < status->n_failed_checks; i++) {
    api_json_object(json, NULL);
    api_json_str(json, "name", PB_STR(status->failed_checks[i]->name));
    api_json_str(json, "reason", PB_STR(status->failed_checks[i]->reason));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

static int64_t later(int64_t a, int64_t b) {
  return a > b ? a : b;
}

/* It is not stored: the last holder has lost it, or was away with its node, or has a successor. */
int64_t role_vacant_since(const struct api_cache *cache, const Model__Service *service) {
  if (service->stopped || !service->replicas || !service_follows_role(cache, service) ||
      role_holders_of(cache, service->project, service->name, service->name).best != ROLE_NONE)
    return 0;
  int64_t since = later(service->created_ms, 1);
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    const Model__NodeStatus *node = api_cache_node_status(cache, PB_STR(instance->node));
    since = later(since, later(instance->created_ms, status ? status->roles_since_ms : 0));
    if (node && status && status->n_roles)
      since = later(since, node->last_absence_ms);
  }
  return since;
}

static size_t count_failures(struct api_records instances, const struct api_cache *cache, const char *check) {
  size_t count = 0;
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    const Model__InstanceStatus *status = instance->desired == MODEL__DESIRED__DESIRED_RUN ? api_cache_instance_status(cache, instance) : NULL;
    for (size_t i = 0; status && i < status->n_failed_checks; i++)
      count += strcmp(PB_STR(status->failed_checks[i]->name), check) == 0;
  }
  return count;
}

static bool is_listed(const struct failed_check *list, size_t count, const char *name) {
  for (size_t i = 0; i < count; i++)
    if (strcmp(list[i].name, name) == 0)
      return true;
  return false;
}

size_t failed_checks_of(const struct api_cache *cache, const Model__Service *service, struct failed_check *list, size_t size) {
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  size_t count = 0;
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = instance->desired == MODEL__DESIRED__DESIRED_RUN ? api_cache_instance_status(cache, instance) : NULL;
    for (size_t i = 0; status && i < status->n_failed_checks && count < size; i++) {
      const Model__FailedCheck *check = status->failed_checks[i];
      char more[40] = "";
      if (is_listed(list, count, PB_STR(check->name)))
        continue;
      struct failed_check *one = &list[count++];
      one->name = PB_STR(check->name);
      one->instances = 1 + count_failures(all, cache, one->name);
      if (one->instances > 1)
        snprintf(more, sizeof more, " and %zu more", one->instances - 1);
      text_format_elided(one->text, sizeof one->text, "check %.63s is failing on %.63s/%.63s.%" PRIu64 "%s: %s", one->name, service->project,
                         service->name, instance->number, more, PB_STR(check->reason));
    }
  }
  return count;
}

void role_view_doctor(struct doctor_report *report, const struct api_cache *cache, int64_t now_ms) {
  struct api_records all = api_records(cache, API_SERVICES);
  struct failed_check failed[NAMED_PROBES_MAX];
  for (const Model__Service *service; (service = api_next(&all));) {
    char advice[200];
    int64_t since = role_vacant_since(cache, service);
    snprintf(advice, sizeof advice, "`orcactl logs %.63s/%.63s`", service->project, service->name);
    if (since && now_ms - since >= ROLE_VACANT_MS)
      doctor_add(report, DOCTOR_WRONG, "roles", advice, "no instance of %s/%s has the role %s", service->project, service->name, service->name);
    for (size_t i = 0, count = failed_checks_of(cache, service, failed, NAMED_PROBES_MAX); i < count; i++)
      doctor_add(report, DOCTOR_WRONG, "checks", advice, "%s", failed[i].text);
  }
}
