#include "orca-apiserver/deploy/settings_warnings.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rest/program.h"

struct warnings {
  const struct api_cache *cache;
  api_warn_fn *warn;
  void *arg;
};

/* One that is missing altogether has a warning already. */
static int check_scope(void *arg, const char *name, bool file) {
  const struct warnings *w = arg;
  char text[400];
  (void)file;
  snprintf(text, sizeof text, "[acme] dns_env cannot use a secret that projects can read: run `orcactl secrets set %.64s --cluster`", name);
  if (secrets_find_for_cluster(w->cache, name) && !secrets_get(w->cache, SECRETS_OF_CLUSTER, name, NULL))
    w->warn(w->arg, text);
  return 0;
}

void api_settings_warnings(const struct api_cache *cache, const Model__ClusterSpec *cluster, const char *node, api_warn_fn *warn, void *arg) {
  const Model__Acme *acme = cluster->acme;
  char path[PATH_MAX];
  struct err err;
  if (cluster->alerts && cluster->alerts->n_apprise && program_find("apprise", node, path, &err) < 0)
    warn(arg, err.msg);
  if (acme && *PB_STR(acme->dns_provider) && program_find("lego", node, path, &err) < 0)
    warn(arg, err.msg);
  for (size_t i = 0; acme && i < acme->n_dns_env; i++) {
    const char *value = PB_STR(acme->dns_env[i]->value);
    spec_template_secrets(value, strlen(value), check_scope, &(struct warnings){cache, warn, arg});
  }
}
