#include "orca-agent/gateway/image_query.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "orca-agent/replies.h"

#define LOOK_TIMEOUT (2 * NS_PER_SEC)

struct query {
  struct agent *a;
  struct bus_call *call; /* NULL once it was cancelled */
  size_t count, at;
  struct queried {
    char ref[AGENT_IMAGE_MAX], found[AGENT_IMAGE_MAX]; /* found "": there is no such image */
    bool local;
  } list[];
};

static void inspect_next(struct query *q);

static void answer(struct query *q) {
  Node__Images images = NODE__IMAGES__INIT;
  Node__ImageFound *found = xcalloc(q->count + 1, sizeof *found), **list = xcalloc(q->count + 1, sizeof(Node__ImageFound *));
  images.images = list;
  for (size_t n = 0; n < q->count; n++) {
    node__image_found__init(&found[n]);
    found[n].image = q->list[n].found;
    PB_SET(&found[n], local, q->list[n].local);
    list[images.n_images++] = &found[n];
  }
  bus_reply(q->call, NODE_REPLY(IMAGES, .images = &images));
  free(list);
  free(found);
}

static void finish(struct query *q) {
  if (q->call && !q->a->closing)
    answer(q);
  free(q);
}

static void on_image(void *arg, const struct docker_reply *reply) {
  struct query *q = arg;
  struct queried *one = &q->list[q->at++];
  char id[AGENT_IMAGE_MAX], digest[AGENT_IMAGE_MAX];
  if (reply->code == ERR_NONE && docker_parse_image(reply->json, one->ref, id, digest, NULL) == 0) {
    snprintf(one->found, sizeof one->found, "%s", *digest ? digest : id);
    one->local = agent_image_may_be_local(id, *digest ? digest : NULL);
  }
  if (q->a->closing)
    finish(q);
  else
    inspect_next(q);
}

static void inspect_next(struct query *q) {
  char path[AGENT_IMAGE_MAX + 64];
  struct image_ref ref;
  while (q->call && q->at < q->count) {
    if (image_ref_parse(q->list[q->at].ref, &ref) == 0) { /* the reference becomes part of a URL path: only valid ones */
      snprintf(path, sizeof path, "/images/%s/json", q->list[q->at].ref);
      docker_call(q->a->docker, &(struct docker_options){.method = "GET", .path = path, .timeout_ns = LOOK_TIMEOUT, .done = on_image, .arg = q});
      return;
    }
    q->at++;
  }
  finish(q);
}

void image_query(struct agent *a, const Node__LookAtImages *what, struct bus_call *call) {
  size_t count = what->n_images < IMAGE_QUERY_MAX ? what->n_images : IMAGE_QUERY_MAX;
  struct query *q = xcalloc(1, sizeof *q + count * sizeof *q->list);
  *q = (struct query){.a = a, .count = count};
  for (size_t n = 0; n < count; n++)
    if (strlen(what->images[n]) < AGENT_IMAGE_MAX)
      snprintf(q->list[n].ref, sizeof q->list[n].ref, "%s", what->images[n]);
  reply_later(&q->call, call);
  inspect_next(q);
}
