/* GET /nodes, and changes to one node: drain, undrain, reboot, accepted capacity, labels, removal. */
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/handlers/data/api_volumes.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/node_maintenance.h"
#include "orca-apiserver/state/operations/drills.h"
#include "orca-apiserver/views/node_view.h"

void api_get_nodes(struct api_request *r) {
  struct api_records all = api_records(&r->api->cache, API_NODES);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "nodes");
  for (const Model__Node *node; (node = api_next(&all));)
    api_node_json(r, node, NULL, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- changes ---- */

/* A copy of the node of the request, to change and store; NULL: err. */
static Model__Node *node_to_change(struct api_request *r, uint64_t *ret_mod, struct err *err) {
  const Model__Node *node = api_cache_node(&r->api->cache, r->param, ret_mod);
  api_audit_target(r, "", "node %s", r->param);
  Model__Node *copy = node ? (Model__Node *)(void *)pb_clone(&node->base) : NULL;
  if (!copy)
    err_set(err, ERR_NOT_FOUND, "node not found: %s", r->param);
  return copy;
}

/* Stores the node, unless it is as before. Takes it. Returns what api_write.build returns. */
static int put_node(struct api_request *r, Model__Node *node, uint64_t mod, struct storec_txn *txn) {
  const Model__Node *old = api_cache_node(&r->api->cache, r->param, NULL);
  bool same = old && pb_equal(&old->base, &node->base);
  if (!same)
    api_put(txn, API_NODES, r->param, mod, &node->base);
  pb_free(node);
  return same;
}

static void reply_node(struct api_write *w, int status) {
  const Model__Node *node = api_cache_node(&w->api->cache, w->request->param, NULL);
  if (!node) {
    api_fail_with(w->request, ERR_NOT_FOUND, "node not found: %s", w->request->param);
    return;
  }
  struct api_json json = api_reply_json(w->request, status);
  api_node_json(w->request, node, "node", &json);
  api_reply_end(w->request);
}

static void answer_node(struct api_write *w) {
  reply_node(w, 200);
}

static int build_drain(struct api_write *w, struct storec_txn *txn, struct err *err) {
  bool drain = w->request->route->handler == api_post_drain;
  uint64_t mod;
  Model__Node *node = node_to_change(w->request, &mod, err);
  if (!node)
    return -1;
  if (PB_GET(node, drain, false) != drain)
    api_service_event(w->api, txn, w->request, drain ? "node.drained" : "node.undrained", "", "",
                      drain ? "node %s is draining; instances that can run elsewhere are being moved" : "node %s is schedulable again",
                      w->request->param);
  PB_SET(node, drain, drain);

  bool changes_drill = drill_keep_drain(&w->api->cache, w->request->param, drain, txn);
  int rc = put_node(w->request, node, mod, txn);
  return changes_drill ? 0 : rc;
}

void api_post_drain(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_drain, answer_node, NULL, NULL);
}

void api_post_undrain(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_drain, answer_node, NULL, NULL);
}

static int build_reboot(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct api_request *r = w->request;
  const Model__Node *node = api_cache_node(&r->api->cache, r->param, NULL);
  api_audit_target(r, "", "node %s", r->param);
  if (reboot_check_node(&r->api->cache, r->param, err) < 0)
    return -1;
  if (!api_node_is_ready(&r->api->cache, node->name))
    return err_set(err, ERR_CONFLICT, "%s is not ready", r->param);
  if (node->reboot && reboot_under_way(node->reboot->state))
    return node->reboot->work == MODEL__NODE_WORK__WORK_ORCA ? err_set(err, ERR_CONFLICT, "%s is being updated to another orca version", r->param)
                                                             : 1;
  if (reboot_check_quorum(&r->api->cache, r->param, err) < 0)
    return -1;

  reboot_request(&r->api->writer, r->param, r->who.name, MODEL__NODE_WORK__WORK_NONE, txn);
  api_service_event(r->api, txn, r, "node.rebooting", "", "", "draining node %s for a reboot", r->param);
  return 0;
}

static void answer_reboot(struct api_write *w) {
  reply_node(w, 202);
}

void api_post_reboot(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_reboot, answer_reboot, NULL, NULL);
}

/* ---- capacity ---- */

static int build_acceptance(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  struct api_request *r = w->request;
  const Model__NodeStatus *old = api_record(&w->api->cache, API_NODE_STATUS, r->param, &mod);
  api_audit_target(r, "", "node %s", r->param);
  if (!api_cache_node(&w->api->cache, r->param, NULL))
    return err_set(err, ERR_NOT_FOUND, "node not found: %s", r->param);
  if (!old) /* it has not reported yet: what it shows first counts */
    return 1;
  Model__NodeStatus status = *old; /* shares its texts */
  if (!status.offered_cpu_milli && !status.offered_memory)
    return 1;
  if (status.offered_cpu_milli)
    PB_SET(&status, cpu_milli, status.offered_cpu_milli);
  if (status.offered_memory)
    PB_SET(&status, memory, status.offered_memory);
  PB_SET(&status, shown_cpu_milli, status.cpu_milli);
  PB_SET(&status, shown_memory, status.memory);
  status.offered_cpu_milli = status.has_offered_cpu_milli = status.has_offered_memory = 0;
  status.offered_memory = 0;
  api_put(txn, API_NODE_STATUS, r->param, mod, &status.base);
  api_service_event(w->api, txn, r, "node.accepted", "", "", "node %s: %g CPUs, %.1f GiB", r->param, status.cpu_milli / 1000.0,
                    (double)status.memory / (1 << 30));
  return 0;
}

void api_post_accept(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_acceptance, answer_node, NULL, NULL);
}

/* ---- labels ---- */

static void remove_label(Model__Node *node, const char *key) {
  for (size_t i = 0; i < node->n_own_labels; i++)
    if (strcmp(PB_STR(node->own_labels[i]->key), key) == 0) {
      pb_free(node->own_labels[i]);
      node->own_labels[i] = node->own_labels[--node->n_own_labels];
      return;
    }
}

/* value NULL: removes the label. */
static int set_label(Model__Node *node, const char *key, const char *value, struct err *err) {
  if (spec_check_label_name(key) || (value && strlen(value) > 253))
    return err_set(err, ERR_INVALID, "invalid label: %.80s=%.80s", key, value ? value : "");
  remove_label(node, key);
  if (value)
    spec_pairs_add(&node->base, "own_labels", key, value);
  return node->n_own_labels <= 64 ? 0 : err_set(err, ERR_INVALID, "a node can have at most 64 custom labels");
}

static int build_labels(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const char *key;
  json_t *value, *labels = json_object_get(w->ctx, "labels");
  if (!json_is_object(labels))
    return err_set(err, ERR_INVALID, "expected {\"labels\": {\"zone\": \"eu-1\"}}; null removes a label");
  Model__Node *node = node_to_change(w->request, &mod, err);
  if (!node)
    return -1;
  int rc = 0;
  json_object_foreach(labels, key, value) {
    if (rc == 0 && !json_is_string(value) && !json_is_null(value))
      rc = err_set(err, ERR_INVALID, "labels.%.80s: must be a string, or null to remove the label", key);
    const char *declared = json_is_null(value) ? api_declared_label(node, api_cache_cluster(&w->api->cache, NULL), key) : NULL;
    if (rc == 0 && declared)
      rc = err_set(err, ERR_CONFLICT, "cluster.toml sets the label %.80s of %s to %.80s: remove it from that [[node]], and deploy", key, node->name,
                   declared);
    if (rc == 0)
      rc = set_label(node, key, json_string_value(value), err);
  }
  if (rc < 0) {
    pb_free(node);
    return -1;
  }
  Model__Node *labelled = api_node_with_declaration(node, api_cache_cluster(&w->api->cache, NULL));
  if (labelled) {
    pb_free(node);
    node = labelled;
  }
  return put_node(w->request, node, mod, txn);
}

void api_put_labels(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_body(r, build_labels, answer_node);
}

/* ---- removal ---- */

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  char key[KEY_MAX];
  struct api_request *r = w->request;
  const Model__Node *node = api_cache_node(&w->api->cache, r->param, &mod);
  api_audit_target(r, "", "node %s", r->param);
  if (!node)
    return err_set(err, ERR_NOT_FOUND, "node not found: %s", r->param);
  if (strcmp(PB_STR(node->role), "master") == 0)
    return err_set(err, ERR_CONFLICT, "%s is a master: it holds the cluster's state. Remove it with `orcactl master rm %s`", r->param, r->param);
  if (api_give_up_volumes(r, err) < 0)
    return -1;
  size_t left = api_instances_on(r, r->param);
  if (left && api_node_is_ready(&w->api->cache, r->param) && !api_request_flag(r, "force"))
    return err_set(err, ERR_CONFLICT,
                   "%zu instances are still running on %s: run `orcactl node drain %s` first, or use --force to remove the node anyway", left,
                   r->param, r->param);
  api_put(txn, API_NODES, r->param, mod, NULL);
  key_named(key, KEY_NODE_STATUS, r->param);
  storec_delete(txn, key);
  api_service_event(w->api, txn, r, "node.removed", "", "", "node %s", r->param);
  return 0;
}

static void answer_removal(struct api_write *w) {
  api_answer_node_removed(w->request);
}

void api_delete_node(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_start(r, build_removal, answer_removal, NULL, NULL);
}
