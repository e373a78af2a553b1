/* POST /volumes/{name}/seed passes a part of an archive on to the node of a volume that waits for it. A master keeps nothing between the requests,
 * and nothing of it reaches the store. */
#include <stdlib.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/handlers/data/api_volumes.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"

#define PUT_TIMEOUT (120 * NS_PER_SEC)
#define LAST_TIMEOUT (3600 * NS_PER_SEC) /* all of it is written to the disk */
#define PIECE ((size_t)1 << 20)

struct relay {
  struct api_request *request;
  struct volume_name volume;
  uint64_t upload, offset; /* where the body begins in the archive */
  off_t sent, size;        /* of the body */
  Model__MountFile top;
};

static void relay_free(struct relay *relay) {
  api_request_unref(relay->request);
  free(relay);
}

static void on_put_failed(void *arg, const struct err *why) {
  struct relay *relay = arg;
  api_fail_with(relay->request, why->code, "its node: %.400s", why->msg);
  relay_free(relay);
}

static void on_put(void *arg, const uint8_t *body, size_t len);

static int send_piece(struct relay *relay, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_put, .failed = on_put_failed};
  struct api_request *r = relay->request;
  const Model__VolumeRecord *record = api_find_volume(&r->api->cache, &relay->volume, err);
  if (!record)
    return -1;
  if (!volume_awaits_seed(&r->api->cache, record) || !volume_current(record))
    return err_set(err, ERR_CONFLICT, "volume %s/%s does not wait for the files of a seed", record->project, record->name);
  struct bus_conn *agent = r->api->gateway ? gateway_agent(r->api->gateway, volume_home(record)) : NULL;
  if (!agent)
    return err_set(err, ERR_UNAVAILABLE, "the agent of node %s is not connected", volume_home(record));
  Node__PutSeed put = NODE__PUT_SEED__INIT;
  uint8_t *piece = xmalloc(PIECE);
  ssize_t n = pread(r->archive, piece, PIECE, relay->sent);
  if (n > 0) {
    put.copy = volume_current(record)->name;
    PB_SET(&put, upload, relay->upload);
    PB_SET(&put, offset, relay->offset + (uint64_t)relay->sent);
    PB_SET(&put, data, ((ProtobufCBinaryData){(size_t)n, piece}));
    relay->sent += n;
    put.top = relay->sent == relay->size && api_request_flag(r, "last") ? &relay->top : NULL;
    bus_call(agent, NODE_CALL(PUT_SEED, put_seed, &put), put.top ? LAST_TIMEOUT : PUT_TIMEOUT, &ops, relay);
  }
  free(piece);
  return n > 0 ? 0 : err_set(err, ERR_IO, "the master can't read what it has received");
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
  (void)body;
  (void)len;
  if (relay->sent < relay->size) {
    go_on(relay);
    return;
  }
  if (!api_request_flag(relay->request, "last"))
    api_audit_skip(relay->request);
  struct api_json json = api_reply_json(relay->request, 200);
  api_json_u64(&json, "received", relay->offset + (uint64_t)relay->sent);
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
    api_fail_with(r, ERR_INVALID, "upload, offset: must be numbers: a random one for the archive, and how many of its bytes were sent before");
  } else if (!read_number(r, "uid", UINT32_MAX - 1, &uid) || !read_number(r, "gid", UINT32_MAX - 1, &gid) || !read_number(r, "mode", 07777, &mode)) {
    api_fail_with(r, ERR_INVALID, "uid, gid, mode: must be decimal numbers: the owner and the permission bits of the folder");
  } else if (r->archive < 0 || (relay->size = lseek(r->archive, 0, SEEK_END)) <= 0) {
    api_fail_with(r, ERR_INVALID, "body: a part of a tar archive is needed");
  } else {
    PB_SET(&relay->top, uid, (uint32_t)uid);
    PB_SET(&relay->top, gid, (uint32_t)gid);
    PB_SET(&relay->top, mode, (uint32_t)mode);
    return true;
  }
  return false;
}

void api_post_volume_seed(struct api_request *r) {
  struct relay *relay = xmalloc(sizeof *relay);
  *relay = (struct relay){.request = api_request_ref(r), .top = MODEL__MOUNT_FILE__INIT};
  if (read_relay(r, relay))
    go_on(relay);
  else
    relay_free(relay);
}
