#include "orca-apiserver/deploy/edits/replaced_services.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/ids.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/deploy/removed_settings.h"
#include "orca-apiserver/deploy/renamed_volumes.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/state/json_out.h"

#define WEB "web"
#define TEXT_MAX ((size_t)16 << 20)

bool replaced_service(const struct api_cache *cache, const Model__RepositoryLink *link, const char *name) {
  return !link->preview_of && api_deployed_spec(cache, link->project, name) && (!repository_owns(link, name) || repository_has_new_file(link));
}

/* ---- the domain ---- */

/* Without its routes or proxy rules, such as a password, the domain would expose more than it does now. */
static bool loses_restrictions(const Model__ServiceSpec *old, const Model__ServiceSpec *spec) {
  bool has_routes = old->n_routes && !names_contain(old->routes, old->n_routes, "/*");
  return has_routes || (old->proxy && !pb_equal(&old->proxy->base, (const ProtobufCMessage *)spec->proxy));
}

/* The link's domain and port apply to the same service. */
static bool suits_link(const Model__RepositoryLink *link, const Model__ServiceSpec *spec) {
  if (*PB_STR(link->service))
    return strcmp(link->service, spec->name) == 0;
  return !link->port || link->port == spec->port;
}

static bool has_domain(Model__ServiceSpec *const *specs, const char *domain) {
  for (size_t i = 0; specs[i]; i++)
    if (names_contain(specs[i]->domains, specs[i]->n_domains, domain))
      return true;
  return false;
}

/* A domain that the file gives to another service is not lost. */
static const char *find_lost_domain(const Model__ServiceSpec *old, Model__ServiceSpec *const *merged) {
  for (size_t i = 0; i < old->n_domains; i++)
    if (!has_domain(merged, old->domains[i]))
      return old->domains[i];
  return NULL;
}

static void publish(const struct kept_domain *kept, Model__ServiceSpec *spec) {
  spec_repeated_add(&spec->base, "domains", xstrdup(kept->domain));
  if (!spec->has_port)
    PB_SET(spec, port, kept->port);
}

void replaced_services_keep_domain(const struct api_cache *cache, const Model__RepositoryLink *link, const struct spec_set *set,
                                   Model__ServiceSpec *const *merged, struct kept_domain *ret) {
  size_t chosen = 0;
  *ret = (struct kept_domain){0};

  for (size_t i = 0; !*PB_STR(link->domain) && i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i], *old = api_deployed_spec(cache, link->project, spec->name);
    if (spec->job || spec->n_domains || !replaced_service(cache, link, spec->name) || !suits_link(link, spec))
      continue;

    const char *domain = find_lost_domain(old, merged);
    if (!domain || !old->port || loses_restrictions(old, merged[i]) || (*ret->service && strcmp(spec->name, WEB) != 0))
      continue;

    chosen = i;
    api_text_copy(ret->service, sizeof ret->service, spec->name);
    api_text_copy(ret->domain, sizeof ret->domain, domain);
    ret->port = spec->has_port ? 0 : old->port;
  }

  if (*ret->service) {
    publish(ret, set->services[chosen]);
    publish(ret, merged[chosen]);
  }
}

void kept_domain_add_note(const struct kept_domain *kept, const char *project, json_t *notes) {
  if (*kept->service)
    json_array_append_new(notes, json_sprintf("%s/%s keeps its domain %s: to change it, run `orcactl repo connect -p %s --domain HOSTNAME`", project,
                                              kept->service, kept->domain, project));
}

void kept_domain_store(const struct kept_domain *kept, Model__RepositoryLink *link) {
  if (!*kept->service)
    return;

  api_set_text(&link->domain, kept->domain);
  if (strcmp(kept->service, WEB) != 0)
    api_set_text(&link->service, kept->service);
  if (kept->port)
    PB_SET(link, port, kept->port);
}

/* ---- other settings ---- */

static void list_changed(const Model__ServiceSpec *before, const Model__ServiceSpec *after, struct buf *text) {
  for (size_t i = 0; i < before->n_env; i++)
    for (size_t k = 0; k < after->n_env; k++)
      if (strcmp(before->env[i]->key, after->env[k]->key) == 0 && !pb_equal(&before->env[i]->base, &after->env[k]->base))
        buf_printf(text, "%svariable %s", text->len ? ", " : "", before->env[i]->key);

  for (size_t i = 0; i < before->n_volumes; i++) {
    const Model__Volume *old = before->volumes[i];
    bool is_mounted = false, has_same_path = false;
    for (size_t k = 0; k < after->n_volumes; k++) {
      bool is_same = strcmp(PB_STR(old->source), PB_STR(after->volumes[k]->source)) == 0;
      is_mounted |= is_same;
      has_same_path |= is_same && strcmp(PB_STR(old->target), PB_STR(after->volumes[k]->target)) == 0;
    }
    if (is_mounted && !has_same_path)
      buf_printf(text, "%sthe path of volume %s", text->len ? ", " : "", PB_STR(old->source));
  }
}

static void add_changes(const Model__ServiceSpec *old, const Model__ServiceSpec *spec, json_t *changes) {
  const Model__ServiceSpec before = spec_declared(old), after = spec_declared(spec);
  AUTO_FREE char *removed = removed_settings_text(&before, &after);
  AUTO_BUF struct buf changed = BUF_INIT(TEXT_MAX);
  list_changed(&before, &after, &changed);

  if (removed)
    json_array_append_new(changes, json_sprintf("%s/%s will lose %s", spec->project, spec->name, removed));
  if (old->proxy && !spec->proxy)
    json_array_append_new(changes, json_sprintf("%s/%s will lose its proxy rules", spec->project, spec->name));
  if (changed.len)
    json_array_append_new(changes, json_sprintf("%s/%s will get a new value for %s", spec->project, spec->name, buf_str(&changed)));
}

static bool has_name(Model__ServiceSpec *const *specs, const char *name) {
  for (size_t i = 0; specs[i]; i++)
    if (strcmp(specs[i]->name, name) == 0)
      return true;
  return false;
}

json_t *replaced_services_changes(const struct api_cache *cache, const Model__RepositoryLink *link, Model__ServiceSpec *const *merged) {
  json_t *changes = allocated(json_array());
  for (size_t i = 0; merged[i]; i++)
    if (replaced_service(cache, link, merged[i]->name))
      add_changes(api_deployed_spec(cache, link->project, merged[i]->name), merged[i], changes);

  const Model__RepositoryStatus *status = repository_status(link);
  for (size_t i = 0; i < status->n_services; i++)
    if (replaced_service(cache, link, status->services[i]) && !has_name(merged, status->services[i]))
      json_array_append_new(changes,
                            json_sprintf("%s/%s will be removed, because the new file does not declare it", link->project, status->services[i]));
  return changes;
}

/* ---- volumes ---- */

struct volume_check {
  const Model__RepositoryLink *link;
  Model__ServiceSpec *const *merged;
  json_t *texts;
};

static bool is_removed(void *arg, const char *project, const char *name) {
  const struct volume_check *check = arg;
  return strcmp(project, check->link->project) == 0 && repository_owns(check->link, name) && !has_name(check->merged, name);
}

static void note_volume(void *arg, const char *text, bool with_service) {
  const struct volume_check *check = arg;
  (void)with_service;
  json_array_append_new(check->texts, json_string(text));
}

json_t *replaced_services_renamed_volumes(const struct api_cache *cache, const Model__RepositoryLink *link, Model__ServiceSpec **merged) {
  struct spec_set set = {.services = merged};
  while (merged[set.service_count])
    set.service_count++;

  struct volume_check check = {link, merged, allocated(json_array())};
  renamed_volumes_find(cache, &set,
                       &(struct renamed_volumes){is_removed, note_volume, &check, "restore the volume's name in the file and push again"});
  return check.texts;
}
