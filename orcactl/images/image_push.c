#include "orcactl/images/image_push.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/api.h"
#include "orcactl/images/layer_gzip.h"
#include "orcactl/terminal/text.h"

#define PART_MAX ((size_t)16 << 20)
#define HEX(digest) ((digest) + sizeof "sha256:" - 1)

struct upload {
  struct ctl *ctl;
  const char *target; /* "project=P&node=N" */
  const char *layer;
  uint32_t id;
  uint64_t sent;
  int part; /* a file in memory with the bytes that follow */
  size_t part_len;
};

static int send_part(struct upload *u, bool last, struct err *err) {
  char path[512];
  snprintf(path, sizeof path, "/api/v1/images/layers/%.64s?%.200s&upload=%" PRIu32 "&offset=%" PRIu64 "%s", HEX(u->layer), u->target, u->id, u->sent,
           last ? "&last=true" : "");
  if (lseek(u->part, 0, SEEK_SET) < 0)
    return err_errno(err, errno, "failed to allocate memory for a layer");
  if (api_upload(u->ctl, path, u->part, NULL, err) < 0)
    return -1;
  u->sent += u->part_len;
  u->part_len = 0;
  return ftruncate(u->part, 0) < 0 || lseek(u->part, 0, SEEK_SET) < 0 ? err_errno(err, errno, "failed to allocate memory for a layer") : 0;
}

static int add_to_part(void *arg, const uint8_t *data, size_t len, struct err *err) {
  struct upload *u = arg;
  if (u->part_len + len > PART_MAX && send_part(u, false, err) < 0)
    return -1;
  u->part_len += len;
  return file_write_all(u->part, data, len) < 0 ? err_errno(err, errno, "failed to allocate memory for a layer") : 0;
}

static int send_layer(struct upload *u, const struct file_range *content, struct err *err) {
  if (crypto_random(&u->id, sizeof u->id, err) < 0)
    return -1;
  if ((u->part = memfd_create("layer", MFD_CLOEXEC)) < 0)
    return err_errno(err, errno, "failed to allocate memory for a layer");
  int rc = layer_gzip(content, add_to_part, u, err) < 0 ? -1 : send_part(u, true, err);
  close(u->part);
  return rc;
}

struct totals {
  json_int_t layers, bytes;
};

/* missing: a set, from which what is sent is removed. */
static int send_layers(struct ctl *ctl, const char *target, const struct saved_image *image, json_t *missing, struct totals *totals,
                       struct err *err) {
  for (size_t n = 0; n < image->config.layer_count; n++) {
    struct upload u = {.ctl = ctl, .target = target, .layer = image->config.layers[n]};
    if (json_object_del(missing, u.layer) < 0) {
      ctl_say(ctl, "layer %.12s: already exists\n", HEX(u.layer));
      continue;
    }
    if (send_layer(&u, &image->layers[n], err) < 0)
      return -1;
    totals->layers++;
    totals->bytes += (json_int_t)u.sent;
    ctl_say(ctl, "layer %.12s: sent %s\n", HEX(u.layer), BYTES(u.sent));
    fflush(stdout);
  }
  return 0;
}

static int check(struct ctl *ctl, const char *project, const json_t *body, char target[200], json_t *missing, struct err *err) {
  char path[128];
  json_t *reply;
  snprintf(path, sizeof path, "/api/v1/images/check?project=%.63s", project);
  if (api_call(ctl, "POST", path, body, &reply, err) < 0)
    return -1;
  int rc = spec_name_valid(json_text(reply, "node")) ? 0 : err_set(err, ERR_INTERNAL, "the API server did not assign a node for the image");
  snprintf(target, 200, "project=%.63s&node=%.63s", project, json_text(reply, "node"));
  json_each(layer, json_object_get(reply, "missing")) json_object_set_new(missing, json_as_text(layer), json_true());
  json_decref(reply);
  return rc;
}

static bool keep_answer(void *arg, const char *event, const char *data) {
  json_t **answer = arg;
  (void)event;
  json_decref(*answer);
  *answer = json_loads(data, 0, NULL);
  return true;
}

/* As a stream, which has no time limit: Docker takes minutes for a large image. */
static int finish(struct ctl *ctl, const char *target, const json_t *body, json_t **ret, struct err *err) {
  char path[256], last_id[64] = "";
  snprintf(path, sizeof path, "/api/v1/images?%.200s", target);
  *ret = NULL;
  if (api_stream(ctl, "POST", path, body, last_id, keep_answer, ret, err) == 0) {
    if (json_is_object(json_object_get(*ret, "image")))
      return 0;
    err_set(err, ERR_INTERNAL, "the API server did not confirm the push");
  }
  json_decref(*ret);
  return -1;
}

int image_push(struct ctl *ctl, const char *project, const char *name, const struct saved_image *image, json_t **ret, struct err *err) {
  char target[200];
  struct totals totals = {0};
  json_t *body = json_pack("{s:s, s:s%}", "name", name, "config", image->text.data, image->text.len), *missing = json_object();
  int rc = body ? check(ctl, project, body, target, missing, err) : err_set(err, ERR_INVALID, "the image's configuration is not UTF-8");
  if (rc == 0)
    rc = send_layers(ctl, target, image, missing, &totals, err);
  if (rc == 0)
    rc = finish(ctl, target, body, ret, err);
  if (rc == 0) {
    json_object_set_new(*ret, "layers_sent", json_integer(totals.layers));
    json_object_set_new(*ret, "bytes_sent", json_integer(totals.bytes));
  }
  json_decref(body);
  json_decref(missing);
  return rc;
}
