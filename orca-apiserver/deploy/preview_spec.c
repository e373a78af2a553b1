#include "orca-apiserver/deploy/preview_spec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/git_address.h"

const Model__Preview *preview_get(const struct api_cache *cache, const char *name, uint64_t *mod) {
  char key[KEY_MAX];
  key_named(key, KEY_PREVIEWS, name);
  const struct api_object *object = api_cache_object(cache, API_PREVIEWS, key);
  if (mod)
    *mod = object ? object->mod : 0;
  return object ? (const Model__Preview *)(const void *)object->msg : NULL;
}

void preview_domain(const char *domain, const char *name, char out[PREVIEW_DOMAIN_MAX]) {
  bool wildcard = strncmp(domain, "*.", 2) == 0;
  snprintf(out, PREVIEW_DOMAIN_MAX, "%s%s.%s", wildcard ? "*." : "", name, domain + (wildcard ? 2 : 0));
}

bool preview_builds(const Model__ServiceSpec *spec, const Model__Preview *preview) {
  char mine[GIT_NAME_MAX], wanted[GIT_NAME_MAX];
  if (!spec->build || !*PB_STR(spec->build->repo))
    return false;
  return !*PB_STR(preview->repo) ||
         (git_address_name(spec->build->repo, mine) && git_address_name(preview->repo, wanted) && strcasecmp(mine, wanted) == 0);
}

static void set_text(char **field, const char *text) {
  char *copy = xstrdup(text);
  if (*field != protobuf_c_empty_string)
    free(*field);
  *field = copy;
}

static void drop_text(char **field) {
  if (*field != protobuf_c_empty_string)
    free(*field);
  *field = NULL;
}

static void drop_pairs(Model__Pair ***list, size_t *count) {
  for (size_t i = 0; i < *count; i++)
    model__pair__free_unpacked((*list)[i], NULL);
  free(*list);
  *list = NULL;
  *count = 0;
}

static void drop_strings(char ***list, size_t *count) {
  for (size_t i = 0; i < *count; i++)
    free((*list)[i]);
  free(*list);
  *list = NULL;
  *count = 0;
}

static void drop_ports(Model__PortMap ***list, size_t *count) {
  for (size_t i = 0; i < *count; i++)
    model__port_map__free_unpacked((*list)[i], NULL);
  free(*list);
  *list = NULL;
  *count = 0;
}

/* "shop/db" in a service of shop becomes "db": the preview has its own. */
static void own_reference(char **reference, const char *from) {
  size_t n = strlen(from);
  char *own = *reference && strncmp(*reference, from, n) == 0 && (*reference)[n] == '/' ? *reference + n + 1 : NULL;
  if (own)
    set_text(reference, own);
}

/* Ports of nodes are the project's, and its other data must not be written to. */
static void drop_shared(Model__ServiceSpec *s) {
  s->has_host_port = s->has_node_port = 0;
  s->host_port = s->node_port = 0;
  drop_ports(&s->extra_ports, &s->n_extra_ports);
  drop_ports(&s->node_ports, &s->n_node_ports);
  for (size_t i = 0; i < s->n_volumes; i++) {
    Model__Volume *v = s->volumes[i];
    drop_text(&v->driver);
    drop_text(&v->copy_from);
    drop_pairs(&v->options, &v->n_options);
    v->has_shared = v->shared = 0;
  }
  if (strcmp(PB_STR(s->network), "host") == 0)
    drop_text(&s->network);
  drop_text(&s->tls_cert);
  drop_text(&s->tls_key);
  if (s->backup)
    model__service_backup__free_unpacked(s->backup, NULL);
  if (s->update)
    model__image_update__free_unpacked(s->update, NULL);
  if (s->scale)
    model__scale_rules__free_unpacked(s->scale, NULL);
  s->backup = NULL;
  s->update = NULL;
  s->scale = NULL;
  s->has_replicas_mode = 0;
  s->replicas_mode = MODEL__REPLICAS_MODE__REPLICAS_FIXED;
  PB_SET(s, replicas, 1);
}

/* Paths of the host are read only; a fork gets none. */
static void restrict_mounts(Model__ServiceSpec *s, bool fork) {
  size_t kept = 0;
  for (size_t i = 0; i < s->n_mounts; i++) {
    Model__Mount *m = s->mounts[i];
    bool host = PB_STR(m->source)[0] == '/';
    if (host && fork) {
      model__mount__free_unpacked(m, NULL);
      continue;
    }
    if (host)
      PB_SET(m, read_only, 1);
    s->mounts[kept++] = m;
  }
  s->n_mounts = kept;
  if (!fork)
    return;
  s->has_privileged = s->privileged = 0;
  drop_strings(&s->devices, &s->n_devices);
  drop_strings(&s->caps, &s->n_caps);
}

static void set_build(Model__ServiceSpec *s, const Model__Preview *preview) {
  if (s->build && *PB_STR(s->image) && (!preview_builds(s, preview) || !*PB_STR(preview->branch))) { /* the image that the project has */
    model__service_build__free_unpacked(s->build, NULL);
    s->build = NULL;
  }
  if (!s->build || !*PB_STR(preview->branch) || !preview_builds(s, preview))
    return;
  drop_text(&s->image); /* it is built anew */
  if (preview->fork)
    drop_strings(&s->build->secrets, &s->build->n_secrets);
  set_text(&s->build->branch, preview->branch);
}

Model__ServiceSpec *preview_spec(const Model__ServiceSpec *spec, const Model__Preview *preview) {
  Model__ServiceSpec *s = (Model__ServiceSpec *)(void *)pb_clone(&spec->base);
  const char *from = PB_STR(preview->from);
  for (size_t i = 0; i < s->n_domains; i++) {
    char domain[PREVIEW_DOMAIN_MAX];
    preview_domain(s->domains[i], preview->name, domain);
    set_text(&s->domains[i], domain);
  }
  for (size_t i = 0; i < s->n_depends_on; i++)
    own_reference(&s->depends_on[i], from);
  for (size_t i = 0; s->placement && i < s->placement->n_avoid; i++)
    own_reference(&s->placement->avoid[i], from);
  own_reference(&s->anchor, from);
  set_build(s, preview);
  set_text(&s->project, preview->name);
  drop_shared(s);
  restrict_mounts(s, preview->fork);
  return s;
}
