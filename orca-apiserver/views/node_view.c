#include "orca-apiserver/views/node_view.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/node_health.h"

static const char *node_state_text(const struct api_cache *cache, const Model__Node *node, const Model__NodeStatus *status) {
  if (!status || status->state != MODEL__NODE_STATE__NODE_READY)
    return "unreachable";
  if (node->drain)
    return "draining";
  return node_is_degraded(cache, status) ? "degraded" : "ready";
}

/* problem: the node's first; NULL: it has none. */
static void node_reason(const Model__NodeStatus *status, const struct node_problem *problem, char out[256]) {
  if (!status)
    snprintf(out, 256, "it has not reported yet");
  else if (status->state == MODEL__NODE_STATE__NODE_READY && status->suspected)
    snprintf(out, 256, "suspected: not responding to other nodes or masters");
  else if (problem)
    api_message_copy(out, 256, problem->text);
  else if (status->state == MODEL__NODE_STATE__NODE_READY && (status->offered_cpu_milli || status->offered_memory))
    snprintf(out, 256, "it reports more CPUs or memory than when it joined: to use them, run `orcactl node accept %.63s`", PB_STR(status->name));
  else
    text_format_elided(out, 256, "%s", PB_STR(status->reason));
}

size_t api_instances_on(const struct api_request *r, const char *node) {
  const struct api_smap *found = api_cache_with(&r->api->cache, API_INSTANCES, node);
  size_t on = 0;
  bool limited = api_auth_is_limited(&r->api->cache, &r->who);
  for (size_t i = 0; i < found->count; i++)
    on += !limited || api_auth_sees(&r->api->cache, &r->who, PB_STR(API_MSG(&found->list[i], Model__Instance)->project));
  return on;
}

void api_node_json(const struct api_request *r, const Model__Node *node, const char *key, struct api_json *json) {
  const struct api *api = r->api;
  const Model__NodeStatus *status = api_cache_node_status(&api->cache, PB_STR(node->name));
  const struct api_node_use *use = api_stats_node(&api->stats, PB_STR(node->name));
  api_json_object(json, key);
  api_json_str(json, "name", PB_STR(node->name));
  api_json_str(json, "address", PB_STR(node->address));
  api_json_str(json, "role", PB_STR(node->role));
  api_json_str(json, "state", node_state_text(&api->cache, node, status));
  char reason[256];
  struct node_problem problems[NODE_PROBLEMS_MAX];
  size_t count = node_problems(&api->cache, status, problems);
  node_reason(status, count ? problems : NULL, reason);
  api_json_str(json, "reason", reason);
  api_json_array(json, "problems");
  for (size_t i = 0; i < count; i++) {
    api_json_object(json, NULL);
    api_json_str(json, "check", problems[i].check);
    api_json_str(json, "text", problems[i].text);
    api_json_str(json, "remedy", problems[i].remedy);
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_bool(json, "suspected", status && status->suspected);
  api_json_time(json, "since", status ? status->since_ms : 0);
  api_json_object(json, "labels");
  for (size_t i = 0; i < node->n_labels; i++)
    api_json_str(json, PB_STR(node->labels[i]->key), PB_STR(node->labels[i]->value));
  api_json_object_end(json);
  api_json_object(json, "capacity");
  api_json_milli(json, "cpu", status ? status->cpu_milli : 0);
  api_json_u64(json, "memory", status ? status->memory : 0);
  api_json_u64(json, "pids", status ? status->pids : 0);
  api_json_object_end(json);
  api_json_object(json, "used");
  api_json_milli(json, "cpu", use ? use->cpu_milli : 0);
  api_json_u64(json, "memory", use ? use->memory : 0);
  api_json_object_end(json);
  if (node->reboot) {
    static const char *const states[] = {"draining", "rebooting", "done", "failed", "waiting", "installing"}, *const works[] = {"reboot", "packages",
                                                                                                                                "orca"};
    api_json_object(json, "reboot");
    api_json_str(json, "state", (unsigned)node->reboot->state < 6 ? states[node->reboot->state] : "");
    api_json_str(json, "work", (unsigned)node->reboot->work < 3 ? works[node->reboot->work] : "");
    api_json_str(json, "version", PB_STR(node->reboot->version));
    api_json_time(json, "requested", node->reboot->requested_ms);
    api_json_str(json, "by", PB_STR(node->reboot->by));
    bool sees_all = !api_auth_is_limited(&api->cache, &r->who); /* members are named with their projects */
    api_json_str(json, "waits_for", sees_all ? PB_STR(node->reboot->waits_for) : "");
    api_json_str(json, "error", PB_STR(node->reboot->error));
    api_json_object_end(json);
  }
  api_json_bool(json, "needs_reboot", status && PB_GET(status, needs_reboot, false));
  api_json_u64(json, "instances", api_instances_on(r, PB_STR(node->name)));
  api_json_str(json, "version", status ? PB_STR(status->version) : "");
  api_json_str(json, "packages", status ? PB_STR(status->packages) : "");
  api_json_str(json, "docker_version", status ? PB_STR(status->docker_version) : "");
  api_json_str(json, "kernel", status ? PB_STR(status->kernel) : "");
  api_json_str(json, "arch", status ? PB_STR(status->arch) : "");
  api_json_object_end(json);
}
