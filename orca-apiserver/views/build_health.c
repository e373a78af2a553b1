#include "orca-apiserver/views/build_health.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/records.h"

#define WEIGHT 45 /* the most important note: the service is still healthy */

static const char *headline(const Model__Build *build) {
  return *PB_STR(build->commit) ? "the newest commit failed to build" : "the newest build failed";
}

/* Returns the next build that build_unresolved_failure() reports. */
static const Model__Build *next_failure(const struct api_cache *cache, struct api_records *builds) {
  for (const Model__Build *build; (build = api_next(builds));)
    if (build->state == MODEL__BUILD_STATE__BUILD_FAILED && build == build_unresolved_failure(cache, build->project, build->service))
      return build;
  return NULL;
}

static const Model__Build *find_failure(const struct api_cache *cache, const char *project, const char *name) {
  if (*name)
    return build_unresolved_failure(cache, project, name);

  struct api_records builds = api_records_of_project(cache, API_BUILDS, project);
  return next_failure(cache, &builds);
}

void build_health_json(const struct api_cache *cache, const char *project, const char *name, struct api_json *json) {
  const Model__Build *build = find_failure(cache, project, name);
  if (!build) {
    api_json_null(json, "failed_build");
    return;
  }

  api_json_object(json, "failed_build");
  api_json_id(json, "service", build->project, build->service);
  api_json_u64(json, "number", build->number);
  api_json_str(json, "commit", PB_STR(build->commit));
  api_json_str(json, "subject", PB_STR(build->subject));
  api_json_time(json, "time", build->ended_ms);
  api_json_str(json, "summary", headline(build));
  api_json_str(json, "error", PB_STR(build->error));
  api_json_object_end(json);
}

static void add_failure(const Model__Build *build, struct health_summary *summary, struct api_json *problems) {
  if (!*PB_STR(build->sources)) /* repositories_health() summarizes the builds of a connected repository */
    health_summary_add(summary, WEIGHT, "%s/%s: %s", build->project, build->service, headline(build));

  char text[700];
  const char *commit = PB_STR(build->commit);
  AUTO_FREE char *whole =
      xasprintf("%s/%s: %s (build %" PRIu64 "%s%.10s): %s; see `orcactl build %s/%s --logs`", build->project, build->service, headline(build),
                build->number, *commit ? ", commit " : "", commit, PB_STR(build->error), build->project, build->service);
  api_message_copy(text, sizeof text, whole);
  api_json_str(problems, NULL, text);
}

void build_health_summary(struct health_summary *summary, const struct api_cache *cache, const struct api_principal *who, struct api_json *problems) {
  struct api_records builds = summary->project ? api_records_of_project(cache, API_BUILDS, summary->project) : api_records(cache, API_BUILDS);

  for (const Model__Build *build; (build = next_failure(cache, &builds));) {
    /* A service without any image already reports the failure as its error. */
    const Model__ServiceSpec *spec = build_spec(cache, build->project, build->service);
    bool is_reported = !spec->job && spec_awaits_build(spec);

    if (!is_reported && api_auth_sees(cache, who, build->project))
      add_failure(build, summary, problems);
  }
}
