#include "common/spec/rules/spec_inherit.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/ids.h"
#include "common/spec/pairs.h"
#include "common/spec/rollout/routing_change.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec.h"

#define FILES_USER "secret_files_user"
#define FILES_MODE "secret_files_mode"

const char *spec_parent_problem(const Model__ServiceSpec *parent) {
  if (parent->job)
    return "is a job";
  if (spec_is_wasm(parent))
    return "is a WebAssembly service";
  return spec_inherits(parent) ? "inherits from another service" : NULL;
}

/* ---- what a parent passes on ---- */

/* A tag can name another image in each revision that has its own containers. */
static uint64_t image_revision(const Model__Revision *parent) {
  const char *image = PB_STR(parent->spec->image);
  return *image && !strchr(image, '@') ? revision_of_containers(parent) : 0;
}

static void digest_of(const Model__Revision *parent, char out[65]) {
  const Model__ServiceSpec *from = parent->spec;
  Model__Inherited origin = MODEL__INHERITED__INIT;
  PB_SET(&origin, image_revision, image_revision(parent));

  Model__ServiceSpec passed = MODEL__SERVICE_SPEC__INIT; /* shares its parts */
  passed.inherited = &origin;
  passed.image = from->image;
  passed.has_pull = from->has_pull;
  passed.pull = from->pull;
  passed.env = from->env;
  passed.n_env = from->n_env;
  passed.secret_files = from->secret_files;
  passed.n_secret_files = from->n_secret_files;
  passed.secret_files_user = from->secret_files_user;
  passed.secret_files_mode = from->secret_files_mode;
  spec_hash(&passed, out);
}

bool spec_follows(const Model__ServiceSpec *child, const Model__Revision *parent) {
  if (!child || !child->inherited || !parent || !parent->spec || strcmp(PB_STR(child->inherit), PB_STR(parent->name)) != 0)
    return false;

  char digest[65];
  digest_of(parent, digest);
  return strcmp(PB_STR(child->inherited->digest), digest) == 0;
}

/* ---- resolving ---- */

static void inherit_env(Model__ServiceSpec *child, const Model__ServiceSpec *parent) {
  size_t own = child->n_env;
  PB_SET(child->inherited, own_env, (uint32_t)own);

  child->env = xreallocarray(child->env, own + parent->n_env + 1, sizeof(Model__Pair *));
  for (size_t i = 0; i < parent->n_env; i++)
    if (!pairs_find(child->env, own, PB_STR(parent->env[i]->key)))
      child->env[child->n_env++] = (void *)pb_clone(&parent->env[i]->base);
}

static void inherit_secret_files(Model__ServiceSpec *child, const Model__ServiceSpec *parent) {
  size_t own = child->n_secret_files;
  PB_SET(child->inherited, own_secret_files, (uint32_t)own);

  child->secret_files = xreallocarray(child->secret_files, own + parent->n_secret_files + 1, sizeof(char *));
  for (size_t i = 0; i < parent->n_secret_files; i++)
    if (!names_contain(child->secret_files, own, parent->secret_files[i]))
      child->secret_files[child->n_secret_files++] = xstrdup(parent->secret_files[i]);
}

static void inherit_text(Model__Inherited *inherited, const char *key, char **own, const char *of_parent) {
  if (*own || !of_parent)
    return;

  *own = xstrdup(of_parent);
  inherited->keys = xreallocarray(inherited->keys, inherited->n_keys + 1, sizeof(char *));
  inherited->keys[inherited->n_keys++] = xstrdup(key);
}

Model__ServiceSpec *spec_resolve_inherit(const Model__ServiceSpec *child, const Model__Revision *parent) {
  assert(spec_inherits(child) && parent->spec);
  const Model__ServiceSpec declared = spec_declared(child), *from = parent->spec;
  Model__ServiceSpec *spec = (void *)pb_clone(&declared.base);
  assert(!spec->image);

  char digest[65];
  digest_of(parent, digest);
  spec->inherited = pb_new(&model__inherited__descriptor);
  spec->inherited->digest = xstrdup(digest);
  PB_SET(spec->inherited, image_revision, image_revision(parent));

  spec->image = from->image ? xstrdup(from->image) : NULL;
  spec->has_pull = from->has_pull;
  spec->pull = from->pull;
  inherit_env(spec, from);
  inherit_secret_files(spec, from);
  inherit_text(spec->inherited, FILES_USER, &spec->secret_files_user, from->secret_files_user);
  inherit_text(spec->inherited, FILES_MODE, &spec->secret_files_mode, from->secret_files_mode);
  return spec;
}

/* ---- other forms ---- */

Model__ServiceSpec spec_declared(const Model__ServiceSpec *spec) {
  const Model__Inherited *inherited = spec->inherited;
  Model__ServiceSpec declared = spec_with_inherited(spec);
  if (!inherited)
    return declared;

  declared.image = NULL;
  declared.has_pull = false;
  declared.pull = MODEL__PULL_POLICY__PULL_IF_ABSENT;
  if (inherited->own_env < declared.n_env)
    declared.n_env = inherited->own_env;
  if (inherited->own_secret_files < declared.n_secret_files)
    declared.n_secret_files = inherited->own_secret_files;
  if (names_contain(inherited->keys, inherited->n_keys, FILES_USER))
    declared.secret_files_user = NULL;
  if (names_contain(inherited->keys, inherited->n_keys, FILES_MODE))
    declared.secret_files_mode = NULL;
  return declared;
}

Model__ServiceSpec spec_with_inherited(const Model__ServiceSpec *spec) {
  Model__ServiceSpec all = *spec;
  all.inherited = NULL;
  return all;
}

Model__ServiceSpec *spec_flattened(const Model__ServiceSpec *stored) {
  Model__ServiceSpec flat = spec_with_inherited(stored);
  flat.inherit = NULL;
  return (void *)pb_clone(&flat.base);
}
