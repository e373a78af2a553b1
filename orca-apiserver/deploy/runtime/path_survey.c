#include "orca-apiserver/deploy/runtime/path_survey.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/deploy/runtime/host_paths.h"
#include "orca-apiserver/state/feature_levels.h"

#define AGENT_TIMEOUT (10 * NS_PER_SEC)

struct survey {
  Model__HostPaths *result;
  size_t waiting;
  path_survey_fn *done;
  void *arg;
};

struct question {
  struct survey *survey;
  char node[64];
};

static void release(struct survey *survey) {
  if (--survey->waiting)
    return;

  survey->done(survey->arg, survey->result);
  free(survey);
}

static void on_reply(void *arg, const uint8_t *body, size_t len) {
  AUTO_FREE struct question *question = arg;
  AUTO_PB Node__Reply *reply = (void *)pb_unpack(&node__reply__descriptor, body, len, NULL);
  const Model__HostPaths *result = question->survey->result;

  if (reply && reply->body_case == NODE__REPLY__BODY_FOUND_PATHS && reply->found_paths->n_states == result->n_paths)
    for (size_t i = 0; i < result->n_paths; i++)
      host_path_add_node(result->paths[i], question->node, reply->found_paths->states[i]);
  release(question->survey);
}

static void on_failed(void *arg, const struct err *why) {
  AUTO_FREE struct question *question = arg;
  (void)why; /* host_paths_warn() reports the node */
  release(question->survey);
}

static void ask_nodes(const struct path_survey_nodes *cluster, struct survey *survey, Node__FindPaths *request) {
  static const struct bus_call_ops ops = {.done = on_reply, .failed = on_failed};
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_FIND_PATHS;
  call.find_paths = request;

  struct api_records nodes = api_records(cluster->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    struct bus_conn *agent = cluster->agent(cluster->host, node->name);
    if (!agent || !node_has_feature_level(cluster->cache, node->name, FEATURE_LEVEL_SAFE_DEPLOYS))
      continue;

    struct question *question = xmalloc(sizeof *question);
    question->survey = survey;
    api_text_copy(question->node, sizeof question->node, node->name);
    survey->waiting++;
    bus_call(agent, &call.base, AGENT_TIMEOUT, &ops, question);
  }
}

Model__HostPaths *path_survey_list(const struct spec_set *set) {
  struct api_smap paths = {0};
  const Model__Mount *mount;
  for (size_t i = 0; i < set->service_count; i++)
    for (size_t k = 0; (mount = spec_mount(set->services[i], k)); k++)
      if (spec_mounts_node_data(mount) && strcmp(mount->source, "/") != 0)
        api_smap_slot(&paths, mount->source);

  Model__HostPaths *list = NULL;
  for (size_t i = 0; i < paths.count; i++)
    host_paths_add(&list, paths.list[i].key);

  api_smap_clear(&paths, NULL);
  return list;
}

void path_survey_start(const struct path_survey_nodes *cluster, Model__HostPaths *list, const Model__Policy *policy, path_survey_fn *done,
                       void *arg) {
  AUTO_PB Model__HostPaths *result = list;
  if (!result || !policy || !policy->n_allow_host_paths) {
    done(arg, NULL);
    return;
  }

  AUTO_FREE char **paths = xcalloc(result->n_paths, sizeof *paths);
  for (size_t i = 0; i < result->n_paths; i++)
    paths[i] = result->paths[i]->path;

  Node__FindPaths request = NODE__FIND_PATHS__INIT;
  request.paths = paths;
  request.n_paths = result->n_paths;
  request.policy = PB_BORROW(policy);

  struct survey *survey = xmalloc(sizeof *survey);
  *survey = (struct survey){.result = TAKE(result), .waiting = 1, .done = done, .arg = arg};
  ask_nodes(cluster, survey, &request);
  release(survey);
}
