/* POST /volumes/{name}/seed and /sync relay a part of an upload to the volume's node: the archive for a new volume, or a sync request for an
 * existing one. A master keeps nothing between the requests, and no content reaches the store. */
#include <stdlib.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/handlers/data/api_volumes.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"

#define PUT_TIMEOUT (120 * NS_PER_SEC)
#define LAST_TIMEOUT (3600 * NS_PER_SEC) /* all of it is written to the disk */
#define PIECE ((size_t)1 << 20)

struct relay {
  struct api_request *request;
  struct volume_name volume;
  uint64_t upload, offset; /* where the body begins in the archive */
  off_t sent, size;        /* of the body */
  Model__MountFile top;
  bool is_sync;
};

static void relay_free(struct relay *relay) {
  api_request_unref(relay->request);
  free(relay);
}

static void on_put_failed(void *arg, const struct err *why) {
  struct relay *relay = arg;
  api_fail_with(relay->request, why->code, "volume node: %s", why->msg);
  relay_free(relay);
}

static void on_put(void *arg, const uint8_t *body, size_t len);

static int check_volume(const struct relay *relay, const Model__VolumeRecord *record, struct err *err) {
  const struct api_cache *cache = &relay->request->api->cache;

  if (!relay->is_sync) {
    if (!volume_awaits_seed(cache, record) || !volume_current(record))
      return err_set(err, ERR_CONFLICT, "volume %s/%s is not waiting for seed files", record->project, record->name);
    return 0;
  }

  if (record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER)
    return err_set(err, ERR_CONFLICT, "volume %s/%s is on external storage, and cannot have a seed", record->project, record->name);
  if (record->state != MODEL__VOLUME_STATE__VOLUME_READY || !volume_current(record))
    return err_set(err, ERR_UNAVAILABLE, "the volume is %s: deploy again when it is ready", volume_state_name(record->state));
  if (!node_has_feature_level(cache, volume_home(record), FEATURE_LEVEL_SAFE_DEPLOYS))
    return err_set(err, ERR_UNSUPPORTED, "node %s runs an earlier release: finish `orcactl update` first", volume_home(record));
  return 0;
}

static void call_agent(struct relay *relay, struct bus_conn *agent, char *copy, ProtobufCBinaryData data) {
  static const struct bus_call_ops ops = {.done = on_put, .failed = on_put_failed};
  uint64_t offset = relay->offset + (uint64_t)relay->sent;
  relay->sent += (off_t)data.len;
  bool last = relay->sent == relay->size && api_request_flag(relay->request, "last");
  int64_t timeout = last ? LAST_TIMEOUT : PUT_TIMEOUT;

  if (relay->is_sync) {
    Node__SyncSeed piece = NODE__SYNC_SEED__INIT;
    piece.copy = copy;
    PB_SET(&piece, upload, relay->upload);
    PB_SET(&piece, offset, offset);
    PB_SET(&piece, data, data);
    PB_SET(&piece, last, last);
    bus_call(agent, NODE_CALL(SYNC_SEED, sync_seed, &piece), timeout, &ops, relay);
    return;
  }

  Node__PutSeed put = NODE__PUT_SEED__INIT;
  put.copy = copy;
  PB_SET(&put, upload, relay->upload);
  PB_SET(&put, offset, offset);
  PB_SET(&put, data, data);
  put.top = last ? &relay->top : NULL;
  bus_call(agent, NODE_CALL(PUT_SEED, put_seed, &put), timeout, &ops, relay);
}

static int send_piece(struct relay *relay, struct err *err) {
  struct api_request *r = relay->request;
  const Model__VolumeRecord *record = api_find_volume(&r->api->cache, &relay->volume, err);
  if (!record || check_volume(relay, record, err) < 0)
    return -1;

  struct bus_conn *agent = r->api->gateway ? gateway_agent(r->api->gateway, volume_home(record)) : NULL;
  if (!agent)
    return err_set(err, ERR_UNAVAILABLE, "the agent on node %s is not connected", volume_home(record));

  AUTO_FREE uint8_t *piece = xmalloc(PIECE);
  ssize_t n = pread(r->archive, piece, PIECE, relay->sent);
  if (n <= 0)
    return err_set(err, ERR_IO, "the master failed to read the upload");

  call_agent(relay, agent, volume_current(record)->name, (ProtobufCBinaryData){(size_t)n, piece});
  return 0;
}

/* Returns the node's report as valid JSON, which the caller frees, or NULL if the reply has none. */
static char *read_report(const uint8_t *body, size_t len) {
  struct err err;
  AUTO_PB Node__Reply *reply = (void *)pb_unpack(&node__reply__descriptor, body, len, &err);
  if (!reply || reply->body_case != NODE__REPLY__BODY_SEED_REPORT)
    return NULL;

  AUTO_JSON json_t *report = json_loads(PB_STR(reply->seed_report->json), 0, NULL);
  return json_dumps(report, JSON_COMPACT);
}

static void go_on(struct relay *relay) {
  struct err err;
  if (send_piece(relay, &err) == 0)
    return;
  api_fail(relay->request, &err);
  relay_free(relay);
}

static void on_put(void *arg, const uint8_t *body, size_t len) {
  struct relay *relay = arg;
  if (relay->sent < relay->size) {
    go_on(relay);
    return;
  }
  if (!api_request_flag(relay->request, "last"))
    api_audit_skip(relay->request);
  struct api_json json = api_reply_json(relay->request, 200);
  api_json_u64(&json, "received", relay->offset + (uint64_t)relay->sent);
  AUTO_FREE char *report = read_report(body, len);
  if (report)
    api_json_raw(&json, "report", report);
  api_reply_end(relay->request);
  relay_free(relay);
}

/* Leaves *ret as it is without the parameter. */
static bool read_number(const struct api_request *r, const char *key, uint64_t most, uint64_t *ret) {
  const char *text = api_request_query(r, key);
  return !text || (api_parse_number(text, ret) && *ret <= most);
}

static bool read_relay(struct api_request *r, struct relay *relay) {
  uint64_t uid = 0, gid = 0, mode = 0755;
  if (!api_volume_name(r, &relay->volume))
    return false;
  api_audit_target(r, relay->volume.project, "the seed of volume %s/%s", relay->volume.project, relay->volume.name);
  if (!api_request_query(r, "upload") || !read_number(r, "upload", UINT64_MAX, &relay->upload) ||
      !read_number(r, "offset", INT64_MAX, &relay->offset)) {
    api_fail_with(r, ERR_INVALID, "upload, offset: must be numbers: a random upload ID and the byte offset in the archive");
  } else if (!read_number(r, "uid", UINT32_MAX - 1, &uid) || !read_number(r, "gid", UINT32_MAX - 1, &gid) || !read_number(r, "mode", 07777, &mode)) {
    api_fail_with(r, ERR_INVALID, "uid, gid, mode: must be decimal numbers: the directory's owner and permission bits");
  } else if (r->archive < 0 || (relay->size = lseek(r->archive, 0, SEEK_END)) <= 0) {
    api_fail_with(r, ERR_INVALID, "body: a chunk of %s is required", relay->is_sync ? "a sync request" : "a tar archive");
  } else {
    PB_SET(&relay->top, uid, (uint32_t)uid);
    PB_SET(&relay->top, gid, (uint32_t)gid);
    PB_SET(&relay->top, mode, (uint32_t)mode);
    return true;
  }
  return false;
}

static void start_relay(struct api_request *r, bool is_sync) {
  struct relay *relay = xmalloc(sizeof *relay);
  *relay = (struct relay){.request = api_request_ref(r), .top = MODEL__MOUNT_FILE__INIT, .is_sync = is_sync};
  if (read_relay(r, relay))
    go_on(relay);
  else
    relay_free(relay);
}

void api_post_volume_seed(struct api_request *r) {
  start_relay(r, false);
}

void api_post_volume_sync(struct api_request *r) {
  start_relay(r, true);
}
