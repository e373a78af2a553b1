#include "orca-apiserver/handlers/monitoring/doctor_secrets.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/records.h"

struct finding {
  const struct api_cache *cache;
  const Model__Secret *secret;
  const char *project; /* of the spec that is being walked */
  bool used;
};

static int is_it(void *arg, const char *name, bool file) {
  struct finding *f = arg;
  (void)file;
  f->used |= strcmp(name, f->secret->name) == 0 && secrets_find(f->cache, f->project, name) == f->secret;
  return 0;
}

static void look_at(void *arg, const struct spec_value *value) {
  spec_value_secrets(value, is_it, arg);
}

/* A revision that gets the secret, and with it the deployers of its project; NULL: none. */
static const Model__Revision *find_user(const struct api_cache *cache, const Model__Secret *secret) {
  struct api_records all = api_records(cache, API_REVISIONS);
  for (const Model__Revision *revision; (revision = api_next(&all));) {
    struct finding f = {.cache = cache, .secret = secret, .project = PB_STR(revision->project)};
    if (revision->spec)
      spec_walk(revision->spec, look_at, &f);
    if (f.used)
      return revision;
  }
  return NULL;
}

void doctor_secrets_check(struct doctor_report *report, const struct api_cache *cache) {
  struct api_records all = api_records_of_project(cache, API_SECRETS, "_");
  for (const Model__Secret *secret; (secret = api_next(&all));) {
    char advice[400], who[200] = "every token for all projects can read it";
    if (!secrets_cluster_uses(api_settings(cache), secret->name))
      continue;
    const Model__Revision *user = find_user(cache, secret);
    if (user)
      snprintf(who, sizeof who, "%.63s/%.63s uses it and needs its own secret", PB_STR(user->project), PB_STR(user->name));
    if (secrets_get(cache, SECRETS_OF_CLUSTER, secret->name, NULL))
      snprintf(advice, sizeof advice, "`orcactl secrets rm %s --all-projects`", secret->name);
    else
      snprintf(advice, sizeof advice, "`orcactl secrets set %s --cluster`, then `orcactl secrets rm %s --all-projects`", secret->name, secret->name);
    doctor_add(report, DOCTOR_WARNING, "secrets", advice, "cluster.toml uses %s, which is a secret for all projects: %s", secret->name, who);
  }
}
