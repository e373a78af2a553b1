#include "orca-apiserver/rehearsals/lost_connections.h"

#include <stdio.h>
#include <strings.h>

#include "common/cleanup.h"
#include "common/spec/spec_networks.h"

struct comparison {
  const struct dependency_scope *before, *after;
  struct rehearsed_change *change;
  const Model__ServiceSpec *client; /* that is being scanned */
};

static const Model__ServiceSpec *spec_at(const struct dependency_scope *scope, size_t index) {
  const Model__Revision *revision = scope->revisions.list[index].value;
  return revision->spec;
}

static const Model__ServiceSpec *spec_named(const struct dependency_scope *scope, const char *name) {
  const Model__Revision *revision = dependency_scope_get(scope, name);
  return revision ? revision->spec : NULL;
}

static bool stays_stopped(const struct comparison *c, const char *name) {
  const Model__Service *service = api_cache_service(c->after->cache, c->after->project, name, NULL);
  return service && service->stopped && !service->paused && !names_contain(PB_BORROW(c->change->names), c->change->count, name);
}

struct reference {
  const char *server;
  bool is_possible; /* a setting has the name as a word, such as CACHE_DRIVER=redis */
  bool is_certain;
};

static void match_reference(void *arg, const struct dependency *dependency) {
  struct reference *reference = arg;
  if (!dependency->revision || dependency->kind == DEPENDENCY_DECLARED || strcmp(dependency->revision->name, reference->server) != 0)
    return;

  reference->is_possible = true;
  reference->is_certain |= !dependency->is_guess;
}

static struct reference find_reference(const struct dependency_scope *scope, const Model__ServiceSpec *client, const char *server) {
  struct reference reference = {.server = server};
  service_dependencies(scope, client, match_reference, &reference);
  return reference;
}

/* ---- networks ---- */

/* A shared network serves a client as well as the project's own does. On the internal network, only NAME.PROJECT resolves. */
static enum network_bond bond_between(const struct api_cache *cache, const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  AUTO_PB Model__Network *first = spec_network_record(a, api_settings(cache));
  AUTO_PB Model__Network *second = spec_network_record(b, api_settings(cache));
  enum network_bond bond = network_bond(first, second);
  return bond == NETWORKS_OF_PROJECT ? NETWORKS_SHARED : bond;
}

bool services_are_connected(const struct api_cache *cache, const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  return bond_between(cache, a, b) == NETWORKS_SHARED;
}

static bool has_same_networks(const struct api_cache *cache, const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  char first[SPEC_NETWORK_MAX], second[SPEC_NETWORK_MAX];
  spec_network_name(a, api_settings(cache), first);
  spec_network_name(b, api_settings(cache), second);
  return strcmp(first, second) == 0;
}

/* An image or file can refer to any service, so every pair counts. */
static void check_neighbors(const struct comparison *c, const Model__ServiceSpec *old, const Model__ServiceSpec *moved) {
  const struct api_cache *cache = c->after->cache;

  for (size_t i = 0; i < c->after->revisions.count; i++) {
    const Model__ServiceSpec *other = spec_at(c->after, i), *old_other = spec_named(c->before, other->name);
    if (!old_other || stays_stopped(c, other->name) || bond_between(cache, moved, other) >= bond_between(cache, old, old_other))
      continue;

    rehearsed_change_add(c->change, moved->name);
    rehearsed_change_add(c->change, other->name);
    snprintf(c->change->obstacle, sizeof c->change->obstacle,
             "%.63s and %.63s would no longer share a network, which a sandbox cannot test: correct `networks`", moved->name, other->name);
  }
}

/* moved is NULL if the service or one of its hostnames is removed. The caller may have no access to the other projects, so their settings are not
 * read. */
static void check_other_projects(const struct comparison *c, const Model__ServiceSpec *old, const Model__ServiceSpec *moved) {
  const struct api_cache *cache = c->after->cache;
  struct api_records all = api_records(cache, API_SERVICES);
  if (old->job || strcmp(PB_STR(old->network), "host") == 0)
    return;

  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *other = api_service_spec(cache, service);
    if (!other || (service->stopped && !service->paused) || strcmp(service->project, old->project) == 0)
      continue;

    enum network_bond remaining = moved ? bond_between(cache, moved, other) : NETWORKS_APART;
    if (remaining >= bond_between(cache, old, other))
      continue;

    rehearsed_change_add(c->change, old->name);
    snprintf(c->change->obstacle, sizeof c->change->obstacle,
             "other projects would lose access to %.63s, which a sandbox cannot test: keep its networks and hostnames", old->name);
    return;
  }
}

static void check_reference(void *arg, const struct dependency *dependency) {
  const struct comparison *c = arg;
  if (!dependency->revision || dependency->kind == DEPENDENCY_DECLARED || dependency->is_guess)
    return;

  const Model__ServiceSpec *server = dependency->revision->spec;
  if (services_are_connected(c->after->cache, c->client, server))
    return;

  /* Production works despite an existing reference, such as an unused variable from a shared env_file. */
  const Model__ServiceSpec *old_client = spec_named(c->before, c->client->name);
  if (old_client && find_reference(c->before, old_client, server->name).is_certain)
    return;

  rehearsed_change_add(c->change, c->client->name);
  snprintf(c->change->obstacle, sizeof c->change->obstacle, "%.63s refers to %.63s, but they share no network: correct `networks`", c->client->name,
           server->name);
}

/* ---- hostnames ---- */

/* NULL: there are no more. */
static char *hostname_at(const Model__ServiceSpec *spec, size_t index) {
  if (spec->job)
    return NULL;
  if (index < spec->n_aliases)
    return spec->aliases[index];

  index -= spec->n_aliases;
  if (index < spec->n_roles)
    return spec->roles[index]->name;
  return index == spec->n_roles ? spec->name : NULL;
}

static bool has_hostname(const struct dependency_scope *scope, const char *host) {
  for (size_t i = 0; i < scope->revisions.count; i++)
    for (size_t k = 0; hostname_at(spec_at(scope, i), k); k++)
      if (strcasecmp(hostname_at(spec_at(scope, i), k), host) == 0)
        return true;
  return false;
}

/* Searches a scope whose only service has only that hostname. */
static struct reference find_hostname(const struct comparison *c, const Model__ServiceSpec *client, const Model__ServiceSpec *owner, char *host) {
  Model__ServiceSpec spec = *owner; /* shares its parts */
  spec.name = host;
  spec.n_aliases = spec.n_roles = 0;
  if (host != owner->name)
    spec.compose = NULL;

  Model__Revision revision = MODEL__REVISION__INIT;
  revision.name = host;
  revision.spec = &spec;

  AUTO(dependency_scope_fini) struct dependency_scope scope = *c->after;
  scope.revisions = (struct api_smap){0};
  dependency_scope_set(&scope, host, &revision);
  return find_reference(&scope, client, host);
}

/* If no setting has the hostname, an image may, and a smoke test can reveal that. */
static void add_clients(const struct comparison *c, const Model__ServiceSpec *owner, char *host) {
  for (size_t i = 0; i < c->after->revisions.count; i++) {
    const Model__ServiceSpec *client = spec_at(c->after, i);
    if (stays_stopped(c, client->name))
      continue;

    const struct reference reference = find_hostname(c, client, owner, host);
    bool has_smoke_test = client->deploy && client->deploy->n_smoke_test;
    if ((has_smoke_test || (reference.is_possible && !client->job)) && *PB_STR(client->image))
      rehearsed_change_add(c->change, client->name);
    if (!reference.is_certain)
      continue;

    rehearsed_change_add(c->change, client->name);
    snprintf(c->change->obstacle, sizeof c->change->obstacle,
             "%.63s still refers to the hostname %.100s, which this deploy removes: remove the reference", client->name, host);
  }
}

/* ---- the deploy ---- */

static void compare_service(const struct comparison *c, const Model__ServiceSpec *old) {
  const Model__ServiceSpec *planned = spec_named(c->after, old->name);
  if (planned == old || stays_stopped(c, old->name))
    return;

  bool moves = planned && !has_same_networks(c->after->cache, old, planned);
  if (moves || !planned)
    check_other_projects(c, old, planned);
  if (moves)
    check_neighbors(c, old, planned);

  for (size_t i = 0; hostname_at(old, i); i++) {
    if (has_hostname(c->after, hostname_at(old, i)))
      continue;

    if (planned)
      check_other_projects(c, old, NULL);
    add_clients(c, old, hostname_at(old, i));
  }
}

void lost_connections_add(struct rehearsed_change *change) {
  const struct dependency_scope *after = &change->scope;
  AUTO(dependency_scope_fini) struct dependency_scope before = dependency_scope_of(after->cache, after->ring, after->project);
  struct comparison c = {.before = &before, .after = after, .change = change};

  for (size_t i = 0; i < before.revisions.count; i++)
    compare_service(&c, spec_at(&before, i));

  for (size_t i = 0; change->count && i < after->revisions.count; i++) {
    c.client = spec_at(after, i);
    if (!stays_stopped(&c, c.client->name))
      service_dependencies(after, c.client, check_reference, &c);
  }
}
