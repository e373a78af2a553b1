#include "orca-apiserver/state/build_bases.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/pairs.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/image_copies.h"

/* For a repository this is its latest deployed build, so that a rollback of the base does not rebuild other services. */
static const char *current_id(const struct api_cache *cache, const char *project, const char *name) {
  const Model__ServiceSpec *spec = api_deployed_spec(cache, project, name);
  if (!spec)
    return NULL;

  const char *image = PB_STR(spec->image);
  struct api_records builds = api_records_of(cache, API_BUILDS, project, name);
  for (const Model__Build *build; spec->build && spec->build->repo && (build = api_next(&builds));)
    if (build_first_revision(cache, build))
      image = build->image;
  return built_image_id(image);
}

static const char *pending_id(const struct api_cache *cache, const char *project, const char *image) {
  struct api_records builds = api_records_of_project(cache, API_BUILDS, project);
  for (const Model__Build *build; (build = api_next(&builds));)
    if (strcmp(PB_STR(build->image), image) == 0)
      return built_image_id(image);
  return NULL;
}

int build_bases_resolve(const struct api_cache *cache, const Model__ServiceSpec *spec, const json_t *pending, Model__Build *record, struct err *err) {
  assert(!record->n_bases);

  const Model__Preview *preview = api_record(cache, API_PREVIEWS, spec->project, NULL);
  if (spec->build->n_images && preview && preview->fork)
    return err_set(err, ERR_DENIED, "a fork's build cannot use another service's image: push the branch to the project's repository");

  for (size_t i = 0; i < spec->build->n_images; i++) {
    const Model__Pair *base = spec->build->images[i];
    const char *image = json_text_or_null(pending, base->value);
    const char *id = image ? pending_id(cache, spec->project, image) : current_id(cache, spec->project, base->value);
    if (!id)
      return err_set(err, ERR_UNPROCESSABLE, "%s/%s builds on %s/%s, which has no built image: run `orcactl deploy %s` first", spec->project,
                     spec->name, spec->project, base->value, base->value);

    spec_pairs_add(&record->base, "bases", base->key, id);
  }
  return 0;
}

void build_bases_digest(const Model__Build *record, char sources[65]) {
  for (size_t i = 0; i < record->n_bases; i++) {
    AUTO_FREE char *text = xasprintf("%s %s %s", sources, record->bases[i]->key, record->bases[i]->value);
    uint8_t digest[32];
    crypto_sha256(text, strlen(text), digest);
    crypto_hex(digest, sizeof digest, sources);
  }
}

/* A rehearsal delays the image's first revision. 0: it has none. */
static int64_t available_ms(const struct api_cache *cache, const Model__Build *build) {
  const Model__Revision *revision = build_first_revision(cache, build);
  if (!revision)
    return 0;
  return revision->created_ms > build->ended_ms ? revision->created_ms : build->ended_ms;
}

bool build_bases_changed(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Build *build) {
  for (size_t i = 0; i < spec->build->n_images; i++) {
    const Model__Pair *base = spec->build->images[i];
    const char *current = current_id(cache, spec->project, base->value);
    const char *used = pairs_value(build->bases, build->n_bases, base->key);
    if (current && used && strcmp(current, used) != 0)
      return true;

    /* The build failed before it resolved this base. */
    const Model__Build *latest = api_build_last_good(cache, spec->project, base->value);
    if (current && !used && latest && available_ms(cache, latest) > build->ended_ms)
      return true;
  }
  return false;
}
