#include "orca-agent/gateway/image_query.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "orca-agent/docker/docker_auth.h"
#include "orca-agent/docker/image_copies.h"
#include "orca-agent/images/image_cache.h"
#include "orca-agent/replies.h"

#define LOOK_TIMEOUT (2 * NS_PER_SEC)
#define REGISTRY_TIMEOUT (20 * NS_PER_SEC)
#define VARIANTS_MAX 64u

struct query {
  struct agent_context *agent;
  const char *image_cache;
  struct bus_call *call; /* NULL once it was cancelled */
  Node__Images *answer;
  bool in_registry;
  size_t count, at;
  struct queried {
    char name[AGENT_IMAGE_MAX]; /* valid, since it becomes part of a URL path; else "" */
    struct image_ref ref;       /* of a name that is no id */
    struct docker_auth login;
  } list[];
};

static void ask_next(struct query *q);

static void finish(struct query *q) {
  if (q->agent->closing)
    reply_error(&q->call, ERR_UNAVAILABLE, "the agent is shutting down");
  else if (q->call)
    bus_reply(q->call, NODE_REPLY(IMAGES, .images = q->answer));

  for (size_t n = 0; n < q->count; n++)
    docker_auth_fini(&q->list[n].login);
  pb_free(q->answer);
  free(q);
}

static void add_architecture(Node__ImageFound *found, const char *os, const char *architecture) {
  size_t size = found->n_architectures;
  if (strcmp(os, "linux") == 0 && size < VARIANTS_MAX)
    ARRAY_PUSH(found->architectures, found->n_architectures, size) = xstrndup(architecture, 32);
}

/* ---- the node's own images ---- */

static void on_image(void *arg, const struct docker_reply *reply) {
  struct query *q = arg;
  Node__ImageFound *found = q->answer->images[q->at];
  char id[AGENT_IMAGE_MAX], digest[AGENT_IMAGE_MAX];
  if (reply->code == ERR_NONE && docker_parse_image(reply->json, q->list[q->at].name, id, digest, NULL) == 0) {
    found->image = xstrdup(*digest ? digest : id);
    PB_SET(found, local, agent_image_may_be_local(id, *digest ? digest : NULL) && !image_copies_was_pulled(files_dir(q->agent->files), id));
    if (image_ref_is_id(q->list[q->at].name) && strcmp(q->list[q->at].name, id) != 0 && !docker_engine(q->agent->docker)->containerd_store)
      PB_SET(found, converted, true);
    add_architecture(found, json_text(reply->json, "Os"), json_text(reply->json, "Architecture"));
  }
  if (!found->image && reply->code != ERR_NOT_FOUND)
    PB_SET(found, unknown, true);
  if (!q->agent->closing && image_cache_has(q->image_cache, q->list[q->at].name))
    PB_SET(found, cached, true);
  q->at++;
  ask_next(q);
}

static void inspect(struct query *q, const char *name) {
  char copy[IMAGE_ID_SIZE];
  docker_ask(q->agent->docker, on_image, q, LOOK_TIMEOUT, NULL, "GET", "/images/%s/json", image_copies_find(files_dir(q->agent->files), name, copy));
}

/* ---- registries ---- */

static void on_manifest(void *arg, const struct docker_reply *reply) {
  struct query *q = arg;
  Node__ImageFound *found = q->answer->images[q->at++];
  if (reply->code == ERR_NONE) {
    json_each(platform, json_object_get(reply->json, "Platforms"))
        add_architecture(found, json_text(platform, "os"), json_text(platform, "architecture"));
  } else {
    found->error = xstrndup(*reply->message ? reply->message : "no response", 200);
    pb_make_utf8(found->error);
  }
  ask_next(q);
}

static void ask_registry(struct query *q) {
  const struct queried *one = &q->list[q->at];
  const struct image_ref *ref = &one->ref;
  const char *headers[] = {one->login.header, NULL};
  char path[800];
  snprintf(path, sizeof path, "/distribution/%s/%s%c%s/json", ref->registry, ref->path, *ref->digest ? '@' : ':',
           *ref->digest ? ref->digest : ref->tag);
  docker_call(
      q->agent->docker,
      &(struct docker_options){.method = "GET", .path = path, .headers = headers, .timeout_ns = REGISTRY_TIMEOUT, .done = on_manifest, .arg = q});
}

static void on_login(void *arg, const char *user, const char *secret, const char *why) {
  struct query *q = arg;
  struct queried *one = &q->list[q->at];
  (void)why; /* the registry's refusal is the answer */
  if (q->agent->closing) {
    finish(q);
    return;
  }
  if (user) {
    docker_auth_fini(&one->login);
    one->login.header = docker_auth_header(one->ref.registry, user, secret);
  }
  ask_registry(q);
}

static void read_login(struct queried *one, const Node__LookAtImages *what) {
  for (size_t n = 0; n < what->n_logins; n++)
    if (strcmp(PB_STR(what->logins[n]->host), one->ref.registry) == 0) {
      one->login.header = docker_auth_header(one->ref.registry, PB_STR(what->logins[n]->username), PB_STR(what->logins[n]->password));
      return;
    }
  docker_auth_read(one->ref.registry, &one->login);
}

/* ---- one after the other ---- */

static void ask_next(struct query *q) {
  struct err err;
  while (q->at < q->count && !*q->list[q->at].name)
    q->at++;
  if (!q->call || q->agent->closing || q->at == q->count) {
    finish(q);
    return;
  }
  const struct queried *one = &q->list[q->at];
  if (!q->in_registry)
    inspect(q, one->name);
  else if (!*one->login.helper ||
           docker_helper_get(&q->agent->login_helpers, one->login.helper, docker_auth_server(one->ref.registry), on_login, q, &err) < 0)
    ask_registry(q);
}

void image_query(struct agent_context *agent, const char *image_cache, const Node__LookAtImages *what, struct bus_call *call) {
  size_t count = what->n_images < IMAGE_QUERY_MAX ? what->n_images : IMAGE_QUERY_MAX;
  struct query *q = xcalloc(1, sizeof *q + count * sizeof *q->list);
  *q = (struct query){
      .agent = agent, .image_cache = image_cache, .count = count, .in_registry = what->in_registry, .answer = pb_new(&node__images__descriptor)};
  q->answer->images = xcalloc(count + 1, sizeof(Node__ImageFound *));
  for (size_t n = 0; n < count; n++) {
    const char *name = what->images[n];
    q->answer->images[q->answer->n_images++] = pb_new(&node__image_found__descriptor);
    if (strlen(name) >= AGENT_IMAGE_MAX || (image_ref_is_id(name) ? q->in_registry : image_ref_parse(name, &q->list[n].ref) < 0))
      continue;
    snprintf(q->list[n].name, sizeof q->list[n].name, "%s", name);
    if (q->in_registry)
      read_login(&q->list[n], what);
  }
  reply_later(&q->call, call);
  ask_next(q);
}
