#include "orca-apiserver/team/team_policy.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/state/route_claims.h"

bool team_protects_preview(const struct api_cache *cache, const Model__Preview *preview, const char *name) {
  if (!preview)
    return false;
  if (preview->data && project_preview_data(cache, PB_STR(preview->from)) != MODEL__PREVIEW_DATA_ACCESS__PREVIEW_DATA_PUBLIC)
    return true;

  struct api_records services = api_records_of_project(cache, API_SERVICES, PB_STR(preview->from));
  for (const Model__Service *service; (service = api_next(&services));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    if (team_auth_covers_previews(spec) || (spec && team_auth_is_on(spec->proxy) && strcmp(service->name, name) == 0))
      return true;
  }

  struct api_records jobs = api_records_of_project(cache, API_JOBS, PB_STR(preview->from));
  for (const Model__Job *job; (job = api_next(&jobs));)
    if (team_auth_covers_previews(api_spec(cache, job->project, job->name, job->revision)))
      return true;
  return false;
}

bool team_protects(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  return spec && (team_auth_is_on(spec->proxy) ||
                  team_protects_preview(cache, api_record(cache, API_PREVIEWS, PB_STR(spec->project), NULL), PB_STR(spec->name)));
}

static bool lacks_login(const Model__ServiceSpec *spec, const Model__ServiceSpec *from) {
  return from && team_auth_is_on(from->proxy) && !team_auth_is_on(spec->proxy);
}

static bool lacks_preview_login(const Model__ServiceSpec *spec, const Model__ServiceSpec *from) {
  return team_auth_covers_previews(from) && !team_auth_covers_previews(spec);
}

void team_inherit_login(Model__Revision *revision, const Model__ServiceSpec *from) {
  Model__ServiceSpec *spec = revision->spec;
  if (lacks_login(spec, from)) {
    team_auth_turn_on(&spec->proxy);
    PB_SET(revision, login_inherited, true);
  }
  if (!lacks_preview_login(spec, from))
    return;

  if (!spec->preview)
    spec->preview = pb_new(&model__preview_rules__descriptor);
  PB_SET(spec->preview, auth, MODEL__PROXY_AUTH__PROXY_AUTH_TEAM);
}

static void drop_inherited_login(Model__Revision *revision) {
  static const Model__ProxyRules none = MODEL__PROXY_RULES__INIT;
  Model__ServiceSpec *spec = revision->spec;
  if (!revision->login_inherited || !team_auth_is_on(spec->proxy))
    return;

  PB_SET(revision, login_inherited, false);
  spec->proxy->has_auth = false;
  const char *own = forward_auth_url(spec->proxy);
  char *url = own ? xstrdup(own) : NULL;
  free(spec->proxy->forward_auth);
  spec->proxy->forward_auth = url;
  if (pb_equal(&spec->proxy->base, &none.base))
    pb_free(TAKE(spec->proxy));
}

Model__Revision *team_rollback_target(const struct api_cache *cache, const Model__Service *service, uint64_t number) {
  const Model__Revision *stored = api_cache_revision(cache, service->project, service->name, number);
  assert(stored && stored->spec);

  Model__Revision *target = (void *)pb_clone(&stored->base);
  drop_inherited_login(target);
  team_inherit_login(target, api_service_spec(cache, service));
  team_inherit_login(target, routed_spec(cache, service));
  return target;
}

void team_put_rollback_target(const struct api_cache *cache, const Model__Revision *target, struct storec_txn *txn) {
  char key[KEY_MAX];
  uint64_t mod;
  key_numbered(key, KEY_REVISIONS, target->project, target->name, target->number);
  const Model__Revision *stored = api_record_at(cache, API_REVISIONS, key, &mod);

  if (!pb_equal(&stored->base, &target->base))
    api_put_at(txn, key, mod, &target->base);

  /* The current revision serves until the target is ready, and again if the target fails. */
  team_protect_earlier_revisions(cache, target, txn);
}

void team_prepare_rollback(const struct api_cache *cache, const Model__Service *service, uint64_t number, struct storec_txn *txn) {
  AUTO_PB Model__Revision *target = team_rollback_target(cache, service, number);
  team_put_rollback_target(cache, target, txn);
}

const char *team_rollback_note(const struct api_cache *cache, const Model__Service *service, const Model__Revision *target) {
  const Model__ServiceSpec *current = api_service_spec(cache, service);
  if (!current || !target || !target->spec)
    return NULL;

  bool was_deployed_with_login = team_auth_is_on(target->spec->proxy) && !target->login_inherited;
  bool has_login = team_auth_is_on(current->proxy) || team_auth_is_on(routed_spec(cache, service)->proxy);
  if (has_login == was_deployed_with_login)
    return NULL;
  if (was_deployed_with_login)
    return "this revision requires the team login: to make the service public, deploy it without auth = \"team\"";
  return "the team login stays: to make the service public, deploy it without auth = \"team\"";
}

size_t team_protect_earlier_revisions(const struct api_cache *cache, const Model__Revision *deployed, struct storec_txn *txn) {
  struct api_records revisions = api_records_of(cache, API_REVISIONS, deployed->project, deployed->name);
  size_t bytes = 0;

  for (const Model__Revision *earlier; (earlier = api_next(&revisions));) {
    if (earlier->number == deployed->number || !earlier->spec || earlier->spec->job)
      continue;

    if (!lacks_login(earlier->spec, deployed->spec) && !lacks_preview_login(earlier->spec, deployed->spec))
      continue;

    AUTO_PB Model__Revision *changed = (void *)pb_clone(&earlier->base);
    team_inherit_login(changed, deployed->spec);
    bytes += model__revision__get_packed_size(changed);
    if (txn)
      api_put_at(txn, revisions.key, revisions.mod, &changed->base);
  }
  return bytes;
}

/* ---- warnings ---- */

static void warn(struct api_json *json, const Model__ServiceSpec *spec, const char *message) {
  AUTO_FREE char *text = xasprintf("%s/%s: %s", spec->project, spec->name, message);
  api_json_str(json, NULL, text);
}

static bool is_in_set(const struct spec_set *set, const Model__Service *service) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->name, service->name) == 0 && strcmp(set->services[i]->project, service->project) == 0)
      return true;
  return false;
}

static void warn_of_public_route(const Model__ServiceSpec *private, const Model__ServiceSpec *other, struct api_json *json) {
  if (!team_auth_is_on(private->proxy) || team_auth_is_on(other->proxy))
    return;

  for (size_t i = 0; i < private->n_domains; i++) {
    if (!names_contain(other->domains, other->n_domains, private->domains[i]))
      continue;

    AUTO_FREE char *text = xasprintf("its routes on %s are public, although %s requires the team login there: to protect them, set "
                                     "[service.proxy] auth = \"team\"",
                                     private->domains[i], private->name);
    warn(json, other, text);
    return;
  }
}

static void warn_of_shared_domains(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec, struct api_json *json) {
  for (size_t i = 0; team_auth_is_on(spec->proxy) && i < set->service_count; i++)
    warn_of_public_route(spec, set->services[i], json);

  struct api_records services = api_records_of_project(cache, API_SERVICES, spec->project);
  for (const Model__Service *service; (service = api_next(&services));) {
    const Model__ServiceSpec *other = api_service_spec(cache, service);
    if (!other || team_auth_is_on(other->proxy) == team_auth_is_on(spec->proxy) || is_in_set(set, service))
      continue;

    warn_of_public_route(spec, other, json);
    warn_of_public_route(other, spec, json);
  }
}

void team_deploy_warnings(const struct api_cache *cache, const struct spec_set *set, struct api_json *json) {
  const Model__ClusterSpec *cluster = set->cluster ? set->cluster : api_settings(cache);
  char domain[SPEC_DOMAIN_MAX];
  bool has_remote_ui = spec_api_domain(cluster, domain) || PB_GET(cluster, api_tls, false);

  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    bool is_on = team_auth_is_on(spec->proxy);

    if (is_on && (spec->n_extra_ports || spec->n_node_ports))
      warn(json, spec, "auth = \"team\" protects only its domains: its published ports require no login");
    if (is_on && strcmp(PB_STR(spec->network), "host") == 0)
      warn(json, spec, "with network = \"host\", its port is reachable without the team login: block the port in the node's firewall");
    if ((is_on || team_auth_covers_previews(spec)) && !has_remote_ui)
      warn(json, spec, "visitors log in through the web UI, which other machines cannot reach: set [cluster] domain");
    if (is_on || spec->n_routes) /* avoids a quadratic search in large deploys */
      warn_of_shared_domains(cache, set, spec, json);
  }
}
