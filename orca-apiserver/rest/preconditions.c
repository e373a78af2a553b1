#include "orca-apiserver/rest/preconditions.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define HASH_BYTES 12
#define SEPARATORS ", \t"

/* The current configuration of a service or job. Borrowed from the cache. */
struct version {
  const Model__Service *service; /* NULL for a job */
  const Model__Revision *revision;
  int64_t created_ms;
  char key[KEY_MAX];
  uint64_t mod;
};

static bool find_version(const struct api_cache *cache, const char *project, const char *name, struct version *version) {
  *version = (struct version){0};
  version->service = api_cache_service(cache, project, name, &version->mod);
  if (version->service) {
    version->revision = api_cache_revision(cache, project, name, version->service->revision);
    version->created_ms = version->service->created_ms;
    key_service(version->key, KEY_SERVICES, project, name);
    return true;
  }

  const Model__Job *job = api_cache_job(cache, project, name, &version->mod);
  if (!job)
    return false;

  version->revision = api_cache_revision(cache, project, name, job->revision);
  version->created_ms = job->created_ms;
  key_service(version->key, KEY_JOBS, project, name);
  return true;
}

static bool builds_repository(const Model__Revision *revision) {
  return revision && revision->spec && revision->spec->build && *PB_STR(revision->spec->build->repo);
}

/* The caller frees the tag, which includes its quotes. */
static char *format_tag(const struct version *version, const char *project, const char *name) {
  AUTO_FREE char *spec_text = NULL;
  if (version->revision && version->revision->spec) {
    const Model__ServiceSpec declared = spec_with_declared_replicas(version->revision->spec, version->service);
    AUTO_JSON json_t *spec = allocated(spec_service_to_json(&declared));
    if (json_integer_value(json_object_get(spec, "replicas")) == 1) /* the default */
      json_object_del(spec, "replicas");
    if (builds_repository(version->revision))
      json_object_del(spec, "image");
    spec_text = allocated(json_dumps(spec, JSON_COMPACT | JSON_SORT_KEYS));
  }

  AUTO_FREE char *text = xasprintf("%s %" PRId64 " %s", version->key, version->created_ms, PB_STR(spec_text));
  uint8_t hash[32];
  char hex[2 * HASH_BYTES + 1];
  crypto_sha256(text, strlen(text), hash);
  crypto_hex(hash, HASH_BYTES, hex);
  return xasprintf("\"%s/%s:%s\"", project, name, hex);
}

char *preconditions_tag(const struct api_cache *cache, const char *project, const char *name) {
  struct version version;
  return find_version(cache, project, name, &version) ? format_tag(&version, project, name) : NULL;
}

void preconditions_add_etag(struct api_request *request, const char *project, const char *name, struct api_json *json) {
  assert(!request->etag);

  request->etag = preconditions_tag(&request->api->cache, project, name);
  if (request->etag)
    api_json_str(json, "etag", request->etag);
}

/* Unlike deploy_find_service(), also finds jobs. */
static const Model__DeployedService *find_entry(const Model__Deploy *deploy, const char *project, const char *name) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    if (strcmp(PB_STR(entry->project), project) == 0 && strcmp(PB_STR(entry->name), name) == 0)
      return entry;
  }
  return NULL;
}

static bool changes_configuration(const Model__Deploy *deploy, const Model__DeployedService *entry, const Model__Revision *current) {
  static const char *const actions[] = {"create", "update", "scale", "rollback"};
  if (strcmp(PB_STR(deploy->kind), "image") == 0)
    return !builds_repository(current);

  for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++)
    if (strcmp(PB_STR(entry->action), actions[i]) == 0)
      return true;
  return false;
}

/* The author comes from the deploy records: rollbacks, scaling and routing rules create no revision. */
static void reject_changed(struct api_request *request, const struct version *version, const char *project, const char *name) {
  const Model__Deploy *newest = NULL;
  const char *change = "";
  struct api_records deploys = api_records(&request->api->cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&deploys));) {
    const Model__DeployedService *entry = find_entry(deploy, project, name);
    if (!entry || !changes_configuration(deploy, entry, version->revision) || (newest && newest->order > deploy->order))
      continue;

    newest = deploy;
    change = *PB_STR(entry->changes) ? entry->changes : PB_STR(entry->action);
  }

  AUTO_FREE char *author = newest ? xasprintf(", most recently by %s (%s)", PB_STR(newest->by), change) : NULL;
  AUTO_FREE char *message = xasprintf("%s/%s was changed after you read it%s: reload it and apply your change again", project, name, PB_STR(author));
  api_fail_precondition(request, message);
}

/* Strong comparison: a weak tag never matches. */
static bool list_contains(const char *list, const char *tag) {
  while (*list) {
    size_t length = strcspn(list, SEPARATORS);
    if (length == strlen(tag) && memcmp(list, tag, length) == 0)
      return true;

    list += length;
    list += strspn(list, SEPARATORS);
  }
  return false;
}

static bool check_subject(struct api_request *request, const char *project, const char *name, struct storec_txn *txn) {
  struct version version;
  if (!api_request_sees(request, project) || !find_version(&request->api->cache, project, name, &version)) {
    AUTO_FREE char *message = xasprintf("%s/%s no longer exists: deploy without If-Match to create it again", project, name);
    api_fail_precondition(request, message);
    return false;
  }

  AUTO_FREE char *tag = format_tag(&version, project, name);
  if (strcmp(request->if_match, "*") != 0 && !list_contains(request->if_match, tag)) {
    reject_changed(request, &version, project, name);
    return false;
  }

  if (txn)
    storec_if_mod_revision(txn, version.key, version.mod);
  return true;
}

/* A deploy has no subject in its path, so every service or job that has a tag in the list must match. */
static bool check_listed_subjects(struct api_request *request, struct storec_txn *txn) {
  const char *list = request->if_match + strspn(request->if_match, SEPARATORS);
  do {
    char project[64], name[64];
    if (sscanf(list, "\"%63[a-z0-9-]/%63[a-z0-9-]", project, name) != 2) {
      api_fail_precondition(request, "If-Match: not the ETag of a service or job: send the tag unchanged, including its quotes");
      return false;
    }
    if (!check_subject(request, project, name, txn))
      return false;

    list += strcspn(list, SEPARATORS);
    list += strspn(list, SEPARATORS);
  } while (*list);
  return true;
}

bool preconditions_supported(const struct api_route *route) {
  static void (*const handlers[])(struct api_request *) = {
      api_post_deploy,      api_post_rehearsal, api_delete_service, api_post_scale,    api_post_stop,     api_post_start,
      api_post_pause,       api_post_resume,    api_post_restart,   api_post_redeploy, api_post_promote,  api_post_rollback,
      api_post_git_service, api_delete_job,     api_post_job_run,   api_post_job_stop, api_post_job_start};
  for (size_t i = 0; i < sizeof handlers / sizeof handlers[0]; i++)
    if (route->handler == handlers[i])
      return true;
  return false;
}

static int find_project(struct api_request *request, const char **project, struct err *err) {
  if (strstr(request->route->path, "/jobs/")) {
    const Model__Job *job = api_find_job_err(request, NULL, err);
    *project = job ? job->project : NULL;
  } else {
    const Model__Service *service = api_find_service_err(request, NULL, err);
    *project = service ? service->project : NULL;
  }
  return *project ? 0 : -1;
}

static bool check_still_stopped(struct api_request *request, struct storec_txn *txn) {
  uint64_t mod;
  const Model__Service *service = api_record(&request->api->cache, API_SERVICES, request->stopped_service, &mod);
  if (!service || !service->stopped || service->updated_ms != request->stopped_ms) {
    api_fail_precondition(request, "the service was changed or started after its data was copied");
    return false;
  }

  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, service->project, service->name);
  if (txn)
    storec_if_mod_revision(txn, key, mod);
  return true;
}

bool preconditions_check(struct api_request *request, struct storec_txn *txn) {
  if (*request->stopped_service)
    return check_still_stopped(request, txn);
  if (!request->if_match || !api_route_changes(request->route))
    return true;

  if (!preconditions_supported(request->route)) {
    api_fail_with(request, ERR_INVALID, "If-Match: %s does not support conditional requests: remove the header", request->route->path);
    return false;
  }
  if (request->route->handler == api_post_deploy || request->route->handler == api_post_rehearsal)
    return check_listed_subjects(request, txn);

  const char *project;
  struct err err;
  if (find_project(request, &project, &err) < 0) {
    api_fail(request, &err);
    return false;
  }
  return check_subject(request, project, request->param, txn);
}
