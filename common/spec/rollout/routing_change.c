#include "common/spec/rollout/routing_change.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"

bool spec_same_containers(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  Model__ServiceSpec rerouted = *a; /* shares its parts */
  rerouted.domains = b->domains;
  rerouted.n_domains = b->n_domains;
  rerouted.routes = b->routes;
  rerouted.n_routes = b->n_routes;
  rerouted.strip_prefix = b->strip_prefix;
  rerouted.has_strip_prefix = b->has_strip_prefix;
  rerouted.tls_cert = b->tls_cert;
  rerouted.tls_key = b->tls_key;

  return spec_same_revision(&rerouted, b);
}

void revision_share_containers(Model__Revision *revision, const Model__Revision *running) {
  assert(!revision->n_pushed && !revision->platforms && !revision->n_probe_domains);
  PB_SET(revision, containers_of, revision_of_containers(running));

  AUTO_PB Model__Revision *copy = (Model__Revision *)(void *)pb_clone(&running->base);
  free(revision->spec_hash);
  revision->spec_hash = TAKE(copy->spec_hash);
  revision->platforms = TAKE(copy->platforms);
  revision->pushed = TAKE(copy->pushed);
  revision->n_pushed = copy->n_pushed;
  copy->n_pushed = 0;

  /* Without a rollout, nothing would detect that the application rejects a new Host header. */
  char *const *domains = running->containers_of ? running->probe_domains : running->spec->domains;
  size_t count = running->containers_of ? running->n_probe_domains : running->spec->n_domains, capacity = 0;
  for (size_t i = 0; i < count; i++)
    ARRAY_PUSH(revision->probe_domains, revision->n_probe_domains, capacity) = xstrdup(domains[i]);
}

uint64_t revision_of_containers(const Model__Revision *revision) {
  return revision->containers_of ? revision->containers_of : revision->number;
}
