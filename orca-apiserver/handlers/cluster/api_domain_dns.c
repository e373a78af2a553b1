/* GET /certificates/{name}/dns: where DNS leads a service's domain now. orca-acme asks, since the resolver blocks and parses what others send. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/child.h"
#include "common/json.h"
#include "orca-apiserver/handlers/cluster/api_certificates.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/domain_dns.h"

#define WAITING_MAX 32u
#define LIMIT (20 * NS_PER_SEC)
#define OUTPUT_MAX 4096
#define ANY_LABEL "orca-check" /* stands for the star of a wildcard domain */

/* The helper's socket takes four connections: the others are for orders. */
static struct child_queue queue = {.at_once = 2};

struct lookup {
  struct api_request *request;
  struct child child;
};

static void reply(struct api_request *r, const json_t *found, const char *error) {
  struct api_json json = api_reply_json(r, 200);
  domain_dns_json(&r->api->cache, r->api->config, found, error, &json);
  api_reply_end(r);
}

static void on_done(void *arg, const struct child_result *result) {
  struct lookup *l = arg;
  struct api_request *r = l->request;
  json_t *answer = json_loadb(result->output ? result->output : "", result->len, 0, NULL), *found = json_object_get(answer, "addresses");
  const char *error = result->not_started           ? result->not_started->msg
                      : *json_text(answer, "error") ? json_text(answer, "error")
                      : result->late                ? "the DNS server timed out"
                                                    : "orca-acme exited without a result";
  reply(r, json_is_array(found) ? found : NULL, error);
  json_decref(answer);
  api_request_unref(r);
  free(l);
}

void api_get_domain_dns(struct api_request *r) {
  const Model__Acme *acme = api_settings(&r->api->cache)->acme;
  char name[SPEC_DOMAIN_MAX];
  struct err err;
  if (!api_find_domain(r, name))
    return;
  bool wildcard = name[0] == '*';
  json_t *task = json_pack("{s:s+, s:s}", "lookup", wildcard ? ANY_LABEL : "", name + wildcard, "resolver", acme ? PB_STR(acme->resolver) : "");
  char *input = json_dumps(task, JSON_COMPACT);
  json_decref(task);
  if (!input) {
    api_fail_with(r, ERR_MEMORY, "not enough memory for a lookup");
    return;
  }
  const struct subprocess_options options = {.helper = "orca-acme", .input = input, .output_max = OUTPUT_MAX};
  struct lookup *l = xcalloc(1, sizeof *l);
  if (child_enqueue(&queue, WAITING_MAX, &l->child, r->api->loop, &options, LIMIT, on_done, l, &err) == 0) {
    l->request = api_request_ref(r);
  } else {
    reply(r, NULL, err.msg);
    free(l);
  }
  free(input);
}
