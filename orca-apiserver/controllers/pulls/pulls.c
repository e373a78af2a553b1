/* Has nodes get the new images of rollouts that stop first, and stores the result for the scheduler: see common/spec/rollout/image_wait.h.
 *
 * The leading scheduler's master sends the requests. Other masters send them after a delay, in case it is down or cannot reach a node.
 * Threads: the loop's. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/architecture.h"
#include "common/spec/rollout/image_wait.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/platforms/platforms.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/images/atomic_pulls.h"
#include "orca-apiserver/images/prefetches.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define EVERY NS_PER_SEC
#define LEFT_UNDONE (15 * NS_PER_SEC)
#define LOOKUP_STORED (500 * NS_PER_MS) /* until the cache has a lookup's result */
#define ABSENCE_MS 30000                /* how long an unreachable node delays the rollout on other nodes */
#define RESULTS_MAX 100u                /* in one transaction */
#define MESSAGE_MAX 320

struct pull { /* of one rollout; times are the loop's */
  struct prefetches images;
  enum prefetch_state state;
  bool is_held;                     /* it waits for another service of its atomic deploy */
  bool must_not_block;              /* its atomic deploy is fully submitted, so a missing secret reverts it */
  char missing_secret[MESSAGE_MAX]; /* the message; "": none is missing */
  int64_t seen_at;
  int64_t fails_at; /* 0: no image has failed, or its lookup is running */
};

struct pulls {
  struct controller controller;
  struct api_smap running; /* struct pull */
};

static void pull_free(void *value) {
  struct pull *pull = value;
  prefetches_fini(&pull->images);
  free(pull);
}

static void on_answer(void *arg) {
  controller_run_within(arg, 0);
}

/* ---- which nodes ---- */

static bool is_up(const Model__NodeStatus *status) {
  return status && status->state == MODEL__NODE_STATE__NODE_READY && status->docker_ok;
}

/* Whether volumes bind the spec to a node, and the old spec has all of them. */
static bool binds_same_volumes(const Model__ServiceSpec *spec, const Model__ServiceSpec *old) {
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);)
    if (use.storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED && !spec_uses_volume(old, use.name))
      return false;
  return spec_volumes_bind(spec);
}

/* Returns the node that `placement.node` or an existing volume requires, or "". */
static const char *required_node(const struct api_cache *cache, const Model__Revision *target) {
  const Model__Placement *placement = target->spec->placement;
  if (placement && *PB_STR(placement->node))
    return placement->node;

  struct volume_use use;
  for (size_t at = 0; spec_next_volume(target->spec, &at, &use);) {
    const Model__VolumeRecord *volume = volume_get(cache, target->project, use.name, "", NULL);
    if (use.storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED && volume_exists(volume) && *volume_home(volume))
      return volume_home(volume);
  }
  return "";
}

static bool takes_instances(const Model__Node *node, const char *project) {
  return node && !node->drain && node_takes_project(node, project);
}

/* Whether a ready node could run the revision, regardless of its free resources. */
static bool some_node_fits(const struct api_cache *cache, const Model__Revision *target, bool accepts_faults) {
  const Model__Placement *placement = target->spec->placement;
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node->name));
    if (!is_up(status) || !takes_instances(node, target->project) || (!accepts_faults && node_is_degraded(cache, status)))
      continue;

    bool has_labels = !placement || node_has_labels(node, placement->labels, placement->n_labels);
    if (has_labels && architecture_fits(architecture_of_revision(target), status))
      return true;
  }
  return false;
}

/* Replacements return to the nodes of the old instances if they can. A node with a fault or the wrong architecture counts unless another one fits:
 * otherwise no node would be asked, and the old instance would stop without a successor. */
static bool stays_on_node(const struct api_cache *cache, const Model__Revision *target, const Model__Instance *instance,
                          const Model__NodeStatus *status) {
  const Model__ServiceSpec *old = api_spec(cache, target->project, target->name, instance->revision);
  if (binds_same_volumes(target->spec, old))
    return true;

  const char *required = required_node(cache, target);
  if (*required)
    return strcmp(required, instance->node) == 0;

  bool is_placed_alike = old && pb_equal((const void *)old->placement, (const void *)target->spec->placement);
  if (!is_placed_alike || !takes_instances(api_cache_node(cache, instance->node, NULL), target->project))
    return false;

  if (!architecture_fits(architecture_of_revision(target), status))
    return !some_node_fits(cache, target, true);
  return !node_is_degraded(cache, status) || !some_node_fits(cache, target, false);
}

static bool has_just_left(const Model__NodeStatus *status, int64_t now_ms) {
  return status->state != MODEL__NODE_STATE__NODE_READY && llabs(now_ms - status->since_ms) < ABSENCE_MS;
}

/* The pull of an atomic deploy can be open while the scheduler does not wait, so a failover would not end it. */
static bool may_have_failed_over(const struct api_cache *cache, const Model__Revision *target) {
  const Model__Service *service = api_cache_service(cache, target->project, target->name, NULL);
  return !image_wait_is_open(service, api_cache_rollout(cache, target->project, target->name)) && !*required_node(cache, target);
}

/* Adds the names of the nodes that can pull to `nodes`. Returns whether the rollout also waits for a node that is down, or whose Docker is.
 *
 * Such a node delays the others only briefly. Without others, only the scheduler ends the wait: by a failover, or at the rollout's timeout. */
static bool find_nodes(const struct api_cache *cache, const Model__Revision *target, int64_t now_ms, struct api_smap *nodes) {
  bool any_is_down = false, any_has_just_left = false;
  struct api_records instances = api_records_of(cache, API_INSTANCES, target->project, target->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    const Model__NodeStatus *node = api_cache_node_status(cache, PB_STR(instance->node));
    if (instance->job || instance->desired != MODEL__DESIRED__DESIRED_RUN || instance->revision == target->number)
      continue;
    if (!node || !stays_on_node(cache, target, instance, node))
      continue;

    if (is_up(node))
      api_smap_slot(nodes, instance->node);
    any_is_down |= !is_up(node);
    any_has_just_left |= has_just_left(node, now_ms);
  }
  return nodes->count || may_have_failed_over(cache, target) ? any_has_just_left : any_is_down;
}

/* ---- one rollout ---- */

/* Waits for an agent that is not connected: it reconnects, another master reaches it, or its node becomes unreachable. */
static enum prefetch_state request_images(const struct controller_context *ctx, struct pull *pull, const Model__Revision *target) {
  struct api_smap nodes = {0};
  bool awaits_node = find_nodes(ctx->cache, target, controller_now_ms(ctx), &nodes);

  AUTO_FREE struct prefetch *list = xcalloc(nodes.count + 1, sizeof *list);
  size_t count = 0;
  for (size_t i = 0; i < nodes.count; i++)
    if (ctx->nodes->agent(ctx->host, nodes.list[i].key))
      list[count++] = (struct prefetch){target, nodes.list[i].key};

  enum prefetch_state state = prefetches_step(&pull->images, list, count);
  bool has_asked_all = count == nodes.count && !awaits_node;
  api_smap_clear(&nodes, NULL);
  return state == PREFETCH_READY && !has_asked_all ? PREFETCH_PENDING : state;
}

/* Uses the same message as the agent, which reports the secret for a rollout that starts first. */
static void find_missing_secret(const struct api_cache *cache, const Model__Revision *target, char out[MESSAGE_MAX]) {
  Model__SecretVersion **secrets;
  size_t count;
  secrets_versions(cache, target->spec, &secrets, &count);

  out[0] = 0;
  for (size_t i = 0; i < count && !*out; i++)
    if (!secrets[i]->version)
      text_format_elided(out, MESSAGE_MAX, SECRET_WAIT_PREFIX "%s/%s is missing: orcactl secrets set %s --project %s", target->project,
                         secrets[i]->name, secrets[i]->name, target->project);
  secrets_versions_free(secrets, count);
}

/* A failure is final only after a lookup, which can resolve the image to a manual build on another node. */
static enum prefetch_state step_pull(struct controller *c, struct pull *pull, const Model__Revision *target) {
  int64_t now = loop_now(c->ctx->loop);
  if (!controller_leads(c->ctx) && now < pull->seen_at + LEFT_UNDONE)
    return PREFETCH_PENDING;
  if (spec_awaits_build(target->spec)) /* the build makes another revision */
    return PREFETCH_PENDING;
  if (*pull->missing_secret)
    return PREFETCH_PENDING;

  enum prefetch_state state = request_images(c->ctx, pull, target);
  if (state != PREFETCH_FAILED) {
    pull->fails_at = 0;
    return state;
  }

  if (!pull->fails_at && !platforms_look_up(c->set, target))
    pull->fails_at = now + LOOKUP_STORED;
  return pull->fails_at && now >= pull->fails_at ? PREFETCH_FAILED : PREFETCH_PENDING;
}

/* error: NULL if the nodes have the images. */
static void put_result(struct storec_txn *txn, const Model__Service *service, uint64_t mod, const char *error) {
  Model__Service changed = *service; /* shares its parts */
  if (error) {
    PB_SET(&changed, withdrawn_revision, service->revision);
    changed.withdrawn_reason = PB_BORROW(error);
  } else {
    PB_SET(&changed, stepped_revision, service->revision);
    if (image_wait_missing_secret(service))
      changed.withdrawn_reason = NULL;
  }
  api_put_service(txn, mod, &changed);
}

/* message: "" once no secret is missing. */
static void put_missing_secret(struct storec_txn *txn, const Model__Service *service, uint64_t mod, const char *message) {
  const char *stored = image_wait_missing_secret(service);
  if (strcmp(stored ? stored : "", message) == 0)
    return;

  Model__Service changed = *service; /* shares its parts */
  changed.has_withdrawn_revision = false;
  changed.withdrawn_reason = *message ? PB_BORROW(message) : NULL;
  api_put_service(txn, mod, &changed);
}

static char *key_of(const Model__Service *service) {
  return xasprintf("%s/%s %" PRIu64 " %" PRIu64, service->project, service->name, service->revision, service->generation);
}

/* Accepts NULL. */
static struct pull *find_pull(const struct pulls *p, const Model__Service *service) {
  AUTO_FREE char *key = service ? key_of(service) : NULL;
  return key ? api_smap_get(&p->running, key) : NULL;
}

/* Takes the rollout's state from `before`, or creates it. */
static struct pull *keep_pull(struct pulls *p, struct api_smap *before, const Model__Service *service) {
  const struct controller_context *ctx = p->controller.ctx;
  AUTO_FREE char *key = key_of(service);
  struct pull *pull = api_smap_take(before, key);
  if (!pull) {
    pull = xmalloc(sizeof *pull);
    *pull = (struct pull){.images = {.ctx = ctx, .changed = on_answer, .arg = p}, .seen_at = loop_now(ctx->loop)};
  }
  return *api_smap_slot(&p->running, key) = pull;
}

/* Steps the service's pull, at most once in a round. */
static void step_service(struct pulls *p, struct api_smap *before, const Model__Service *service) {
  const Model__Revision *target = api_cache_revision(p->controller.ctx->cache, service->project, service->name, service->revision);
  if (!target || !target->spec || find_pull(p, service))
    return;

  struct pull *pull = keep_pull(p, before, service);
  find_missing_secret(p->controller.ctx->cache, target, pull->missing_secret);
  pull->state = step_pull(&p->controller, pull, target);
  pull->is_held = pull->must_not_block = false;
}

/* ---- all ---- */

/* Holds the pulls of the deploy until all have succeeded. */
static void step_atomic_deploy(struct pulls *p, struct api_smap *before, const Model__Deploy *deploy) {
  const struct api_cache *cache = p->controller.ctx->cache;
  bool holds = deploy->partial;
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__Service *member = atomic_pulls_member(cache, deploy->services[i]);
    holds |= member ? atomic_pulls_has_failed(cache, member) : atomic_pulls_was_reverted(cache, deploy->services[i]);
    if (!member || !atomic_pulls_is_due(cache, member))
      continue;

    step_service(p, before, member);
    struct pull *pull = find_pull(p, member);
    pull->must_not_block = !deploy->partial;
    holds |= pull->state != PREFETCH_READY;
  }

  for (size_t i = 0; holds && i < deploy->n_services; i++) {
    struct pull *pull = find_pull(p, atomic_pulls_member(cache, deploy->services[i]));
    if (pull)
      pull->is_held = true;
  }
}

static void step_all(struct pulls *p) {
  const struct api_cache *cache = p->controller.ctx->cache;
  struct api_smap before = p->running;
  p->running = (struct api_smap){0};

  struct api_records services = api_records_with_sandboxes(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&services));)
    if (image_wait_is_open(service, api_cache_rollout(cache, service->project, service->name)))
      step_service(p, &before, service);

  struct api_records deploys = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; p->running.count && (deploy = api_next(&deploys));)
    if (atomic_pulls_are_open(cache, deploy))
      step_atomic_deploy(p, &before, deploy);

  api_smap_clear(&before, pull_free);
}

static void put_results(const struct pulls *p, struct storec_txn *txn) {
  struct api_records services = api_records_with_sandboxes(p->controller.ctx->cache, API_SERVICES);
  for (const Model__Service *service; p->running.count && storec_txn_ops(txn) < RESULTS_MAX && (service = api_next(&services));) {
    const struct pull *pull = find_pull(p, service);
    if (!pull)
      continue;

    if (pull->state == PREFETCH_FAILED)
      put_result(txn, service, services.mod, pull->images.error);
    else if (*pull->missing_secret && pull->must_not_block)
      put_result(txn, service, services.mod, pull->missing_secret);
    else if (pull->state == PREFETCH_READY && !pull->is_held)
      put_result(txn, service, services.mod, NULL);
    else
      put_missing_secret(txn, service, services.mod, pull->missing_secret);
  }
}

static void run(void *arg) {
  struct pulls *p = arg;
  struct controller *c = &p->controller;
  const struct controller_context *ctx = c->ctx;
  if (c->storing || !ctx->store->is_connected(ctx->host) || !ctx->nodes->can_connect(ctx->host) || ctx->cache->revision < c->revision) {
    controller_run_in(c, EVERY);
    return;
  }

  struct storec_txn *txn = storec_txn_new();
  step_all(p);
  put_results(p, txn);
  if (p->running.count)
    controller_run_in(c, EVERY);

  if (storec_txn_ops(txn))
    controller_commit(c, txn);
  else
    storec_txn_free(txn);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct pulls *p = arg;
  (void)key;
  (void)old;
  const Model__Rollout *rollout = kind == API_ROLLOUTS ? (const void *)now : NULL;
  bool waits = rollout && image_wait_has_phase(rollout->phase);
  if (waits || (kind == API_SERVICES && p->running.count))
    controller_run_within(&p->controller, 0);
}

static void on_synced(void *arg) {
  controller_run_in(arg, 0);
}

static void stop(void *arg) {
  struct pulls *p = arg;
  api_smap_clear(&p->running, pull_free);
}

const struct controller_ops pulls_controller = {
    .size = sizeof(struct pulls),
    .run = run,
    .stop = stop,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to store the result of an image pull",
    .after_commit = 20 * NS_PER_MS,
    .after_error = EVERY,
};
