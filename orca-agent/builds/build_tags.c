#include "orca-agent/builds/build_tags.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "orca-agent/builds/build_scope.h"
#include "orca-agent/docker/image_copies.h"
#include "orca-agent/images/image_fetch.h"

#define TIMEOUT (120 * NS_PER_SEC)
#define SUFFIX_LEN 26
#define ALL_BUILT "%7B%22reference%22%3A%7B%22" IMAGE_REF_BUILT "*/*%22%3Atrue%7D%7D"

struct build_tags {
  struct build_context *ctx;
  struct bus_conn *master;
  const Node__BuildImage *order;
  build_tags_fn *done; /* NULL: cancelled during a fetch */
  void *arg;

  struct docker_call *call;
  json_t *predictable; /* the tags to replace */
  json_t *names;
  json_t *tags_by_id; /* of the project */
  char *new_tag;
  size_t replaced, base;
  bool fetching, fetched;
};

static void advance(struct build_tags *t);

char *build_tag_randomize(const char *name, struct err *err) {
  char suffix[SUFFIX_LEN + 1];
  return crypto_random_id(suffix, SUFFIX_LEN, err) < 0 ? NULL : xasprintf("%s-%s", name, suffix);
}

void build_tags_cancel(struct build_tags *tags) {
  if (!tags)
    return;

  tags->done = NULL;
  if (tags->fetching)
    return;

  docker_cancel(tags->call);
  json_decref(tags->predictable);
  json_decref(tags->names);
  json_decref(tags->tags_by_id);
  free(tags->new_tag);
  free(tags);
}

static void finish(struct build_tags *t, const char *error) {
  t->done(t->arg, t->names, error);
  build_tags_cancel(t);
}

/* A missing image is no failure here. */
static bool call_failed(struct build_tags *t, const struct docker_reply *reply) {
  t->call = NULL;
  if (reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND)
    return false;

  /* Docker's message may contain another project's tag. */
  AUTO_FREE char *error = xasprintf("Docker on node %s failed to list or tag images (HTTP status %d): check its log, then build again",
                                    t->ctx->agent->core->node, reply->status);
  finish(t, error);
  return true;
}

static void add_tag(struct build_tags *t, const char *image, const char *name, docker_done_fn *done) {
  struct err err;
  free(t->new_tag);
  t->new_tag = build_tag_randomize(name, &err);
  if (!t->new_tag) {
    finish(t, err.msg);
    return;
  }

  const char *colon = strrchr(t->new_tag, ':');
  assert(colon);
  t->call = docker_ask(t->ctx->agent->docker, done, t, TIMEOUT, NULL, "POST", "/images/%s/tag?repo=%.*s&tag=%s", image, (int)(colon - t->new_tag),
                       t->new_tag, colon + 1);
}

/* Makes the tag available under its name without the suffix. Docker lists the newest image first, and that one wins. */
static void add_name(struct build_tags *t, const char *tag) {
  const char *colon = strrchr(tag, ':');
  if (!colon || build_scope_excludes(t->order->name, tag))
    return;

  size_t len = (size_t)(colon - tag) + strcspn(colon, "-");
  if (!json_object_getn(t->names, tag, len))
    json_object_setn_new(t->names, tag, len, json_string(tag));
}

/* ---- tags of earlier releases ---- */

static const char *next_predictable(const struct build_tags *t) {
  return json_string_value(json_array_get(t->predictable, t->replaced));
}

static void on_untagged(void *arg, const struct docker_reply *reply) {
  struct build_tags *t = arg;
  if (call_failed(t, reply))
    return;

  t->replaced++;
  advance(t);
}

static void on_retagged(void *arg, const struct docker_reply *reply) {
  struct build_tags *t = arg;
  if (reply->code != ERR_NONE) {
    on_untagged(t, reply);
    return;
  }

  add_name(t, t->new_tag);
  t->call = docker_ask(t->ctx->agent->docker, on_untagged, t, TIMEOUT, NULL, "DELETE", "/images/%s?noprune=1", next_predictable(t));
}

/* ---- base images ---- */

static void use_base(struct build_tags *t, const char *tag) {
  json_object_set_new(t->names, PB_STR(t->order->bases[t->base]->key), json_string(tag));
  t->base++;
  t->fetched = false;
  advance(t);
}

static void fail_base(struct build_tags *t, const char *cause) {
  AUTO_FREE char *error = xasprintf("base image %s is unavailable (%s): rebuild it", PB_STR(t->order->bases[t->base]->key), cause);
  finish(t, error);
}

static void on_fetched(void *arg, enum err_code code, const char *why) {
  struct build_tags *t = arg;
  t->fetching = false;
  t->fetched = true;

  if (!t->done)
    build_tags_cancel(t);
  else if (code != ERR_NONE)
    fail_base(t, why);
  else
    advance(t);
}

static void on_base_tagged(void *arg, const struct docker_reply *reply) {
  struct build_tags *t = arg;
  if (call_failed(t, reply))
    return;

  if (reply->code == ERR_NONE) {
    use_base(t, t->new_tag);
  } else if (t->fetched) {
    fail_base(t, reply->message);
  } else {
    t->fetching = true;
    image_fetch(t->ctx->fetches, t->master, t->order->bases[t->base]->value, on_fetched, t);
  }
}

static void prepare_base(struct build_tags *t) {
  char local[IMAGE_ID_SIZE];
  const char *id = image_copies_find(files_dir(t->ctx->agent->files), PB_STR(t->order->bases[t->base]->value), local);
  if (!image_ref_is_id(id)) {
    fail_base(t, "invalid image ID");
    return;
  }

  const char *tag = json_text_or_null(t->tags_by_id, id);
  if (tag) {
    use_base(t, tag);
    return;
  }

  /* No service name has an underscore. */
  AUTO_FREE char *name = xasprintf("%.*s_base:copy", (int)strcspn(t->order->name, ":"), t->order->name);
  add_tag(t, id, name, on_base_tagged);
}

/* ---- the sequence ---- */

static void advance(struct build_tags *t) {
  const char *predictable = next_predictable(t);

  if (predictable)
    add_tag(t, predictable, predictable, on_retagged);
  else if (t->base < t->order->n_bases)
    prepare_base(t);
  else
    finish(t, NULL);
}

static void read_tag(struct build_tags *t, const char *id, const char *tag) {
  struct image_ref ref;
  if (strncmp(tag, IMAGE_REF_BUILT, strlen(IMAGE_REF_BUILT)) != 0 || image_ref_parse(tag, &ref) < 0 || *ref.digest || !strchr(tag, ':'))
    return;

  if (strlen(ref.tag) < SUFFIX_LEN) {
    json_array_append_new(t->predictable, json_string(tag));
  } else if (!build_scope_excludes(t->order->name, tag)) {
    add_name(t, tag);
    json_object_set_new(t->tags_by_id, id, json_string(tag));
  }
}

static void on_listed(void *arg, const struct docker_reply *reply) {
  struct build_tags *t = arg;
  if (call_failed(t, reply))
    return;
  if (!json_is_array(reply->json)) {
    finish(t, "Docker's response is not a list of images");
    return;
  }

  json_each(image, reply->json) {
    json_each(tag, json_object_get(image, "RepoTags")) {
      read_tag(t, json_text(image, "Id"), json_as_text(tag));
    }
  }
  advance(t);
}

struct build_tags *build_tags_prepare(struct build_context *ctx, struct bus_conn *master, const Node__BuildImage *order, build_tags_fn *done,
                                      void *arg) {
  struct build_tags *t = xmalloc(sizeof *t);
  *t = (struct build_tags){.ctx = ctx, .master = master, .order = order, .done = done, .arg = arg};
  t->predictable = json_array();
  t->names = json_object();
  t->tags_by_id = json_object();

  t->call = docker_ask(ctx->agent->docker, on_listed, t, TIMEOUT, NULL, "GET", "/images/json?filters=%s", ALL_BUILT);
  return t;
}
