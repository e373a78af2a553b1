/* POST /services/{name}/pause and /resume: stops a service for maintenance, and with ?dependents those that depend on it or are anchored to it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/member_restore.h"

struct pause {
  bool resume, dependents;
  struct api_smap done; /* PROJECT/NAME of the services that this changes */
};

static bool is_reference(const char *reference, const char *project, const char *id) {
  char full[160];
  snprintf(full, sizeof full, "%.64s%s%.80s", strchr(reference, '/') ? "" : project, strchr(reference, '/') ? "" : "/", reference);
  return strcmp(full, id) == 0;
}

static bool depends_on(const struct api_cache *cache, const Model__Service *s, const char *id) {
  const Model__ServiceSpec *spec = api_service_spec(cache, s);
  bool found = spec && *PB_STR(spec->anchor) && is_reference(spec->anchor, PB_STR(s->project), id);
  for (size_t i = 0; spec && i < spec->n_depends_on; i++)
    found |= is_reference(spec->depends_on[i], PB_STR(s->project), id);
  return found;
}

/* Whether the service is to be changed beside the one that the request names. */
static bool is_meant(const struct api_cache *cache, const struct pause *p, const Model__Service *s, const char *subject) {
  if (p->resume)
    return strcmp(PB_STR(s->paused_with), subject) == 0;
  for (size_t i = 0; p->dependents && !s->stopped && i < p->done.count; i++)
    if (depends_on(cache, s, p->done.list[i].key))
      return true;
  return false;
}

static int change(struct api_write *w, const Model__Service *old, uint64_t mod, const char *subject, struct storec_txn *txn, struct err *err) {
  struct pause *p = w->ctx;
  char id[160];
  snprintf(id, sizeof id, "%s/%s", old->project, old->name);
  Model__Service s = *old; /* shares its texts */
  api_smap_slot(&p->done, id);
  s.paused_with = !p->resume && strcmp(id, subject) != 0 ? PB_BORROW(subject) : NULL;
  PB_SET(&s, paused, !p->resume);
  PB_SET(&s, stopped, !p->resume);
  PB_SET(&s, updated_ms, api_now_ms(w->api));
  if (member_implicit_start_check(&w->api->cache, &s, err) < 0)
    return err_context(err, "%s", id);

  api_put_service(txn, mod, &s);
  api_service_event(w->api, txn, w->request, p->resume ? "service.resumed" : "service.paused", s.project, s.name, "%s%s",
                    p->resume ? "resumed" : "stopped for maintenance", s.paused_with ? ", together with its dependency" : "");
  return 0;
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct pause *p = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  char subject[160];
  uint64_t mod;
  api_smap_clear(&p->done, NULL);
  const Model__Service *named = api_find_service_err(w->request, &mod, err);
  if (!named)
    return -1;
  snprintf(subject, sizeof subject, "%s/%s", named->project, named->name);
  if (!p->resume && named->stopped && !named->paused)
    return err_set(err, ERR_CONFLICT, "%s is already stopped: run `orcactl start` to start it", subject);
  if (p->resume && !named->paused)
    return err_set(err, ERR_CONFLICT, "%s is not paused", subject);
  if (change(w, named, mod, subject, txn, err) < 0)
    return -1;
  for (size_t before = 0; before != p->done.count;) { /* until no further service depends on one of them */
    before = p->done.count;
    struct api_records all = api_records(cache, API_SERVICES);
    for (const Model__Service *s; (s = api_next(&all));)
      if (!api_smap_has(&p->done, all.key + strlen(KEY_SERVICES)) && is_meant(cache, p, s, subject) &&
          api_request_sees(w->request, PB_STR(s->project)) && change(w, s, all.mod, subject, txn, err) < 0)
        return -1;
  }
  return 0;
}

static void answer(struct api_write *w) {
  const struct pause *p = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_array(&json, p->resume ? "resumed" : "paused");
  for (size_t i = 0; i < p->done.count; i++)
    api_json_str(&json, NULL, p->done.list[i].key);
  api_json_array_end(&json);
  api_reply_end(w->request);
}

static void free_pause(void *ctx) {
  struct pause *p = ctx;
  api_smap_clear(&p->done, NULL);
  free(p);
}

static void start(struct api_request *r, bool resume) {
  struct pause *p = xcalloc(1, sizeof *p);
  p->resume = resume;
  p->dependents = api_request_flag(r, "dependents");
  api_write_start(r, build, answer, p, free_pause);
}

void api_post_pause(struct api_request *r) {
  start(r, false);
}
void api_post_resume(struct api_request *r) {
  start(r, true);
}
