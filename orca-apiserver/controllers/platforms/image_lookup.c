#include "orca-apiserver/controllers/platforms/image_lookup.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-apiserver/access/registries.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/image_copies.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define NODE_TIMEOUT (1500 * NS_PER_MS) /* an instance without its image is given up after three seconds */
#define REGISTRY_TIMEOUT (60 * NS_PER_SEC)

struct question {
  struct image_lookup *lookup;
  struct bus_call *call;
  char node[64];
  bool answered;
};

struct image_lookup {
  const struct controller_context *ctx;
  char project[64];
  struct image_finding *findings;
  char **names; /* of the findings */
  size_t count;
  struct question *questions; /* one for each node */
  size_t question_count, waiting;
  unsigned turn;
  bool asks_registry;
  struct loop_timer timer; /* the next step */
  image_lookup_fn *done;
  void *arg;
};

void image_lookup_cancel(struct image_lookup *l) {
  if (!l)
    return;
  for (size_t n = 0; n < l->question_count; n++)
    bus_call_cancel(l->questions[n].call);
  loop_timer_cancel(l->ctx->loop, &l->timer);
  free(l->questions);
  free(l->names);
  free(l->findings);
  free(l);
}

static void end_question(void *arg, const struct err *why) {
  struct question *q = arg;
  (void)why; /* the findings then say that nobody has described the image */
  q->call = NULL;
  if (!--q->lookup->waiting)
    loop_timer_in(q->lookup->ctx->loop, &q->lookup->timer, 0);
}

static void on_answer(void *arg, const uint8_t *body, size_t len) {
  struct question *q = arg;
  struct image_lookup *l = q->lookup;
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, NULL);
  q->answered = reply && reply->body_case == NODE__REPLY__BODY_IMAGES && reply->images->n_images == l->count;
  for (size_t n = 0; q->answered && n < l->count; n++)
    if (l->asks_registry)
      image_finding_add_registry(&l->findings[n], reply->images->images[n]);
    else
      image_finding_add_node(&l->findings[n], q->node, reply->images->images[n]);
  pb_free(reply);
  end_question(q, NULL);
}

static void ask(struct question *q, Node__LookAtImages *what, int64_t timeout_ns) {
  static const struct bus_call_ops ops = {.done = on_answer, .failed = end_question};
  struct image_lookup *l = q->lookup;
  struct bus_conn *agent = l->ctx->nodes->agent(l->ctx->host, q->node);
  what->images = l->names;
  what->n_images = l->count;
  if (agent && (q->call = bus_call(agent, NODE_CALL(LOOK_AT_IMAGES, look_at_images, what), timeout_ns, &ops, q)))
    l->waiting++;
}

static void add_login(const struct image_lookup *l, const char *image, Node__LookAtImages *what) {
  struct image_ref ref;
  struct err err;
  struct buf password = BUF_INIT(REGISTRY_PASSWORD_MAX + 1);
  const Model__Registry *registry = image_ref_parse(image, &ref) == 0 ? registry_for(l->ctx->cache, l->project, ref.registry) : NULL;
  if (!registry)
    return;
  if (registry_password(l->ctx->cache, l->ctx->keyring, registry, &password, &err) == 0) {
    Node__RegistryLogin *login = what->logins[what->n_logins++] = pb_new(&node__registry_login__descriptor);
    login->host = xstrdup(ref.registry);
    login->username = xstrdup(PB_STR(registry->username));
    login->password = xstrdup(buf_str(&password));
  } else {
    log_warn("querying a registry without its credentials", "host", ref.registry, "error", err.msg);
  }
  buf_wipe(&password);
}

static struct question *choose_asker(const struct image_lookup *l) {
  for (size_t n = 0; n < l->question_count; n++) {
    struct question *q = &l->questions[(l->turn + n) % l->question_count];
    if (q->answered)
      return q;
  }
  return NULL;
}

static void ask_registries(struct image_lookup *l) {
  Node__LookAtImages what = NODE__LOOK_AT_IMAGES__INIT;
  struct question *asker = choose_asker(l);
  bool needed = false;
  what.logins = xcalloc(l->count, sizeof(Node__RegistryLogin *));
  for (size_t n = 0; n < l->count; n++)
    if (image_finding_needs_registry(&l->findings[n])) {
      needed = true;
      add_login(l, l->names[n], &what);
    }
  PB_SET(&what, in_registry, true);
  if (needed && asker)
    ask(asker, &what, REGISTRY_TIMEOUT);
  for (size_t n = 0; n < what.n_logins; n++) {
    crypto_wipe(what.logins[n]->password, strlen(what.logins[n]->password));
    pb_free(what.logins[n]);
  }
  free(what.logins);
}

static void on_timer(void *arg) {
  struct image_lookup *l = arg;
  if (!l->asks_registry) {
    l->asks_registry = true;
    ask_registries(l);
  }
  if (l->waiting)
    return;
  l->done(l->arg, l->findings, l->count);
  image_lookup_cancel(l);
}

static void add_findings(struct image_lookup *l, const Model__Revision *revision) {
  const Model__RevisionStatus *status = api_cache_revision_status(l->ctx->cache, revision->project, revision->name, revision->number);
  l->count = revision->spec->n_containers + 1;
  l->findings = xcalloc(l->count, sizeof *l->findings);
  l->names = xcalloc(l->count, sizeof *l->names);
  for (size_t n = 0; n < l->count; n++) {
    const char *resolved = revision_resolved_image(status, container_name(revision->spec, n));
    const char *name = resolved ? resolved : container_image(revision->spec, n);
    l->findings[n].is_resolved = resolved != NULL;
    l->names[n] = l->findings[n].name;
    snprintf(l->names[n], sizeof l->findings->name, "%.519s", image_ref_is_built(name) ? strchr(name, '@') + 1 : name);
  }
}

struct image_lookup *image_lookup_start(const struct controller_context *ctx, const Model__Revision *revision, unsigned turn, image_lookup_fn *done,
                                        void *arg) {
  struct api_records nodes = api_records(ctx->cache, API_NODES);
  struct image_lookup *l = xcalloc(1, sizeof *l);
  *l = (struct image_lookup){.ctx = ctx, .turn = turn, .timer = {.cb = on_timer, .arg = l}, .done = done, .arg = arg};
  snprintf(l->project, sizeof l->project, "%.63s", revision->project);
  add_findings(l, revision);
  l->questions = xcalloc(nodes.count + 1, sizeof *l->questions);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    if (!node_takes_project(node, l->project))
      continue;
    struct question *q = &l->questions[l->question_count++];
    q->lookup = l;
    snprintf(q->node, sizeof q->node, "%.63s", node->name);
    ask(q, &(Node__LookAtImages)NODE__LOOK_AT_IMAGES__INIT, NODE_TIMEOUT);
  }
  if (!l->waiting)
    loop_timer_in(ctx->loop, &l->timer, 0);
  return l;
}
