/* POST /services/{name}/members/replace: a member begins anew, with empty volumes. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/audit.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/volumes/rollback_members.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

struct replacement {
  uint32_t member;
  bool force, dry_run;
  char node[64], operation[128];
  /* For the answer: */
  char from[64], to[64], volumes[VOLUME_GROUP_MAX][VOLUME_ID_MAX];
  size_t count;
};

static int check_member(const struct api_cache *cache, const Model__Service *service, const struct replacement *c, struct err *err) {
  uint32_t members = members_wanted(cache, service);
  if (!spec_has_members(api_service_spec(cache, service)))
    return err_set(err, ERR_UNPROCESSABLE,
                   "%s/%s has no members because it is not a stateful service (identity = true); to empty a volume, run `orcactl volume reset`",
                   service->project, service->name);
  if (c->member > members)
    return err_set(err, ERR_NOT_FOUND, "%s/%s has no member %u: it has %u", service->project, service->name, c->member, members);
  if (rollback_members_check_discard(cache, service, c->member, err) < 0)
    return -1;
  if (!c->force && !member_find_other(cache, service, c->member, true))
    return err_set(err, ERR_CONFLICT,
                   "no other member of %s/%s is ready, so member %u may have the only copy of the data: wait for another member, or discard the data "
                   "with --force",
                   service->project, service->name, c->member);
  return 0;
}

/* Without an operation on volumes, this tells the scheduler not to wait for the instance. */
static void give_up_instance(const struct api_cache *cache, const Model__Service *service, const Model__Instance *instance, struct storec_txn *txn) {
  uint64_t mod, *numbers = xcalloc(service->n_replaced_instances + 1, sizeof *numbers);
  Model__Service changed = *api_cache_service(cache, service->project, service->name, &mod); /* shares its parts */
  changed.replaced_instances = numbers;
  changed.n_replaced_instances = 0;
  for (size_t i = 0; i < service->n_replaced_instances; i++)
    if (service->replaced_instances[i] != instance->number &&
        api_cache_instance(cache, service->project, service->name, service->replaced_instances[i]))
      numbers[changed.n_replaced_instances++] = service->replaced_instances[i];
  numbers[changed.n_replaced_instances++] = instance->number;
  api_put_service(txn, mod, &changed);
  free(numbers);
}

static int plan(struct api_write *w, const Model__Service *service, struct storec_txn *txn, struct err *err) {
  struct replacement *c = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const Model__Instance *instance = member_instance(cache, service, c->member);
  struct member_reset reset;
  struct volume_edit edit = volume_edit_begin(&w->api->writer, txn, w->request->who.name);
  int rc = volume_begin_member_reset(&edit, api_service_spec(cache, service), c->member, c->operation, c->node, &reset, err);
  volume_edit_end(&edit);
  if (rc < 0) {
    err->code = err->code == ERR_BUSY ? ERR_CONFLICT : err->code;
    return -1;
  }
  for (c->count = 0; c->count < reset.count; c->count++)
    volume_record_id(c->volumes[c->count], reset.records[c->count]);
  snprintf(c->from, sizeof c->from, "%s", reset.count ? volume_home(reset.records[0]) : instance ? PB_STR(instance->node) : "");
  snprintf(c->to, sizeof c->to, "%s", reset.node);
  if (!reset.count && (!instance || !*c->from))
    return err_set(err, ERR_CONFLICT, "member %u has no volumes or node, so there is nothing to replace: run `orcactl explain` for details",
                   c->member);
  if (!reset.count)
    give_up_instance(cache, service, instance, txn);
  return 0;
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct replacement *c = w->ctx;
  struct api_subject of;
  if (api_find_subject(w->request, &of, err) < 0)
    return -1;
  const Model__Service *service = api_cache_service(&w->api->cache, of.project, of.name, NULL);
  if (!service)
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s is a job, which has no members", of.project, of.name);
  api_audit_target(w->request, of.project, "%s/%s member %u%s", of.project, of.name, c->member, c->dry_run ? " (dry run)" : "");
  if (check_member(&w->api->cache, service, c, err) < 0 || plan(w, service, txn, err) < 0)
    return -1;
  if (c->dry_run)
    return 1;
  api_serialize_spec_change(w->api, txn); /* two replacements never each count on the other's member */
  api_service_event(w->api, txn, w->request, "member.replaced", of.project, of.name, "recreating member %u%s%s", c->member, *c->to ? " on " : "",
                    c->to);
  return 0;
}

static void answer(struct api_write *w) {
  const struct replacement *c = w->ctx;
  struct api_json json = api_reply_json(w->request, c->dry_run ? 200 : 202);
  api_json_u64(&json, "member", c->member);
  api_json_str(&json, "from", c->from);
  api_json_str(&json, "node", c->to);
  api_json_array(&json, "volumes");
  for (size_t i = 0; i < c->count; i++)
    api_json_str(&json, NULL, c->volumes[i]);
  api_json_array_end(&json);
  api_json_str(&json, "operation", c->count && !c->dry_run ? c->operation : "");
  api_reply_end(w->request);
}

static bool read_flag(const json_t *body, const char *key, bool *ret, size_t *known) {
  const json_t *value = json_object_get(body, key);
  *ret = json_is_true(value);
  *known += value != NULL;
  return !value || json_is_boolean(value);
}

void api_post_member_replace(struct api_request *r) {
  json_int_t member = json_int(r->json, "member");
  bool has_node = json_object_get(r->json, "node") != NULL, force, dry_run;
  size_t known = 1 + (size_t)has_node;
  if (!api_requires_all_projects(r))
    return;
  if (member < 1 || member > MEMBERS_MAX || (has_node && !spec_name_valid(json_text(r->json, "node"))) ||
      !read_flag(r->json, "force", &force, &known) || !read_flag(r->json, "dry_run", &dry_run, &known) || json_object_size(r->json) != known) {
    api_fail_with(r, ERR_INVALID, "expected {\"member\": 2}, and optionally \"node\": \"n4\", \"force\": true, \"dry_run\": true");
    return;
  }
  struct replacement *c = xcalloc(1, sizeof *c);
  c->member = (uint32_t)member;
  c->force = force;
  c->dry_run = dry_run;
  snprintf(c->node, sizeof c->node, "%s", json_text(r->json, "node"));
  snprintf(c->operation, sizeof c->operation, "replace-%.63s-%" PRIx64 "-%" PRIx32, r->api->config->name, (uint64_t)api_now_ms(r->api),
           r->api->writer.event_seq++);
  api_write_start(r, build, answer, c, free);
}
