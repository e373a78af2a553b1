#include "orca-apiserver/git/push_rehearsal.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/rehearsals/rehearsal.h"
#include "orca-apiserver/rest/own_request.h"

#define POLL (250 * NS_PER_MS)
#define HTTP_OK 200
#define HTTP_UNPROCESSABLE 422

struct push_rehearsal {
  const struct controller_context *ctx;
  struct own_request *request;
  struct loop_timer poll;
  char *id;
  push_rehearsal_fn *done;
  void *arg;
};

bool push_may_need_rehearsal(const struct api_cache *cache, const json_t *body, const char *project) {
  json_each(service, json_object_get(body, "services")) {
    if (json_flag(json_object_get(service, "deploy"), "rehearse"))
      return true;
  }

  struct api_records all = project ? api_records_of_project(cache, API_SERVICES, project) : api_records(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    if (spec && spec->deploy && spec->deploy->rehearse)
      return true;
  }
  return false;
}

bool push_was_rehearsed(const char *parameter) {
  return strcmp(parameter, "rehearsal=" REHEARSAL_NONE) != 0;
}

static void poll_operation(void *arg) {
  struct push_rehearsal *p = arg;
  const Model__Operation *operation = api_record(p->ctx->cache, API_OPERATIONS, p->id, NULL);
  if (operation && operation->state == OPERATION(RUNNING)) {
    loop_timer_in(p->ctx->loop, &p->poll, POLL);
    return;
  }

  if (strcmp(p->id, REHEARSAL_NONE) == 0 || (operation && operation->state == OPERATION(SUCCEEDED))) {
    AUTO_FREE char *parameter = xasprintf("rehearsal=%s", p->id);
    p->done(p->arg, parameter, HTTP_OK, NULL);
    return;
  }

  const char *cause = operation && *PB_STR(operation->error) ? operation->error : "the rehearsal was cancelled";
  AUTO_FREE char *error = xasprintf("%s; see `orcactl operations follow %s`", cause, p->id);
  p->done(p->arg, NULL, HTTP_UNPROCESSABLE, error);
}

static void on_started(void *arg, int status, const json_t *answer) {
  struct push_rehearsal *p = arg;
  if (status < 400) {
    p->id = xstrdup(json_text(answer, "id"));
    poll_operation(p);
    return;
  }

  char refusal[400];
  own_request_refusal(answer, refusal);
  p->done(p->arg, NULL, status, refusal);
}

struct push_rehearsal *push_rehearsal_start(const struct controller_context *ctx, struct controller_request request, push_rehearsal_fn *done,
                                            struct err *err) {
  AUTO_FREE struct push_rehearsal *p = xmalloc(sizeof *p);
  *p = (struct push_rehearsal){.ctx = ctx, .poll = {.cb = poll_operation, .arg = p}, .done = done, .arg = request.arg};

  request.path = "/api/v1/rehearsals";
  request.done = on_started;
  request.arg = p;
  p->request = ctx->requests->start(ctx->host, &request, err);
  return p->request ? TAKE(p) : NULL;
}

void push_rehearsal_free(struct push_rehearsal *p) {
  if (!p)
    return;

  loop_timer_cancel(p->ctx->loop, &p->poll);
  own_request_free(p->request);
  free(p->id);
  free(p);
}
