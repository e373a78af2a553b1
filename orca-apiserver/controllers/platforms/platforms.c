/* Finds out where the images of revisions can run, and stores that for the scheduler (Revision.platforms). In a cluster with several architectures it
 * does so for each revision in use; in any cluster when a node reports that it has no usable image. A tag that no registry has, and that a node has
 * built by hand, is then resolved to that node's image. With several masters, that of the active scheduler does it. Threads: the loop's. */
#include "orca-apiserver/controllers/platforms/platforms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/spec/architecture.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/platforms/image_lookup.h"
#include "orca-apiserver/controllers/platforms/image_origins.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/image_copies.h"
#include "orca-apiserver/state/pushed_images.h"

#define SOON (10 * NS_PER_MS)
#define EVERY (2 * NS_PER_SEC)
#define LOOKUPS_MAX 16u
#define RETRIES_DOUBLED 8u /* from two seconds to about eight minutes */

struct subject { /* a revision */
  struct platforms *owner;
  char key[KEY_MAX];
  int64_t created_ms; /* a deleted service may have had the same number */
  struct image_lookup *lookup;
  bool storing, wanted;
  unsigned tries;
  int64_t next_try;
};

struct platforms {
  struct controller controller;
  const struct controller_context *ctx;
  struct api_smap subjects; /* by their keys */
  unsigned busy;            /* subjects with a lookup or a transaction */
  bool mixed;               /* the cluster had several architectures at the last run */
  struct image_origins origins;
};

/* ---- the result ---- */

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct subject *s = arg;
  (void)revision;
  s->storing = false;
  if (!s->owner) {
    free(s);
    return;
  }
  if (!succeeded && !err) /* a record has changed meanwhile */
    s->next_try = 0;
  s->owner->busy--;
  controller_run_within(&s->owner->controller, SOON);
}

/* Copies of a manually built image have no tag, so the tag is lost with the node that built it. The image in use then stays. */
static void find_previous_image(const struct controller_context *ctx, const Model__Revision *revision, size_t container,
                                struct image_finding *finding, struct storec_txn *txn) {
  const Model__Rollout *rollout = api_cache_rollout(ctx->cache, revision->project, revision->name);
  const Model__Revision *previous =
      api_cache_revision(ctx->cache, revision->project, revision->name, rollout ? rollout->stable_revision : revision->number - 1);
  if (!previous || !previous->spec || container > previous->spec->n_containers || *finding->local || finding->is_resolved ||
      !image_finding_needs_registry(finding))
    return;
  if (strcmp(container_image(previous->spec, container), finding->name) != 0 || !revision_manual_image_id(ctx->cache, previous, container))
    return;

  const Model__RevisionStatus *status = api_cache_revision_status(ctx->cache, previous->project, previous->name, previous->number);
  api_text_copy(finding->local, sizeof finding->local, revision_resolved_image(status, container_name(previous->spec, container)));
  api_text_copy(finding->local_node, sizeof finding->local_node, PB_STR(status->node));
  writer_service_event(ctx->writer, txn, NULL, "image.not_pulled", revision->project, revision->name,
                       "no registry or connected node has the tag %.200s, so the image of revision %llu is kept", finding->name,
                       (unsigned long long)previous->number);
}

static void resolve_local_images(const struct controller_context *ctx, const Model__Revision *revision, const struct image_finding *findings,
                                 struct storec_txn *txn) {
  const Model__ServiceSpec *spec = revision->spec;
  char key[KEY_MAX];
  uint64_t mod;
  bool changed = false;
  key_numbered(key, KEY_REVISION_STATUS, revision->project, revision->name, revision->number);
  Model__RevisionStatus *status = api_copy_or_new(api_record_at(ctx->cache, API_REVISION_STATUS, key, &mod), &model__revision_status__descriptor);
  size_t size = status->n_containers;
  for (size_t n = 0; n <= spec->n_containers; n++) {
    struct image_finding finding = findings[n];
    find_previous_image(ctx, revision, n, &finding, txn);
    if (!image_finding_is_local(&finding) || revision_resolved_image(status, container_name(spec, n)))
      continue;

    /* Only an image without a digest, found under its tag, is certainly the current local build. */
    if (!image_ref_is_id(findings[n].local))
      api_set_text(&status->pull_error, *finding.error ? finding.error : "no response from the registry");

    changed = true;
    if (n) {
      Model__Pair *pair = ARRAY_PUSH(status->containers, status->n_containers, size) = pb_new(&model__pair__descriptor);
      pair->key = xstrdup(container_name(spec, n));
      pair->value = xstrdup(finding.local);
    } else {
      api_set_text(&status->image, finding.local);
      api_set_text(&status->node, finding.local_node);
      PB_SET(status, resolved_ms, controller_now_ms(ctx));
    }
  }
  if (changed)
    api_put_at(txn, key, mod, &status->base);
  pb_free(status);
}

static void add_result(const struct subject *s, const struct image_finding *findings, size_t count, struct storec_txn *txn) {
  const struct controller_context *ctx = s->owner->ctx;
  uint64_t mod;
  const Model__Revision *revision = api_record_at(ctx->cache, API_REVISIONS, s->key, &mod);
  if (!revision || revision->created_ms != s->created_ms || revision->spec->n_containers + 1 != count)
    return;
  if (!revision->spec->has_pull || revision->spec->pull == MODEL__PULL_POLICY__PULL_IF_ABSENT) /* the others allow no copy from another node */
    resolve_local_images(ctx, revision, findings, txn);
  Model__Revision changed = *revision; /* shares its parts */
  changed.platforms = image_findings_platforms(findings, count);
  const Model__ImagePlatforms *before = revision->platforms;
  bool knows_less = changed.platforms->error && before && (!before->error || (before->known && !changed.platforms->known));
  if (knows_less || pb_equal((const ProtobufCMessage *)before, &changed.platforms->base))
    storec_if_mod_revision(txn, s->key, mod);
  else
    api_put_at(txn, s->key, mod, &changed.base);
  pb_free(changed.platforms);
}

static void on_findings(void *arg, const struct image_finding *findings, size_t count) {
  struct subject *s = arg;
  const struct controller_context *ctx = s->owner->ctx;
  struct storec_txn *txn = storec_txn_new();
  s->lookup = NULL;
  s->next_try = loop_now(ctx->loop) + (EVERY << (s->tries < RETRIES_DOUBLED ? s->tries : RETRIES_DOUBLED));
  s->tries++;
  add_result(s, findings, count, txn);
  if (storec_txn_ops(txn)) {
    s->storing = true;
    ctx->store->commit(ctx->host, txn, on_stored, s);
  } else {
    storec_txn_free(txn);
    on_stored(s, true, 0, NULL);
  }
}

/* ---- which revisions are due ---- */

static bool lacks_image(const Model__InstanceStatus *status) {
  if (status && status->phase == MODEL__PHASE__PHASE_FAILED && strncmp(PB_STR(status->reason), "image ", 6) == 0)
    return true;
  for (size_t n = 0; status && n < status->n_containers; n++)
    if (status->containers[n]->phase == MODEL__PHASE__PHASE_FAILED && strncmp(PB_STR(status->containers[n]->reason), "image ", 6) == 0)
      return true;
  return false;
}

static bool is_mixed(const struct api_cache *cache) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  uint32_t present = 0;
  for (const Model__NodeStatus *status; (status = api_next(&all));)
    present |= architecture_parse(status->arch);
  return architecture_is_mixed(present);
}

static void consider(struct platforms *p, const char *project, const char *name, uint64_t number, bool has_failed) {
  const Model__Revision *revision = api_cache_revision(p->ctx->cache, project, name, number);
  char key[KEY_MAX];
  if (!revision || !revision->spec || !architecture_matters(revision->spec) || (!has_failed && revision->platforms && !revision->platforms->error))
    return;
  key_numbered(key, KEY_REVISIONS, project, name, number);
  struct subject *s = api_smap_record(&p->subjects, key, sizeof *s);
  s->wanted = true;
  if (s->lookup || s->storing)
    return;
  if (!s->owner || s->created_ms != revision->created_ms) {
    *s = (struct subject){.owner = p, .created_ms = revision->created_ms, .wanted = true};
    memcpy(s->key, key, sizeof key);
  }
  if (p->busy < LOOKUPS_MAX && s->next_try <= loop_now(p->ctx->loop)) {
    p->busy++;
    s->lookup = image_lookup_start(p->ctx, revision, s->tries, on_findings, s);
  }
}

bool platforms_look_up(const struct controller_set *set, const Model__Revision *revision) {
  struct platforms *p = controllers_find(set, &platforms_controller);
  if (!p)
    return false;

  char key[KEY_MAX];
  key_numbered(key, KEY_REVISIONS, revision->project, revision->name, revision->number);
  consider(p, revision->project, revision->name, revision->number, true);
  const struct subject *s = api_smap_get(&p->subjects, key);
  return s && (s->lookup || s->storing || !s->tries);
}

static void consider_all(struct platforms *p) {
  const struct api_cache *cache = p->ctx->cache;
  struct api_records statuses = api_records(cache, API_INSTANCE_STATUS), instances = api_records(cache, API_INSTANCES),
                     services = api_records_with_sandboxes(cache, API_SERVICES), jobs = api_records_with_sandboxes(cache, API_JOBS);
  for (const Model__InstanceStatus *status; (status = api_next(&statuses));) {
    const Model__Instance *one =
        lacks_image(status) ? api_cache_instance(cache, PB_STR(status->project), PB_STR(status->service), status->number) : NULL;
    if (one)
      consider(p, one->project, one->service, one->revision, true);
  }
  if (!(p->mixed = is_mixed(cache)))
    return;
  for (const Model__Instance *one; (one = api_next(&instances));)
    consider(p, PB_STR(one->project), PB_STR(one->service), one->revision, false);
  for (const Model__Service *service; (service = api_next(&services));)
    consider(p, PB_STR(service->project), PB_STR(service->name), service->revision, false);
  for (const Model__Job *job; (job = api_next(&jobs));)
    consider(p, PB_STR(job->project), PB_STR(job->name), job->revision, false);
}

static void forget_unwanted(struct platforms *p) {
  for (size_t n = p->subjects.count; n-- > 0;) {
    struct subject *s = p->subjects.list[n].value;
    if (s->wanted || s->lookup || s->storing || s->next_try > loop_now(p->ctx->loop))
      s->wanted = false;
    else
      free(api_smap_take(&p->subjects, s->key));
  }
}

static void run(void *arg) {
  struct platforms *p = arg;
  if (p->ctx->store->is_connected(p->ctx->host) && p->ctx->nodes->can_connect(p->ctx->host) && controller_leads(p->ctx)) {
    consider_all(p);
    image_origins_step(&p->origins);
  }
  forget_unwanted(p);
  controller_run_in(&p->controller, EVERY);
}

/* ---- life ---- */

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct platforms *p = arg;
  (void)key;
  bool is_new = now && !old && (kind == API_REVISIONS || kind == API_INSTANCES || kind == API_NODE_STATUS);
  if ((is_new && (p->mixed || kind == API_NODE_STATUS)) || (kind == API_INSTANCE_STATUS && lacks_image((const void *)now)))
    controller_run_within(&p->controller, SOON);
}

static void subject_free(void *value) {
  struct subject *s = value;
  image_lookup_cancel(s->lookup);
  s->owner = NULL;
  if (!s->storing) /* else on_stored() does */
    free(s);
}

static void stop(void *arg) {
  struct platforms *p = arg;
  image_origins_fini(&p->origins);
  api_smap_clear(&p->subjects, subject_free);
}

static void start(void *arg) {
  struct platforms *p = arg;
  p->ctx = p->controller.ctx;
  p->origins.controller = &p->controller;
  controller_run_in(&p->controller, EVERY);
}

const struct controller_ops platforms_controller = {
    .size = sizeof(struct platforms),
    .start = start,
    .run = run,
    .stop = stop,
    .changed = on_changed,
    .not_stored = "failed to store a revision's image origins",
};
