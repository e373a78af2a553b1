#include "orca-apiserver/state/processes/revision_commit.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "orca-apiserver/state/records.h"

static struct commit commit_of_image(const struct api_cache *cache, const char *image) {
  const struct commit unknown = {"", ""};
  char project[64], name[64];
  if (!image_ref_is_built(image) || sscanf(image + strlen(IMAGE_REF_BUILT), "%63[^/]/%63[^:@]", project, name) != 2)
    return unknown;

  /* Revisions come first: several commits can give the same image, and all its containers must name the same one. */
  struct api_records revisions = api_records_of(cache, API_REVISIONS, project, name);
  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    if (revision->commit && revision->spec && strcmp(PB_STR(revision->spec->image), image) == 0)
      return (struct commit){revision->commit, PB_STR(revision->subject)};

  struct api_records builds = api_records_of(cache, API_BUILDS, project, name);
  for (const Model__Build *build; (build = api_next(&builds));)
    if (*PB_STR(build->commit) && strcmp(PB_STR(build->image), image) == 0)
      return (struct commit){build->commit, PB_STR(build->subject)};
  return unknown;
}

struct commit revision_commit(const struct api_cache *cache, const Model__Revision *revision) {
  if (revision && revision->commit)
    return (struct commit){revision->commit, PB_STR(revision->subject)};
  return commit_of_image(cache, revision && revision->spec ? PB_STR(revision->spec->image) : "");
}

void revision_set_commit(Model__Revision *revision, struct commit commit) {
  if (!*commit.id || revision->commit)
    return;

  api_set_text(&revision->commit, commit.id);
  api_set_text(&revision->subject, commit.subject);
}

void commit_json(struct commit commit, struct api_json *json) {
  if (!commit.id || !*commit.id)
    return;

  api_json_str(json, "commit", commit.id);
  api_json_str(json, "subject", commit.subject);
}
