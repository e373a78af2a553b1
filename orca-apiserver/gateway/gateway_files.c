#include "orca-apiserver/gateway/gateway_files.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/sealed_files.h"
#include "orca-apiserver/rest/api.h"

struct gw_file {
  struct bus_call *call; /* NULL once the agent is gone */
  struct api *api;
  char sha256[65];
};

static void file_cancelled(void *arg) {
  ((struct gw_file *)arg)->call = NULL;
}

static const struct bus_answer_ops file_ops = {.cancelled = file_cancelled};

static void file_answer(struct gw_file *f, const Store__RangeReply *range) {
  struct err err;
  if (!range->n_kvs) {
    err_set(&err, ERR_NOT_FOUND, "no such file");
    bus_fail(f->call, &err);
    return;
  }
  const ProtobufCBinaryData *value = &range->kvs[0]->value;
  AUTO_PB Model__File *file = (void *)pb_unpack(&model__file__descriptor, value->data, value->len, &err);
  if (!file || sealed_files_open(&f->api->cache, &f->api->keyring, f->sha256, file, &err) < 0) {
    bus_fail(f->call, &err);
    return;
  }
  Node__Reply reply = NODE__REPLY__INIT;
  reply.body_case = NODE__REPLY__BODY_FILE;
  reply.file = file;
  bus_reply(f->call, &reply.base);
}

static void file_done(void *arg, const Store__Reply *reply, const struct err *err) {
  struct gw_file *f = arg;
  struct err other;
  if (f->call && reply && reply->body_case == STORE__REPLY__BODY_RANGE) {
    file_answer(f, reply->range);
  } else if (f->call) {
    err_set(&other, ERR_INTERNAL, "unexpected response from the store");
    bus_fail(f->call, err ? err : &other);
  }
  free(f);
}

bool gw_file_is_of(const struct api_cache *cache, const char *node, const char *sha256) {
  const struct api_smap *found = api_cache_with(cache, API_INSTANCES, node);
  for (size_t i = 0; i < found->count; i++) {
    const Model__Instance *one = API_MSG(&found->list[i], Model__Instance);
    const Model__Revision *revision = api_cache_revision(cache, PB_STR(one->project), PB_STR(one->service), one->revision);
    if (revision && revision->spec && spec_mounts_file(revision->spec, sha256))
      return true;
  }
  return false;
}

int gw_file_get(struct api *api, const char *node, struct bus_call *call, const Node__GetFile *get, struct err *err) {
  const char *sha = PB_STR(get->sha256);
  if (strlen(sha) != 64 || strspn(sha, "0123456789abcdef") != 64)
    return err_set(err, ERR_INVALID, "sha256: expected 64 hex digits");
  if (!gw_file_is_of(&api->cache, node, sha))
    return err_set(err, ERR_DENIED, "no service on this node uses this file");
  struct gw_file *f = api->store ? xcalloc(1, sizeof *f) : NULL;
  if (!f)
    return err_set(err, ERR_UNAVAILABLE, "files are temporarily unavailable");
  f->call = call;
  f->api = api;
  memcpy(f->sha256, sha, sizeof f->sha256);
  bus_answer_on(call, &file_ops, f);
  char key[KEY_MAX];
  key_named(key, KEY_FILES, sha);
  Store__RangeRequest range = STORE__RANGE_REQUEST__INIT;
  range.has_key = 1;
  range.key = (ProtobufCBinaryData){.len = strlen(key), .data = (uint8_t *)key};
  Store__Call ask = STORE__CALL__INIT;
  ask.body_case = STORE__CALL__BODY_RANGE;
  ask.range = &range;
  storec_call(api->store, &ask, API_COMMIT_TIMEOUT, file_done, f);
  return 0;
}
