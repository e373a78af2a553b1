#include "orca-apiserver/gateway/container_variables.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/gateway/public_url.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/state/processes/revision_commit.h"

static void add(Node__Assignment *to, const char *name, const char *value) {
  if (!value || !*value)
    return;

  Model__Pair *variable = pb_new(&model__pair__descriptor);
  variable->key = xstrdup(name);
  variable->value = xstrdup(value);
  to->variables = xreallocarray(to->variables, to->n_variables + 1, sizeof(Model__Pair *));
  to->variables[to->n_variables++] = variable;
}

/* A one-off container has the URL of its source, and a child without a domain that of its parent. */
static const Model__ServiceSpec *public_spec(const struct api_cache *cache, const Model__Revision *revision) {
  const Model__ServiceSpec *spec = revision->spec;
  if (revision->one_off)
    spec = api_spec(cache, revision->project, PB_STR(revision->one_off->source), revision->one_off->source_revision);
  if (!spec_inherits(spec) || spec->n_domains)
    return spec;

  const Model__Revision *parent = process_parent_revision(cache, process_parent(cache, spec, NULL));
  return parent ? parent->spec : NULL;
}

void container_variables_add(const struct api_cache *cache, const Model__Revision *revision, const struct node_config *node, Node__Assignment *to) {
  const Model__ServiceSpec *spec = public_spec(cache, revision);
  AUTO_FREE char *url = spec ? public_url(cache, spec, node) : NULL;

  add(to, "ORCA_COMMIT", revision_commit(cache, revision).id);
  add(to, "ORCA_PUBLIC_URL", url);
}
