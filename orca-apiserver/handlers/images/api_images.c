/* GET, POST, DELETE /images: the images that were pushed to projects. POST is the last step of a push. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "orca-apiserver/handlers/images/image_request.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/views/image_health.h"

#define LOAD_TIMEOUT (1800 * NS_PER_SEC)

static void image_json(const struct api_cache *cache, const Model__PushedImage *image, const char *key, struct api_json *json) {
  api_json_object(json, key);
  api_json_str(json, "project", PB_STR(image->project));
  api_json_str(json, "name", PB_STR(image->name));
  api_json_str(json, "id", PB_STR(image->id));
  api_json_str(json, "architecture", PB_STR(image->architecture));
  api_json_str(json, "node", PB_STR(image->node));
  api_json_u64(json, "size", image->size);
  api_json_time(json, "pushed", image->pushed_ms);
  api_json_str(json, "pushed_by", PB_STR(image->by));
  api_json_bool(json, "in_use", pushed_image_user(cache, image, false) != NULL);
  image_copies_json(cache, PB_STR(image->id), json);
  api_json_object_end(json);
}

void api_get_images(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *project = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_IMAGES);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "images");
  for (const Model__PushedImage *image; (image = api_next(&all));)
    if (api_auth_sees(cache, &r->who, PB_STR(image->project)) && (!project || strcmp(project, PB_STR(image->project)) == 0))
      image_json(cache, image, NULL, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- a new one ---- */

struct push {
  struct api_request *request;
  Model__PushedImage *record;
  char key[KEY_MAX];
};

static void push_free(void *ctx) {
  struct push *p = ctx;
  pb_free(p->record);
  free(p);
}

static int build_push(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct push *p = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  struct api_records all = api_records_of_project(cache, API_IMAGES, p->record->project);
  uint64_t mod;
  (void)err;
  for (const Model__PushedImage *image; (image = api_next(&all));)
    if (strcmp(all.key, p->key) != 0 && pushed_image_is_displaced(cache, image, p->record->name))
      api_put_at(txn, all.key, all.mod, NULL);
  api_record_at(cache, API_IMAGES, p->key, &mod);
  PB_SET(p->record, pushed_ms, api_now_ms(w->api));
  api_put_at(txn, p->key, mod, &p->record->base);
  api_serialize_spec_change(w->api, txn); /* a deploy that is planned meanwhile may name one of these */
  api_service_event(w->api, txn, w->request, "image.pushed", p->record->project, "", "%s pushed to %s", p->record->name, p->record->node);
  return 0;
}

static void answer_push(struct api_write *w) {
  const struct push *p = w->ctx;
  const Model__PushedImage *stored = api_record_at(&w->api->cache, API_IMAGES, p->key, NULL);
  struct api_json json = api_reply_json(w->request, 200);
  image_json(&w->api->cache, stored ? stored : p->record, "image", &json);
  api_reply_end(w->request);
}

static void on_load_failed(void *arg, const struct err *why) {
  struct push *p = arg;
  image_request_fail(p->request, p->record->node, why);
  api_request_unref(p->request);
  push_free(p);
}

static void on_loaded(void *arg, const uint8_t *body, size_t len) {
  struct push *p = arg;
  struct api_request *r = p->request;
  struct err err;
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, NULL);
  if (reply && reply->body_case == NODE__REPLY__BODY_LOADED_IMAGE && image_ref_is_id(PB_STR(reply->loaded_image->image))) {
    p->record->id = xstrdup(reply->loaded_image->image);
    PB_SET(p->record, size, reply->loaded_image->size);
    api_write_start(r, build_push, answer_push, p, push_free);
    api_request_unref(r);
  } else {
    err_set(&err, ERR_INTERNAL, "invalid response");
    on_load_failed(p, &err);
  }
  pb_free(reply);
}

static Model__PushedImage *new_record(const struct api_request *r, const char *project, const struct image_config *config) {
  Model__PushedImage *record = pb_new(&model__pushed_image__descriptor);
  record->project = xstrdup(project);
  record->name = xstrdup(json_text(r->json, "name"));
  record->node = xstrdup(api_request_query(r, "node"));
  record->architecture = xstrdup(config->architecture);
  record->by = xstrdup(r->who.name);
  record->layers = xcalloc(config->layer_count, sizeof *record->layers);
  for (size_t n = 0; n < config->layer_count; n++)
    record->layers[record->n_layers++] = xstrdup(config->layers[n]);
  return record;
}

/* The caller frees the list, whose texts are borrowed. */
static void add_kept_layers(const struct api_cache *cache, const Model__PushedImage *pushed, Node__LoadImage *load) {
  struct api_records all = api_records_of_project(cache, API_IMAGES, pushed->project);
  size_t size = 0;
  for (const Model__PushedImage *image; (image = api_next(&all));)
    for (size_t n = 0; n < image->n_layers; n++)
      ARRAY_PUSH(load->keep, load->n_keep, size) = image->layers[n];
}

void api_post_image(struct api_request *r) {
  static const struct bus_call_ops ops = {.done = on_loaded, .failed = on_load_failed};
  char project[64];
  struct image_config config;
  struct bus_conn *agent = image_request_project(r, project) && image_request_body(r, project, &config) ? image_request_agent(r, project) : NULL;
  if (!agent)
    return;
  struct push *p = xcalloc(1, sizeof *p);
  const json_t *text = json_object_get(r->json, "config");
  Node__LoadImage load = NODE__LOAD_IMAGE__INIT;
  p->request = api_request_ref(r);
  p->record = new_record(r, project, &config);
  pushed_image_key(project, p->record->name, p->key); /* the name was checked */
  api_audit_target(r, project, "image %.140s", p->record->name);
  load.project = project;
  PB_SET(&load, config, ((ProtobufCBinaryData){json_string_length(text), (uint8_t *)(uintptr_t)json_string_value(text)}));
  add_kept_layers(&r->api->cache, p->record, &load);
  bus_call(agent, NODE_CALL(LOAD_IMAGE, load_image, &load), LOAD_TIMEOUT, &ops, p);
  free(load.keep);
}

/* ---- removing one ---- */

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const char *project = api_request_query(w->request, "project"), *name = api_request_query(w->request, "name");
  char key[KEY_MAX];
  uint64_t mod;
  const Model__PushedImage *image = pushed_image_key(project, name, key) ? api_record_at(&w->api->cache, API_IMAGES, key, &mod) : NULL;
  if (!image)
    return err_set(err, ERR_NOT_FOUND, "project %s has no such pushed image: see `orcactl image list`", project);
  api_audit_target(w->request, project, "image %.140s", name);
  const char *user = pushed_image_user(&w->api->cache, image, false);
  if (user) /* its next revision would pull whatever a registry has under this name */
    return err_set(err, ERR_CONFLICT, "%s/%s runs %.200s: deploy it with another image, or with pull = \"always\", or remove it", project, user,
                   name);
  api_put_at(txn, key, mod, NULL);
  api_serialize_spec_change(w->api, txn);
  api_service_event(w->api, txn, w->request, "image.removed", project, "", "%s", name);
  return 0;
}

static void answer_removal(struct api_write *w) {
  api_reply_one(w->request, "removed", api_request_query(w->request, "name"));
}

void api_delete_image(struct api_request *r) {
  char project[64];
  if (!image_request_project(r, project))
    return;
  if (api_request_query(r, "name"))
    api_write_start(r, build_removal, answer_removal, NULL, NULL);
  else
    api_fail_with(r, ERR_INVALID, "name: is missing");
}
