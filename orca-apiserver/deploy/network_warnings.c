#include "orca-apiserver/deploy/network_warnings.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec_networks.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/records.h"

struct warner {
  const struct api_cache *cache;
  const struct spec_set *set;
  const Model__ClusterSpec *cluster;
  bool (*sees)(void *arg, const char *project);
  void *sees_arg;
  api_warn_fn *warn;
  void *warn_arg;
};

__attribute__((format(printf, 2, 3))) static void say(const struct warner *w, const char *format, ...) {
  char text[600];
  va_list args;
  va_start(args, format);
  text_vformat_elided(text, sizeof text, format, args);
  va_end(args);
  w->warn(w->warn_arg, text);
}

/* ---- networks of one name that are not shared ---- */

static bool names_network(const Model__ServiceSpec *spec, const char *network) {
  const char *name;
  for (size_t n = 0; spec && (name = spec_written_network(spec, n)); n++)
    if (strcmp(name, network) == 0)
      return strcmp(network, PB_STR(spec->project)) != 0;
  return false;
}

/* Another project with a service that uses the same network; NULL: none. */
static const char *other_project(const struct warner *w, const char *project, const char *network) {
  for (size_t i = 0; i < w->set->service_count; i++)
    if (names_network(w->set->services[i], network) && strcmp(w->set->services[i]->project, project) != 0)
      return w->set->services[i]->project;
  struct api_records services = api_records(w->cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&services));)
    if (strcmp(s->project, project) != 0 && names_network(api_service_spec(w->cache, s), network) && w->sees(w->sees_arg, s->project))
      return s->project;
  return NULL;
}

static bool already_warned(const struct spec_set *set, size_t at, const char *network, bool declared) {
  for (size_t i = 0; i < at; i++)
    if (names_network(set->services[i], network) && (!declared || strcmp(set->services[i]->project, set->services[at]->project) == 0))
      return true;
  return false;
}

static void check_unshared(const struct warner *w, size_t at, const char *network) {
  const Model__ServiceSpec *spec = w->set->services[at];
  bool declared = spec_declared_network(w->cluster, network);
  if (strcmp(network, "host") == 0 || strcmp(network, "default") == 0 || !names_network(spec, network) ||
      spec_shares_network(w->cluster, network, spec->project) || already_warned(w->set, at, network, declared))
    return;
  const char *other = declared ? NULL : other_project(w, spec->project, network);
  if (declared)
    say(w,
        "network %s is shared by other projects, but %s/%s uses a separate one: to share it, add \"%s\" to the `projects` of that [[network]] in "
        "cluster.toml",
        network, spec->project, spec->name, spec->project);
  else if (other)
    say(w,
        "network %s is separate in projects %s and %s: to share it, add a [[network]] with name = \"%s\" and projects = [\"%s\", \"%s\"] in "
        "cluster.toml",
        network, spec->project, other, network, spec->project, other);
}

/* ---- dependencies that are out of reach ---- */

static const Model__ServiceSpec *in_set(const struct spec_set *set, const char *project, const char *name) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->name, name) == 0 && strcmp(set->services[i]->project, project) == 0)
      return set->services[i];
  return NULL;
}

/* is_sent: the spec is one of the set. Else only its dependencies in the set are news. */
static void check_dependencies(const struct warner *w, const Model__ServiceSpec *spec, bool is_sent) {
  struct spec_networks own, others;
  for (size_t i = 0; i < spec->n_depends_on; i++) {
    char project[64];
    const char *reference = spec->depends_on[i], *slash = strchr(reference, '/'), *name = slash ? slash + 1 : reference;
    snprintf(project, sizeof project, "%.*s", slash ? (int)(slash - reference) : (int)strlen(spec->project), slash ? reference : spec->project);
    const Model__ServiceSpec *other = in_set(w->set, project, name);
    if (!other && is_sent && w->sees(w->sees_arg, project))
      other = api_service_spec(w->cache, api_cache_service(w->cache, project, name, NULL));
    if (!other || other->job)
      continue;
    spec_networks(spec, w->cluster, &own);
    spec_networks(other, w->cluster, &others);
    if (own.count && others.count && !spec_networks_meet(&own, &others))
      say(w, "%s/%s depends on %s/%s, but shares no network with it and cannot reach it by hostname: %s", spec->project, spec->name, project, name,
          strcmp(project, spec->project) == 0 ? "add both to the same network, for example networks = [\"default\", \"data\"]"
                                              : "add both to a [[network]] in cluster.toml, or set internal = true on both");
  }
}

void api_network_warnings(const struct api_cache *cache, const struct spec_set *set, bool (*sees)(void *arg, const char *project), void *sees_arg,
                          api_warn_fn *warn, void *warn_arg) {
  const struct warner w = {cache, set, set->cluster ? set->cluster : api_cache_cluster(cache, NULL), sees, sees_arg, warn, warn_arg};
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    const char *network;
    for (size_t n = 0; (network = spec_written_network(spec, n)); n++)
      check_unshared(&w, i, network);
    check_dependencies(&w, spec, true);
    if (spec->egress && spec->egress->n_allow && spec_egress(spec, w.cluster) != spec->egress)
      say(&w, "%s/%s is only on networks without outbound access, so [service.egress] has no effect: add \"default\" to its `networks`",
          spec->project, spec->name);
  }
  struct api_records services = api_records(cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&services));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, s);
    if (spec && spec->n_depends_on && sees(sees_arg, s->project) && !in_set(set, s->project, s->name))
      check_dependencies(&w, spec, false);
  }
}
