#include "orca-apiserver/controllers/replication/image_survey.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/replication/copy_plan.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define QUERY_IMAGES_MAX 256u /* the limit of LookAtImages */
#define QUERY_TIMEOUT (20 * NS_PER_SEC)

struct survey_query {
  struct survey_query *next;
  struct image_survey *survey;
  char *node;
  struct api_smap found; /* ID → Node__ImageFound of `reply`, or NULL */
  struct bus_call *call;
  Node__Reply *reply;
};

static void end_query(struct survey_query *query) {
  query->call = NULL;
  if (!--query->survey->pending)
    controller_run_within(query->survey->controller, 0);
}

static void on_reply(void *arg, const uint8_t *body, size_t len) {
  struct survey_query *query = arg;
  struct err err;
  Node__Reply *reply = query->reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, &err);

  bool valid = reply && reply->body_case == NODE__REPLY__BODY_IMAGES && reply->images->n_images == query->found.count;
  for (size_t i = 0; valid && i < query->found.count; i++)
    query->found.list[i].value = reply->images->images[i];
  end_query(query);
}

static void on_failed(void *arg, const struct err *why) {
  (void)why; /* the node's state reports the cause */
  end_query(arg);
}

static void query_node(struct image_survey *survey, const char *node, const struct api_smap_entry *ids, size_t count,
                       Node__BackupImages *keep_cached) {
  static const struct bus_call_ops ops = {.done = on_reply, .failed = on_failed};
  const struct controller_context *ctx = survey->controller->ctx;
  struct survey_query *query = xmalloc(sizeof *query);
  *query = (struct survey_query){.next = survey->queries, .survey = survey, .node = xstrdup(node)};
  survey->queries = query;

  char *names[QUERY_IMAGES_MAX];
  Node__LookAtImages request = NODE__LOOK_AT_IMAGES__INIT;
  request.images = names;
  request.keep_cached = keep_cached;
  for (size_t i = 0; i < count && i < QUERY_IMAGES_MAX; i++) {
    names[request.n_images++] = ids[i].key;
    api_smap_slot(&query->found, ids[i].key);
  }

  struct bus_conn *agent = ctx->nodes->agent(ctx->host, node);
  if (!agent)
    return;
  query->call = bus_call(agent, NODE_CALL(LOOK_AT_IMAGES, look_at_images, &request), QUERY_TIMEOUT, &ops, query);
  survey->pending++;
}

/* Each backup of the cluster cleans the leader's image cache, but not that of a former leader. */
static void trim_other_caches(struct image_survey *survey, const struct kept_images *kept) {
  const struct controller_context *ctx = survey->controller->ctx;
  if (cluster_is_held(ctx->cache))
    return;

  AUTO_FREE char **ids = xcalloc(kept->count + 1, sizeof *ids);
  Node__BackupImages keep = NODE__BACKUP_IMAGES__INIT;
  keep.ids = ids;
  for (size_t i = 0; i < kept->count; i++)
    ids[keep.n_ids++] = PB_BORROW(kept->list[i].id);

  struct api_records masters = api_records(ctx->cache, API_MASTERS);
  for (const Model__Master *master; (master = api_next(&masters));)
    if (strcmp(master->name, ctx->config->name) != 0 && node_can_work(ctx->cache, master->name) &&
        node_has_feature_level(ctx->cache, master->name, FEATURE_LEVEL_RECOVERY))
      query_node(survey, master->name, NULL, 0, &keep);
}

void image_survey_start(struct image_survey *survey, struct controller *controller) {
  assert(!survey->controller);
  const struct api_cache *cache = controller->ctx->cache;
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(cache);
  survey->controller = controller;
  copy_plan_observed(cache, &kept, NULL, &survey->images);
  trim_other_caches(survey, &kept);

  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    if (!node_can_work(cache, node->name))
      continue;

    struct api_smap ids = {0};
    copy_plan_observed(cache, &kept, node, &ids);
    for (size_t at = 0; at < ids.count; at += QUERY_IMAGES_MAX)
      query_node(survey, node->name, ids.list + at, ids.count - at, NULL);
    api_smap_clear(&ids, NULL);
  }
}

static void set_member(char ***names, size_t *count, const char *name, bool present) {
  size_t at = 0, capacity = *count;
  while (at < *count && strcmp((*names)[at], name) != 0)
    at++;

  if (present && at == *count) {
    ARRAY_PUSH(*names, *count, capacity) = xstrdup(name);
  } else if (!present && at < *count) {
    free((*names)[at]);
    (*names)[at] = (*names)[--*count];
  }
}

static void drop_removed_nodes(const struct api_cache *cache, char ***names, size_t *count) {
  for (size_t i = *count; i-- > 0;)
    if (!api_cache_node(cache, (*names)[i], NULL))
      set_member(names, count, (*names)[i], false);
}

bool image_survey_apply(const struct image_survey *survey, Model__ImageCopies *copies) {
  assert(!survey->pending);
  const struct api_cache *cache = survey->controller->ctx->cache;
  bool complete = true;

  for (const struct survey_query *query = survey->queries; query; query = query->next) {
    if (!api_smap_has(&query->found, copies->id))
      continue;
    const Node__ImageFound *found = api_smap_get(&query->found, copies->id);
    if (!found || found->unknown) {
      complete = false;
      continue;
    }

    set_member(&copies->nodes, &copies->n_nodes, query->node, *PB_STR(found->image) && !found->converted);
    set_member(&copies->converted_on, &copies->n_converted_on, query->node, found->converted);
    set_member(&copies->cached_on, &copies->n_cached_on, query->node, found->cached && api_record(cache, API_MASTERS, query->node, NULL));
    if (!copies->architecture && found->n_architectures) {
      copies->architecture = xstrndup(found->architectures[0], 32);
      pb_make_utf8(copies->architecture);
    }
  }

  drop_removed_nodes(cache, &copies->nodes, &copies->n_nodes);
  drop_removed_nodes(cache, &copies->cached_on, &copies->n_cached_on);
  drop_removed_nodes(cache, &copies->converted_on, &copies->n_converted_on);
  return complete;
}

void image_survey_fini(struct image_survey *survey) {
  while (survey->queries) {
    struct survey_query *query = survey->queries;
    survey->queries = query->next;

    if (query->call)
      bus_call_cancel(query->call);
    api_smap_clear(&query->found, NULL);
    pb_free(query->reply);
    free(query->node);
    free(query);
  }

  api_smap_clear(&survey->images, NULL);
  *survey = (struct image_survey){0};
}
