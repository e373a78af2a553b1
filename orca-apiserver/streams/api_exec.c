/* GET /services/{name}/exec: runs a command in a container over WebSocket; GET /jobs/{name}/attach: connects to a one-off container. Errors before
 * the upgrade are HTTP responses; later ones are control messages (exec_relay.c). */

#include "common/bus/pb.h"
#include "common/ws/exec_wire.h"
#include "common/ws/ws.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/streams/exec_query.h"
#include "orca-apiserver/streams/exec_relay.h"
#include "orca-apiserver/streams/member_query.h"
#include "orca-apiserver/streams/sidecar_query.h"

/* Returns false if it has answered the request. */
static bool accept_upgrade(struct api_request *r, char accept[WS_ACCEPT_LEN + 1]) {
  struct ws_offer offer = {.upgrade = api_request_header(r, "Upgrade"),
                           .connection = api_request_header(r, "Connection"),
                           .version = api_request_header(r, "Sec-WebSocket-Version"),
                           .key = api_request_header(r, "Sec-WebSocket-Key"),
                           .protocols = api_request_header(r, "Sec-WebSocket-Protocol"),
                           .origin = api_request_header(r, "Origin"),
                           .host = api_request_header(r, "Host")};
  struct err err;
  if (ws_accept(&offer, EXEC_PROTOCOL, accept, &err) >= 0)
    return true;

  api_fail(r, &err);
  if (err.code == ERR_UNSUPPORTED)
    r->status = 426;
  return false;
}

static const Model__Instance *choose_instance(const struct api_request *r, const struct api_subject *of, struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  uint32_t member;
  if (member_query(r, of->project, of->name, &member, err) < 0)
    return NULL;
  const char *wanted = api_request_query(r, "instance"), *role = api_request_query(r, "role");
  if (role && (member || (wanted && *wanted))) {
    err_set(err, ERR_INVALID, "specify only one of role, member and instance");
    return NULL;
  }
  if (role)
    return exec_query_holder(cache, of->project, of->name, role, err);
  if (!member)
    return exec_query_instance(cache, of->project, of->name, wanted, err);
  const Model__Instance *instance = member_instance(cache, api_cache_service(cache, of->project, of->name, NULL), member);
  if (instance && *PB_STR(instance->node))
    return instance;
  err_set(err, ERR_CONFLICT, "member %u of %s/%s is not running%s%s", member, of->project, of->name, instance ? ": " : "",
          instance ? PB_STR(instance->reason) : "");
  return NULL;
}

static void open_session(struct api_request *r, Node__StartExec *(*parse)(const struct api_request *r, struct err *err)) {
  struct err err;
  struct api_subject of;
  char accept[WS_ACCEPT_LEN + 1], instance[INSTANCE_ID_MAX];
  if (api_find_subject(r, &of, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  if (!accept_upgrade(r, accept))
    return;
  const Model__Instance *one = choose_instance(r, &of, &err);
  if (!one) {
    if (of.job && err.code == ERR_CONFLICT)
      err_set(&err, ERR_CONFLICT,
              "job %s/%s has no active run: start one with `orcactl job run %s/%s`, or view the last run with `orcactl logs %s/%s`", of.project,
              of.name, of.project, of.name, of.project, of.name);
    api_fail(r, &err);
    return;
  }
  const char *sidecar;
  if (sidecar_query(r, of.project, of.name, &sidecar, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  instance_id(instance, of.project, of.name, PB_GET(one, number, 0));
  if (!r->api->gateway || !gateway_agent(r->api->gateway, one->node)) {
    api_fail_with(r, ERR_UNAVAILABLE, "%s is on node %s, whose agent is not connected", instance, one->node);
    return;
  }
  Node__StartExec *start = parse(r, &err);
  struct exec_relay *relay = start ? exec_relay_new(r, of.project, of.name, instance, one->node, start, &err) : NULL;
  if (!relay) {
    api_fail(r, &err);
    return;
  }
  api_audit_target(r, of.project, "%s: %.60s", instance, exec_relay_command(relay));
  api_audit_record(r, 101, "ok");
  api_reply_upgrade(r, accept, EXEC_PROTOCOL, &exec_relay_ops, relay);
}

void api_get_exec(struct api_request *r) {
  open_session(r, exec_query_parse);
}

void api_get_port_forward(struct api_request *r) {
  open_session(r, exec_query_port);
}

void api_get_files(struct api_request *r) {
  open_session(r, exec_query_files);
}

static int check_attachable(const struct api_request *r, const Model__Job *job, const Model__Revision *revision, struct err *err) {
  if (!revision || !revision->spec || !revision->one_off || !revision->one_off->attached)
    return err_set(err, ERR_CONFLICT, "%s/%s is not a one-off container that waits for a client: use `orcactl exec` or `orcactl logs`", job->project,
                   job->name);
  if (strcmp(PB_STR(revision->created_by), r->who.name) != 0)
    return err_set(err, ERR_DENIED, "%s/%s was created with another token: start your own with `orcactl run --service`", job->project, job->name);

  const Model__JobRun *run = api_run_of_request(&r->api->cache, job->project, job->name, job->requested);
  if (run && run->started_ms)
    return err_set(err, ERR_CONFLICT, "%s/%s has already started, and cannot be attached to again: start a new one", job->project, job->name);
  return 0;
}

void api_get_attach(struct api_request *r) {
  struct err err;
  char accept[WS_ACCEPT_LEN + 1];
  uint64_t mod;
  const Model__Job *job = api_find_job_err(r, &mod, &err);
  if (!job) {
    api_fail(r, &err);
    return;
  }
  if (!accept_upgrade(r, accept))
    return;

  const Model__Revision *revision = api_cache_revision(&r->api->cache, job->project, job->name, job->revision);
  struct exec_relay *relay = check_attachable(r, job, revision, &err) == 0 ? exec_relay_attach(r, revision, mod, &err) : NULL;
  if (!relay) {
    api_fail(r, &err);
    return;
  }

  api_audit_record(r, 101, "ok");
  api_reply_upgrade(r, accept, EXEC_PROTOCOL, &exec_relay_ops, relay);
}
