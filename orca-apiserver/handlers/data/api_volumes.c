/* GET /volumes and GET /volumes/{name}, with sizes from the nodes. */
#include "orca-apiserver/handlers/data/api_volumes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/feature_level.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/views/volume_view.h"

#define MEASURE_TIMEOUT (3 * NS_PER_SEC) /* a node that needs longer goes on, and has the sizes for the next request */

bool api_volume_name(struct api_request *r, struct volume_name *ret) {
  char id[VOLUME_ID_MAX];
  const char *project = api_request_query(r, "project");
  snprintf(id, sizeof id, "%.63s/%s", project ? project : "", r->param);
  if (!project || !spec_name_valid(project))
    api_fail_with(r, ERR_INVALID, "project: is required");
  else if (!api_request_sees(r, project) || !volume_id_parse(id, ret->project, ret->name, ret->slot))
    api_fail_with(r, ERR_NOT_FOUND, "volume not found: %s", id);
  else
    return true;
  return false;
}

int api_volume_missing(const struct api_cache *cache, const struct volume_name *of, struct err *err) {
  char id[VOLUME_ID_MAX];
  volume_id(id, of->project, of->name, of->slot);
  err_set(err, ERR_NOT_FOUND, "volume not found: %s", id);

  struct api_records slots = volume_slots(cache, of->project, of->name);
  for (const Model__VolumeRecord *record; !*of->slot && (record = api_next(&slots));)
    if (volume_exists(record))
      err_set(err, ERR_UNPROCESSABLE, "%s: each %s has its own volume with this name%s: specify one, such as %s@%s", id,
              record->member ? "member" : "node", record->member ? "" : " (replicas = \"per-node\")", id, record->slot);
  return -1;
}

const Model__VolumeRecord *api_find_volume(const struct api_cache *cache, const struct volume_name *of, struct err *err) {
  const Model__VolumeRecord *record = volume_get(cache, of->project, of->name, of->slot, NULL);
  if (volume_exists(record))
    return record;

  api_volume_missing(cache, of, err);
  return NULL;
}

/* ---- sizes ---- */

struct measured_node {
  struct measuring *all;
  char name[64];
};

struct measuring {
  struct api_request *request; /* counted */
  void (*answer)(struct api_request *request, const struct api_smap *sizes);
  struct api_smap sizes;
  size_t waiting;
  struct measured_node nodes[];
};

static void finish_one(struct measuring *m) {
  if (--m->waiting)
    return;
  m->answer(m->request, &m->sizes);
  api_smap_clear(&m->sizes, free);
  api_request_unref(m->request);
  free(m);
}

static void on_sizes(void *arg, const uint8_t *body, size_t len) {
  struct measured_node *node = arg;
  struct err err;
  char key[KEY_MAX + 64];
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, &err);
  for (size_t i = 0; reply && reply->body_case == NODE__REPLY__BODY_VOLUME_SIZES && i < reply->volume_sizes->n_sizes; i++) {
    snprintf(key, sizeof key, "%s/%.223s", node->name, PB_STR(reply->volume_sizes->sizes[i]->copy));
    *(uint64_t *)api_smap_record(&node->all->sizes, key, sizeof(uint64_t)) = reply->volume_sizes->sizes[i]->bytes;
  }
  pb_free(reply);
  finish_one(node->all);
}

static void on_no_sizes(void *arg, const struct err *why) {
  (void)why; /* its sizes are null */
  finish_one(((struct measured_node *)arg)->all);
}

static void measure(struct api_request *r, void (*answer)(struct api_request *request, const struct api_smap *sizes)) {
  static const struct bus_call_ops ops = {.done = on_sizes, .failed = on_no_sizes};
  Node__Done nothing = NODE__DONE__INIT;
  struct api_records all = api_records(&r->api->cache, API_NODE_STATUS);
  struct measuring *m = xcalloc(1, sizeof *m + all.count * sizeof m->nodes[0]);
  struct measured_node *node = m->nodes;
  m->request = api_request_ref(r);
  m->answer = answer;
  m->waiting = 1;
  for (const Model__NodeStatus *status; r->api->gateway && api_request_flag(r, "size") && (status = api_next(&all));) {
    struct bus_conn *agent = status->storage && status->storage->n_copies ? gateway_agent(r->api->gateway, status->name) : NULL;
    if (!agent)
      continue;
    node->all = m;
    snprintf(node->name, sizeof node->name, "%s", status->name);
    bus_call(agent, NODE_CALL(MEASURE_VOLUMES, measure_volumes, &nothing), MEASURE_TIMEOUT, &ops, node++);
    m->waiting++;
  }
  finish_one(m);
}

/* ---- answers ---- */

static void answer_list(struct api_request *r, const struct api_smap *sizes) {
  const struct api_cache *cache = &r->api->cache;
  const char *only = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_VOLUMES);
  struct api_json json = api_reply_json(r, 200);
  api_json_bool(&json, "seed_sync", all_nodes_have_feature_level(cache, FEATURE_LEVEL_SAFE_DEPLOYS));
  api_json_array(&json, "volumes");
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if ((!only || !*only || strcmp(only, record->project) == 0) && api_request_sees(r, record->project))
      volume_rows_json(cache, record, api_now_ms(r->api), sizes, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

void api_get_volumes(struct api_request *r) {
  measure(r, answer_list);
}

static void answer_one(struct api_request *r, const struct api_smap *sizes) {
  struct volume_name name;
  struct err err;
  if (!api_volume_name(r, &name))
    return;
  const Model__VolumeRecord *record = api_find_volume(&r->api->cache, &name, &err);
  if (!record) {
    api_fail(r, &err);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  volume_detail_json(&r->api->cache, r->api->config->cluster_id, record, api_now_ms(r->api), sizes, &json);
  api_reply_end(r);
}

void api_get_volume(struct api_request *r) {
  measure(r, answer_one);
}

int api_give_up_volumes(struct api_request *r, struct err *err) {
  if (!api_request_flag(r, "force") && volumes_check_node_removal(&r->api->cache, r->param, err) < 0)
    return -1;
  buf_reset(&r->out);
  struct api_json json = {.out = &r->out};
  api_json_object(&json, NULL);
  api_json_str(&json, "removed", r->param);
  volumes_of_node_json(&r->api->cache, r->param, &json);
  api_json_object_end(&json);
  return 0;
}

void api_answer_node_removed(struct api_request *r) {
  api_reply_text(r, 200, "application/json");
}
