/* Images: one state per revision, shared by its instances on this node. The first agent that resolves a revision's image reports it; all others then
 * use the same image.
 *
 *   given (resolved before)   look; missing: look for the digest as an id (a local image whose tag has moved on, on the containerd image store),
 *                             pull NAME@digest; a local id, or a digest that no registry has, is fetched from a node that has it
 *   pushed                    look; missing: fetch it from a node that has it, whatever a registry has under its name
 *   always, forced            pull, look (a local build may stand in, unless the spec itself says always)
 *   if-absent                 look; missing: pull, look
 *   never                     look
 *
 * A prefetch takes the same steps for a revision that is about to start on this node. It has its own state, and resolves nothing. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-agent/core/core_internal.h"
#include "orca-agent/wasm/wasm_spec.h"

#define FIRST_RETRY INT64_C(1000000000)
#define QUICK_PULLS 10u /* in about four minutes */
#define SLOW_PULL_RETRY (300 * FIRST_RETRY)

static bool is_pushed(const struct agent_image *image, const Model__Revision *revision) {
  for (size_t n = 0; n < revision->n_pushed; n++)
    if (strcmp(PB_STR(revision->pushed[n]->value), image->ref) == 0)
      return true;
  return false;
}

static void set_source(struct agent_image *image, const Node__Assignment *a) {
  const Model__ServiceSpec *spec = a->revision->spec;
  const char *given = PB_STR(a->image);
  image->given = *given != 0;
  const char *ref = image->given ? given : PB_STR(spec->image);
  agent_copy(image->ref, sizeof image->ref, image_ref_is_built(ref) ? strchr(ref, '@') + 1 : ref);
  image->policy = spec->has_pull ? spec->pull : image_ref_floats(image->ref) ? MODEL__PULL_POLICY__PULL_ALWAYS : MODEL__PULL_POLICY__PULL_IF_ABSENT;
  if (PB_GET(a->revision, force_pull, false) && image->policy != MODEL__PULL_POLICY__PULL_NEVER)
    image->policy = MODEL__PULL_POLICY__PULL_ALWAYS;
  image->implicit = image->policy == MODEL__PULL_POLICY__PULL_ALWAYS && !(spec->has_pull && spec->pull == MODEL__PULL_POLICY__PULL_ALWAYS);
  if (image->given && (image->policy == MODEL__PULL_POLICY__PULL_ALWAYS || is_pushed(image, a->revision)))
    image->policy = MODEL__PULL_POLICY__PULL_IF_ABSENT; /* a digest doesn't change */
}

bool agent_image_is_of(const struct agent_image *image, const struct agent_instance *i) {
  const Model__Revision *revision = i->assigned ? i->assigned->revision : NULL;
  return revision && !image->prefetch && image->revision == revision->number && image->created_ms == revision->created_ms &&
         strncmp(image->spec_hash, PB_STR(revision->spec_hash), sizeof image->spec_hash - 1) == 0 && strcmp(image->service, i->service) == 0 &&
         strcmp(image->sidecar, i->sidecar) == 0 && strcmp(image->project, i->project) == 0;
}

struct agent_image *agent_image_for(struct agent_step *s, const struct agent_instance *i) {
  struct agent_core *core = s->core;
  const Node__Assignment *a = i->assigned;
  struct agent_image *image = NULL;
  for (size_t n = 0; n < core->image_count && !image; n++)
    if (agent_image_is_of(core->images[n], i))
      image = core->images[n];
  if (!image) {
    image = xcalloc(1, sizeof *image);
    agent_copy(image->project, sizeof image->project, i->project);
    agent_copy(image->service, sizeof image->service, i->service);
    agent_copy(image->sidecar, sizeof image->sidecar, i->sidecar);
    image->revision = a->revision->number;
    image->created_ms = a->revision->created_ms;
    agent_copy(image->spec_hash, sizeof image->spec_hash, a->revision->spec_hash);
    ARRAY_PUSH(core->images, core->image_count, core->image_size) = image;
    set_source(image, a);
    return image;
  }
  /* Another node has resolved the image: new containers use its result. */
  const char *given = PB_STR(a->image);
  bool busy = image->state == AGENT_IMAGE_INSPECTING || image->state == AGENT_IMAGE_PULLING;
  if (*given && !busy && strcmp(image->given ? image->ref : image->run, given) != 0) {
    set_source(image, a);
    image->state = AGENT_IMAGE_NEW;
    image->pulled = image->fallback = false;
  }
  return image;
}

bool agent_image_wanted(const struct agent_core *core, const struct agent_image *image) {
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    if (i->want == AGENT_WANT_RUN && agent_image_is_of(image, i))
      return true;
  }
  return image->op_id != 0 || image->prefetch;
}

void agent_image_free(struct agent_image *image) {
  pb_free(image->prefetch);
  free(image);
}

static const Model__Revision *revision_of(const struct agent_core *core, const struct agent_image *image) {
  if (image->prefetch)
    return image->prefetch->revision;

  for (size_t n = 0; n < core->count; n++)
    if (agent_image_is_of(image, core->instances[n]))
      return core->instances[n]->assigned->revision;
  return NULL;
}

/* Returns the revision that waits for the operation, and its image; NULL: there is none. */
static const Model__Revision *waiting_for(const struct agent_core *core, uint64_t op, const struct agent_image **ret_image) {
  for (size_t n = 0; n < core->image_count; n++)
    if (core->images[n]->op_id == op) {
      *ret_image = core->images[n];
      return revision_of(core, core->images[n]);
    }
  return NULL;
}

const char *agent_core_image_name(const struct agent_core *core, uint64_t op) {
  const struct agent_image *image;
  const Model__Revision *revision = waiting_for(core, op, &image);
  if (!revision)
    return NULL;
  return is_pushed(image, revision) ? image->ref : PB_STR(revision->spec->image);
}

const char *agent_core_image_platform(const struct agent_core *core, uint64_t op) {
  const struct agent_image *image;
  const Model__Revision *revision = waiting_for(core, op, &image);
  const Model__ContainerOptions *options = revision ? revision->spec->options : NULL;
  return options ? options->platform : NULL;
}

const char *agent_core_image_tag(const struct agent_core *core, uint64_t op) {
  const struct agent_image *image;
  const Model__Revision *revision = waiting_for(core, op, &image);
  if (!revision || !image->given || !strstr(image->ref, "@sha256:"))
    return NULL;
  const Model__ServiceSpec *spec = revision->spec;
  bool only_from_registry = strchr(PB_STR(spec->image), '@') || (spec->has_pull && spec->pull == MODEL__PULL_POLICY__PULL_ALWAYS);
  return only_from_registry ? NULL : PB_STR(spec->image);
}

static void request(struct agent_step *s, struct agent_image *image, enum agent_action_kind kind) {
  struct agent_action *act = agent_add_action(s, kind);
  if (!act)
    return;
  agent_copy(act->name, sizeof act->name, image->by_id ? strchr(image->ref, '@') + 1 : image->ref);
  act->op = image->op_id = ++s->core->next_op;
  image->progress[0] = 0;
  image->state = kind == AGENT_ACT_IMAGE_PULL ? AGENT_IMAGE_PULLING : AGENT_IMAGE_INSPECTING;
}

void agent_image_reconcile(struct agent_step *s, struct agent_image *image) {
  bool due = image->state == AGENT_IMAGE_NEW || (image->state == AGENT_IMAGE_FAILED && s->now.mono_ns >= image->next_try);
  if (s->core->docker != AGENT_DOCKER_UP || !due)
    return;
  image->state = AGENT_IMAGE_NEW; /* an image that is not needed any more needs no retry */
  if (!agent_image_wanted(s->core, image))
    return;
  image->pulled = image->fallback = image->by_id = false;
  request(s, image, image->policy == MODEL__PULL_POLICY__PULL_ALWAYS ? AGENT_ACT_IMAGE_PULL : AGENT_ACT_IMAGE_INSPECT);
}

void agent_image_mark_missing(struct agent_image *image) {
  if (image->state == AGENT_IMAGE_READY)
    image->state = AGENT_IMAGE_NEW;
}

void agent_image_docker_down(struct agent_image *image) {
  if (image->state == AGENT_IMAGE_INSPECTING || image->state == AGENT_IMAGE_PULLING)
    image->state = AGENT_IMAGE_NEW;
  image->op_id = 0;
}

static void on_failed(struct agent_step *s, struct agent_image *image, const char *why) {
  bool is_from_registry = (image->state == AGENT_IMAGE_PULLING || image->fallback) && !image_ref_is_id(image->ref);
  image->state = AGENT_IMAGE_FAILED;
  image->next_try = s->now.mono_ns + agent_backoff_failure(&image->failure, FIRST_RETRY);
  /* Registries count each attempt against their rate limit. */
  if (is_from_registry && image->failure.failures >= QUICK_PULLS)
    image->next_try = s->now.mono_ns + SLOW_PULL_RETRY;

  if (why != image->error)
    text_format_elided(image->error, sizeof image->error, "%s", why);
}

static void on_ready(struct agent_step *s, struct agent_image *image, const struct agent_event *ev) {
  image->state = AGENT_IMAGE_READY;
  image->failure.failures = 0;
  if (image->prefetch)
    return;

  agent_copy(image->health, sizeof image->health, ev->image_health);
  image->generated = ev->image_generated;
  image->takes_script = ev->image_takes_script;
  bool is_id = image_ref_is_id(image->ref); /* the image may have another one in this node's image store */
  if (image->given) {
    agent_copy(image->run, sizeof image->run, image->by_id || is_id ? ev->image_id : image->ref);
    return;
  }
  /* An image can have several digests, and the masters take only the one that the spec names. */
  const char *pinned = strchr(image->ref, '@'), *digest = ev->image_digest;
  if (pinned && digest && !strstr(digest, pinned))
    digest = image->ref;
  agent_copy(image->run, sizeof image->run, digest ? digest : ev->image_id);
  struct agent_action *act = agent_add_action(s, AGENT_ACT_RESOLVED);
  if (!act)
    return;
  agent_copy(act->project, sizeof act->project, image->project);
  agent_copy(act->service, sizeof act->service, image->service);
  agent_copy(act->container, sizeof act->container, image->sidecar);
  act->number = image->revision;
  act->created_ms = image->created_ms;
  agent_copy(act->name, sizeof act->name, is_id ? image->ref : image->run);
  if (image->fallback && digest)
    agent_copy(act->text, sizeof act->text, image->error);
}

/* The containerd image store gives local builds a digest as well, equal to the image's id. */
bool agent_image_may_be_local(const char *id, const char *digest) {
  const char *at = digest ? strchr(digest, '@') : NULL;
  return !at || strcmp(at + 1, id) == 0;
}

/* The local image may be older than the one in the registry: record that the pull failed. */
static void warn_not_pulled(struct agent_step *s, const struct agent_image *image) {
  for (size_t n = 0; n < s->core->count; n++) {
    const struct agent_instance *i = s->core->instances[n];
    if (!agent_image_is_of(image, i))
      continue;
    agent_add_event(s, i, "image.not_pulled", "warn", "using the local image %.100s because the pull failed: %.100s", image->ref, image->error);
    return;
  }
}

static void on_inspected(struct agent_step *s, struct agent_image *image, const struct agent_event *ev) {
  if (ev->code == ERR_NONE) {
    /* Only a local build can replace a failed pull; an image from a registry must be pulled again. */
    bool is_published = ev->image_was_pulled || (ev->image_digest && image_error_is_rate_limit(image->error));
    if (image->fallback && (is_published || !agent_image_may_be_local(ev->image_id, ev->image_digest))) {
      on_failed(s, image, image->error);
      return;
    }
    if (image->fallback && ev->image_digest)
      warn_not_pulled(s, image);
    on_ready(s, image, ev);
  } else if (ev->code != ERR_NOT_FOUND) {
    on_failed(s, image, ev->text);
  } else if (image->fallback) {
    on_failed(s, image, image->error);
  } else if (image->given && !image->by_id && strstr(image->ref, "@sha256:")) {
    image->by_id = true;
    request(s, image, AGENT_ACT_IMAGE_INSPECT);
  } else if (image->pulled) {
    on_failed(s, image, "the image is missing after the pull");
  } else if (image->policy == MODEL__PULL_POLICY__PULL_NEVER) {
    on_failed(s, image, "the image is not on this node, and pull = \"never\"");
  } else {
    image->by_id = false;
    request(s, image, AGENT_ACT_IMAGE_PULL);
  }
}

static void on_pulled(struct agent_step *s, struct agent_image *image, const struct agent_event *ev) {
  if (ev->code == ERR_NONE) {
    image->pulled = true;
    request(s, image, AGENT_ACT_IMAGE_INSPECT);
  } else if (image->implicit && !image->given) {
    text_format_elided(image->error, sizeof image->error, "%s", ev->text);
    image->fallback = true;
    request(s, image, AGENT_ACT_IMAGE_INSPECT);
  } else {
    on_failed(s, image, ev->text);
  }
}

void agent_image_event(struct agent_step *s, const struct agent_event *ev) {
  struct agent_core *core = s->core;
  struct agent_image *image = NULL;
  for (size_t n = 0; n < core->image_count && !image; n++)
    if (ev->op && core->images[n]->op_id == ev->op)
      image = core->images[n];
  if (!image)
    return;
  if (ev->kind == AGENT_EV_IMAGE_PROGRESS) {
    agent_copy(image->progress, sizeof image->progress, ev->text);
    return;
  }
  image->op_id = 0;
  if (ev->code == ERR_UNAVAILABLE || ev->code == ERR_CANCELLED)
    on_failed(s, image, ev->text);
  else if (ev->kind == AGENT_EV_IMAGE_INSPECTED)
    on_inspected(s, image, ev);
  else
    on_pulled(s, image, ev);
}

/* ---- prefetches ---- */

static void report_prefetch(struct agent_step *s, uint64_t op, const char *error) {
  struct agent_action *act = agent_add_action(s, AGENT_ACT_PREFETCHED);
  if (!act)
    return;
  act->op = op;
  text_format_elided(act->text, sizeof act->text, "%s", error);
}

static int check_prefetch(const struct agent_core *core, const Node__Assignment *a, struct err *err) {
  if (!a->revision || !a->revision->spec)
    return err_set(err, ERR_INVALID, "the request has no spec");
  return agent_assignment_check(core, a, err);
}

void agent_prefetch_start(struct agent_step *s, const struct agent_event *ev) {
  struct agent_core *core = s->core;
  struct err err;
  AUTO_PB Node__Assignment *a = (Node__Assignment *)pb_clone(&ev->assignment->base);
  wasm_spec_expand(a, core->wasm_image);
  if (check_prefetch(core, a, &err) < 0) {
    report_prefetch(s, ev->op, err.msg);
    return;
  }

  struct agent_image *image = xcalloc(1, sizeof *image);
  set_source(image, a);
  image->prefetch = TAKE(a);
  image->prefetch_op = ev->op;
  ARRAY_PUSH(core->images, core->image_count, core->image_size) = image;
}

/* Returns the error of a prefetch that has ended, "" after a success, and otherwise NULL. */
static const char *prefetch_result(const struct agent_core *core, const struct agent_image *image) {
  if (!image->prefetch)
    return NULL;
  if (image->state == AGENT_IMAGE_READY)
    return "";
  if (image->state == AGENT_IMAGE_FAILED)
    return *image->error ? image->error : "Docker reported no cause";
  return core->docker == AGENT_DOCKER_DOWN ? "Docker is not responding" : NULL;
}

void agent_prefetches_finish(struct agent_step *s) {
  struct agent_core *core = s->core;
  size_t kept = 0;
  for (size_t n = 0; n < core->image_count; n++) {
    struct agent_image *image = core->images[n];
    const char *result = prefetch_result(core, image);
    if (!result) {
      core->images[kept++] = image;
      continue;
    }

    report_prefetch(s, image->prefetch_op, result);
    agent_image_free(image);
  }
  core->image_count = kept;
}
