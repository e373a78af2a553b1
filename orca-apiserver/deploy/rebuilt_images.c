#include "orca-apiserver/deploy/rebuilt_images.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/spec/rollout/image_wait.h"
#include "common/spec/rules/spec_inherit.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/state/pushed_images.h"

#define AGENT_TIMEOUT (2 * NS_PER_SEC)
#define ASKED_MAX 256u /* images in one request to an agent */

struct asking {
  api_rebuilt_fn *done;
  void *arg;
  struct api_rebuilt result;
  size_t waiting;
};
struct asked { /* one agent */
  struct asking *all;
  size_t count, services[ASKED_MAX]; /* indexes in the result's list, in the order of the request */
};

static void finish_one(struct asking *a) {
  if (--a->waiting)
    return;
  a->done(a->arg, &a->result);
  free(a);
}

static void take_image(struct api_rebuilt_service *s, const Node__ImageFound *found) {
  if (found->local && strcmp(PB_STR(found->image), s->was) != 0)
    api_text_copy(s->now, sizeof s->now, PB_STR(found->image));
}

static void on_images(void *arg, const uint8_t *body, size_t len) {
  struct asked *q = arg;
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, NULL);
  for (size_t n = 0; reply && reply->body_case == NODE__REPLY__BODY_IMAGES && n < reply->images->n_images && n < q->count; n++)
    take_image(&q->all->result.list[q->services[n]], reply->images->images[n]);
  if (reply)
    node__reply__free_unpacked(reply, NULL);
  finish_one(q->all);
  free(q);
}

/* If the agent is disconnected or older, the image counts as unchanged. */
static void on_failed(void *arg, const struct err *why) {
  (void)why;
  struct asked *q = arg;
  finish_one(q->all);
  free(q);
}

/* Asks the agent about all services from `first` on whose image is on its node. */
static void request_images(struct api *api, struct asking *a, size_t first) {
  static const struct bus_call_ops ops = {.done = on_images, .failed = on_failed};
  const struct api_rebuilt *all = &a->result;
  struct bus_conn *agent = api->gateway ? gateway_agent(api->gateway, all->list[first].node) : NULL;
  struct asked *q = agent ? xcalloc(1, sizeof *q) : NULL;
  if (!q)
    return;
  char *images[ASKED_MAX];
  Node__LookAtImages what = NODE__LOOK_AT_IMAGES__INIT;
  Node__Call call = NODE__CALL__INIT;
  q->all = a;
  for (size_t n = first; n < all->count && q->count < ASKED_MAX; n++)
    if (strcmp(all->list[n].node, all->list[first].node) == 0) {
      images[q->count] = all->list[n].spec->image;
      q->services[q->count++] = n;
    }
  what.images = images;
  what.n_images = q->count;
  call.body_case = NODE__CALL__BODY_LOOK_AT_IMAGES;
  call.look_at_images = &what;
  bus_call(agent, &call.base, AGENT_TIMEOUT, &ops, q);
  a->waiting++;
}

static bool starts_request(const struct api_rebuilt *all, size_t n) {
  size_t earlier = 0;
  for (size_t i = 0; i < n; i++)
    earlier += strcmp(all->list[i].node, all->list[n].node) == 0;
  return earlier % ASKED_MAX == 0;
}

static bool is_pinned(const Model__Revision *revision) {
  return revision && revision->n_pushed && !*PB_STR(revision->pushed[0]->key);
}

const Model__Revision *api_revision_kept_for_pull(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = service ? api_cache_rollout(cache, service->project, service->name) : NULL;
  if (!image_wait_is_open(service, rollout) || rollout->stable_generation != service->generation)
    return NULL;

  const Model__Revision *stable = api_cache_revision(cache, service->project, service->name, rollout->stable_revision);
  return stable && stable->spec ? stable : NULL;
}

/* A deploy that returns to the image of the kept instances is compared with them. */
static uint64_t revision_to_compare(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *spec) {
  const Model__Revision *kept = api_revision_kept_for_pull(cache, service);
  const Model__ServiceSpec *current = api_service_spec(cache, service);
  if (!kept || !current || strcmp(PB_STR(current->image), PB_STR(spec->image)) == 0)
    return service->revision;

  return strcmp(PB_STR(kept->spec->image), PB_STR(spec->image)) == 0 ? kept->number : service->revision;
}

static void add_service(struct api_rebuilt *all, const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct image_ref ref;
  const Model__Service *s = spec->job ? NULL : api_cache_service(cache, spec->project, spec->name, NULL);
  const Model__Job *j = spec->job ? api_cache_job(cache, spec->project, spec->name, NULL) : NULL;
  uint64_t revision = j ? j->revision : 0;
  if (s)
    revision = revision_to_compare(cache, s, spec);

  const Model__RevisionStatus *resolved = revision ? api_cache_revision_status(cache, spec->project, spec->name, revision) : NULL;
  bool pulls = spec->has_pull && spec->pull == MODEL__PULL_POLICY__PULL_ALWAYS;
  const Model__Revision *current = revision ? api_cache_revision(cache, spec->project, spec->name, revision) : NULL;
  const char *pushed = current ? pushed_images_newer(cache, current) : NULL;
  if (pushed) { /* without a node: nobody is asked */
    all->list[all->count] = (struct api_rebuilt_service){.spec = spec, .revision = revision};
    api_text_copy(all->list[all->count++].now, sizeof all->list->now, pushed);
    return;
  }
  if (!resolved || !*PB_STR(resolved->node) || pulls || is_pinned(current) || image_ref_parse(PB_STR(spec->image), &ref) < 0 || *ref.digest)
    return;
  struct api_rebuilt_service *one = &all->list[all->count++];
  *one = (struct api_rebuilt_service){.spec = spec, .revision = revision};
  api_text_copy(one->node, sizeof one->node, PB_STR(resolved->node));
  api_text_copy(one->was, sizeof one->was, PB_STR(resolved->image));
}

void api_rebuilt_find(struct api *api, const struct spec_set *set, api_rebuilt_fn *done, void *arg) {
  struct asking *a = xcalloc(1, sizeof *a);
  struct api_rebuilt_service *list = xcalloc(set->service_count, sizeof *list);
  *a = (struct asking){.done = done, .arg = arg, .result.list = list, .waiting = 1};
  for (size_t i = 0; i < set->service_count; i++)
    if (!spec_inherits(set->services[i])) /* it follows its parent's image */
      add_service(&a->result, &api->cache, set->services[i]);
  for (size_t n = 0; n < a->result.count; n++)
    if (*list[n].node && starts_request(&a->result, n))
      request_images(api, a, n);
  finish_one(a);
}

void api_rebuilt_fini(struct api_rebuilt *rebuilt) {
  free(rebuilt->list);
  *rebuilt = (struct api_rebuilt){0};
}

/* A plan works on copies of the specs. */
static bool is_same_image_user(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  return strcmp(a->project, b->project) == 0 && strcmp(a->name, b->name) == 0 && strcmp(PB_STR(a->image), PB_STR(b->image)) == 0;
}

const struct api_rebuilt_service *api_rebuilt_of(const struct api_rebuilt *rebuilt, const Model__ServiceSpec *spec, uint64_t revision) {
  for (size_t n = 0; rebuilt && n < rebuilt->count; n++)
    if (is_same_image_user(rebuilt->list[n].spec, spec) && rebuilt->list[n].revision == revision && *rebuilt->list[n].now)
      return &rebuilt->list[n];
  return NULL;
}
