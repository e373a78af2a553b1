#include "orca-apiserver/deploy/only_new.h"

#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/records.h"

struct search {
  const struct api_cache *cache;
  const json_t *names;
  const char *project, *user;
  struct err *err;
  bool found;
};

static int refuse_secret(void *arg, const char *name, bool file) {
  struct search *s = arg;
  (void)file;
  if (!json_object_get(s->names, name) || !secrets_find(s->cache, s->project, name))
    return 0;
  s->found = true;
  return err_set(s->err, ERR_CONFLICT, "%s/%s uses the secret %s, which would be overwritten: choose another secret name or project", s->project,
                 s->user, name);
}

static void visit(void *arg, const struct spec_value *value) {
  spec_value_secrets(value, refuse_secret, arg);
}

/* Earlier revisions count too: a rollback brings them back. */
static int check_secrets(const struct api_cache *cache, const char *project, const json_t *names, struct err *err) {
  struct search s = {.cache = cache, .names = names, .project = project, .err = err};
  struct api_records revisions = api_records_of_project(cache, API_REVISIONS, project);
  for (const Model__Revision *revision; !s.found && (revision = api_next(&revisions));)
    if (revision->spec) {
      s.user = revision->spec->name;
      spec_walk(revision->spec, visit, &s);
    }
  return s.found ? -1 : 0;
}

int only_new_check(const struct api_cache *cache, const struct spec_set *set, json_t *secrets, struct err *err) {
  const char *project;
  json_t *names;
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    if (api_cache_service(cache, spec->project, spec->name, NULL) || api_cache_job(cache, spec->project, spec->name, NULL))
      return err_set(err, ERR_CONFLICT, "%s/%s already exists: choose another name or project", spec->project, spec->name);
  }
  json_object_foreach(secrets, project, names) if (check_secrets(cache, project, names, err) < 0) return -1;
  return 0;
}
