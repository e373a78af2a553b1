/* The first steps of a push: POST /images/check chooses a node and says which layers it lacks; POST /images/layers/DIGEST passes a part of one on to
 * it. A master keeps nothing between the requests. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/spec/architecture.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/handlers/images/image_request.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define FIND_TIMEOUT (10 * NS_PER_SEC)
#define PUT_TIMEOUT (60 * NS_PER_SEC)
#define PIECE ((size_t)1 << 20)

/* ---- which layers are missing ---- */

struct check {
  struct api_request *request;
  char project[64], node[64];
  struct image_config config;
  struct api_smap tried; /* nodes */
};

static void check_free(struct check *c) {
  api_request_unref(c->request);
  api_smap_clear(&c->tried, NULL);
  free(c);
}

/* When the node has last received an image of the project; 0: never. */
static int64_t last_push_ms(const struct api_cache *cache, const char *project, const char *node) {
  struct api_records all = api_records_of_project(cache, API_IMAGES, project);
  int64_t last = 0;
  for (const Model__PushedImage *image; (image = api_next(&all));)
    if (image->pushed_ms > last && strcmp(PB_STR(image->node), node) == 0)
      last = image->pushed_ms;
  return last;
}

/* The node of the last push, which has its layers; else that with the emptiest disk. *ret_others: the architectures of the project's nodes. */
static const char *choose_node(const struct check *c, uint32_t *ret_others) {
  const struct api *api = c->request->api;
  struct api_records all = api_records(&api->cache, API_NODES);
  const char *best = NULL;
  int64_t best_rank = 0;
  *ret_others = 0;
  for (const Model__Node *node; (node = api_next(&all));) {
    const Model__NodeStatus *status = api_cache_node_status(&api->cache, node->name);
    if (!status || !node_takes_project(node, c->project))
      continue;
    *ret_others |= architecture_parse(status->arch);
    if (!architecture_fits(architecture_hosts_of_one(c->config.architecture), status) || !status->docker_ok || node->drain ||
        api_smap_has(&c->tried, node->name) || !api->gateway || !gateway_agent(api->gateway, node->name))
      continue;
    int64_t rank =
        status->disk_percent >= 90 ? -(int64_t)status->disk_percent : last_push_ms(&api->cache, c->project, node->name) - status->disk_percent;
    if (!best || rank > best_rank) {
      best = node->name;
      best_rank = rank;
    }
  }
  return best;
}

static void on_missing(void *arg, const uint8_t *body, size_t len) {
  struct check *c = arg;
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, NULL);
  if (reply && reply->body_case == NODE__REPLY__BODY_MISSING_LAYERS) {
    struct api_json json = api_reply_json(c->request, 200);
    api_json_str(&json, "node", c->node);
    api_json_strings(&json, "missing", reply->missing_layers->layers, reply->missing_layers->n_layers);
    api_reply_end(c->request);
  } else {
    api_fail_with(c->request, ERR_INTERNAL, "node %s: invalid response", c->node);
  }
  pb_free(reply);
  check_free(c);
}

static void refuse(const struct check *c, uint32_t present, const struct err *last) {
  char text[ARCHITECTURE_TEXT];
  if (last && last->code == ERR_UNSUPPORTED)
    api_fail_with(c->request, ERR_UNPROCESSABLE, "node %s is too old to receive images: run `orcactl update`", c->node);
  else if (last)
    image_request_fail(c->request, c->node, last);
  else if (present && !(present & architecture_hosts_of_one(c->config.architecture)))
    api_fail_with(c->request, ERR_UNPROCESSABLE, "the image is for %s, but the project's nodes are %s: build it with `--platform linux/%s`",
                  c->config.architecture, architecture_text(present, text), architecture_name((unsigned)__builtin_ctz(present)));
  else
    api_fail_with(c->request, ERR_UNAVAILABLE, "no %s node is ready for this project: see `orcactl nodes`", c->config.architecture);
}

/* last: why the node before has failed; NULL: there was none. */
static void ask_next_node(void *arg, const struct err *last) {
  static const struct bus_call_ops ops = {.done = on_missing, .failed = ask_next_node};
  struct check *c = arg;
  char *layers[IMAGE_LAYERS_MAX];
  Node__FindLayers find = NODE__FIND_LAYERS__INIT;
  uint32_t present;
  const char *node = last && last->code == ERR_CANCELLED ? NULL : choose_node(c, &present);
  if (!node) {
    refuse(c, last ? 0 : present, last);
    check_free(c);
    return;
  }
  snprintf(c->node, sizeof c->node, "%.63s", node);
  api_smap_slot(&c->tried, node);
  find.project = c->project;
  find.layers = layers;
  for (size_t n = 0; n < c->config.layer_count; n++)
    layers[find.n_layers++] = c->config.layers[n];
  bus_call(gateway_agent(c->request->api->gateway, node), NODE_CALL(FIND_LAYERS, find_layers, &find), FIND_TIMEOUT, &ops, c);
}

void api_post_image_check(struct api_request *r) {
  struct check *c = xcalloc(1, sizeof *c);
  c->request = api_request_ref(r);
  if (!image_request_project(r, c->project) || !image_request_body(r, c->project, &c->config)) {
    check_free(c);
    return;
  }
  api_audit_skip(r); /* the last request of a push is recorded */
  ask_next_node(c, NULL);
}

/* ---- a part of a layer ---- */

struct relay {
  struct api_request *request;
  char project[64], layer[API_PARAM_MAX + 8];
  uint64_t upload, offset; /* where the body begins in the layer */
  off_t sent, size;        /* of the body */
};

static void relay_free(struct relay *relay) {
  api_request_unref(relay->request);
  free(relay);
}

static void on_put_failed(void *arg, const struct err *why) {
  struct relay *relay = arg;
  image_request_fail(relay->request, api_request_query(relay->request, "node"), why);
  relay_free(relay);
}

static void on_put(void *arg, const uint8_t *body, size_t len);

static void send_piece(struct relay *relay) {
  static const struct bus_call_ops ops = {.done = on_put, .failed = on_put_failed};
  struct api_request *r = relay->request;
  struct bus_conn *agent = image_request_agent(r, relay->project);
  Node__PutLayer put = NODE__PUT_LAYER__INIT;
  uint8_t *piece = xmalloc(PIECE);
  ssize_t n = agent ? pread(r->archive, piece, PIECE, relay->sent) : 0;
  if (agent && n <= 0)
    api_fail_with(r, ERR_IO, "the master failed to read the upload");
  if (n > 0) {
    put.project = relay->project;
    put.layer = relay->layer;
    PB_SET(&put, upload, relay->upload);
    PB_SET(&put, offset, relay->offset + (uint64_t)relay->sent);
    PB_SET(&put, data, ((ProtobufCBinaryData){(size_t)n, piece}));
    relay->sent += n;
    PB_SET(&put, last, relay->sent == relay->size && api_request_flag(r, "last"));
    bus_call(agent, NODE_CALL(PUT_LAYER, put_layer, &put), PUT_TIMEOUT, &ops, relay);
  } else {
    relay_free(relay);
  }
  free(piece);
}

static void on_put(void *arg, const uint8_t *body, size_t len) {
  struct relay *relay = arg;
  (void)body;
  (void)len;
  if (relay->sent < relay->size) {
    send_piece(relay);
    return;
  }
  api_audit_skip(relay->request);
  struct api_json json = api_reply_json(relay->request, 200);
  api_json_u64(&json, "received", relay->offset + (uint64_t)relay->sent);
  api_reply_end(relay->request);
  relay_free(relay);
}

static bool read_relay(struct api_request *r, struct relay *relay) {
  const char *upload = api_request_query(r, "upload"), *offset = api_request_query(r, "offset");
  snprintf(relay->layer, sizeof relay->layer, "sha256:%s", r->param);
  if (!image_request_project(r, relay->project))
    return false;
  if (!image_ref_is_id(relay->layer))
    api_fail_with(r, ERR_INVALID, "a layer ID must be the SHA-256 of its uncompressed content (64 hex digits)");
  else if (!upload || !api_parse_number(upload, &relay->upload) || (offset && !api_parse_number(offset, &relay->offset)))
    api_fail_with(r, ERR_INVALID, "upload, offset: must be numbers: a random upload ID and the byte offset in the layer");
  else if (r->archive < 0 || (relay->size = lseek(r->archive, 0, SEEK_END)) <= 0)
    api_fail_with(r, ERR_INVALID, "body: a chunk of the gzip-compressed layer is required");
  else
    return true;
  return false;
}

void api_post_image_layer(struct api_request *r) {
  struct relay *relay = xcalloc(1, sizeof *relay);
  relay->request = api_request_ref(r);
  if (read_relay(r, relay))
    send_piece(relay);
  else
    relay_free(relay);
}
