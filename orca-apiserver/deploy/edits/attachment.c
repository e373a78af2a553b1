#include "orca-apiserver/deploy/edits/attachment.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/pairs.h"
#include "common/spec/spec.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"

struct secret_check {
  const struct api_cache *cache;
  const struct keyring *ring;
  const char *project;
  struct err *err;
};

/* Agents substitute secrets without encoding them. */
static int check_secret(void *arg, const char *name, bool file) {
  const struct secret_check *check = arg;
  (void)file;

  const Model__Secret *secret = secrets_find(check->cache, check->project, name);
  if (!secret)
    return err_set(check->err, ERR_UNPROCESSABLE, "the database's secret %s is missing: run `orcactl secrets set %s -p %s`, then retry", name, name,
                   check->project);

  AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  if (secrets_open(check->ring, secret, &value, check->err) < 0)
    return -1;
  if (!connection_value_is_url_safe(value.data, value.len))
    return err_set(check->err, ERR_UNPROCESSABLE,
                   "the secret %s contains characters that are not valid in a URL: store the percent-encoded value as another secret, and set the "
                   "variable manually",
                   name);
  return 0;
}

/* After an automatic rollback, `spec` is the running revision's: editing the failed one would fail again. */
static int find_target(const struct api_cache *cache, const char *project, const char *name, struct declared *ret, struct err *err) {
  *ret = declared_find(cache, project, name);
  if (!ret->spec || (ret->job && ret->job->task))
    return err_set(err, ERR_NOT_FOUND, "service or job not found: %s/%s", project, name);

  if (ret->fallback)
    ret->spec = ret->fallback;
  return 0;
}

static int check_network(const struct api_cache *cache, const Model__ServiceSpec *database, const Model__ServiceSpec *client, struct err *err) {
  struct spec_networks of_database, of_client;
  spec_networks(database, api_cache_cluster(cache, NULL), &of_database);
  spec_networks(client, api_cache_cluster(cache, NULL), &of_client);

  if (of_database.count && of_client.count && !spec_networks_meet(&of_database, &of_client))
    return err_set(err, ERR_UNPROCESSABLE, "%s and %s have no network in common: add one to their `networks`, then retry", client->name,
                   database->name);
  return 0;
}

/* A service's own value takes precedence over its parent's. */
static int check_follower(const struct declared *follower, const struct connection *connection, struct err *err) {
  AUTO_JSON json_t *spec = declared_json(follower->spec, follower->service);
  const char *own = json_text_or_null(json_object_get(spec, "env"), connection->variable);

  if (own && strcmp(own, connection->url) != 0)
    return err_set(err, ERR_CONFLICT, "%s/%s has its own value for %s: choose another name with --variable, or use --only with --replace",
                   follower->spec->project, follower->spec->name, connection->variable);
  return 0;
}

static json_t *deploy_with_variable(const struct declared *target, const struct connection *connection) {
  json_t *spec = declared_json(target->spec, target->service);
  if (!json_object_get(spec, "env"))
    json_object_set_new(spec, "env", allocated(json_object()));

  json_object_set_new(json_object_get(spec, "env"), connection->variable, allocated(json_string(connection->url)));
  return allocated(json_pack("{s:[o]}", target->job ? "jobs" : "services", spec));
}

static int plan_edit(const struct declared *target, bool replace, struct attachment *attachment, struct err *err) {
  const Model__ServiceSpec *spec = target->spec;
  const struct connection *connection = &attachment->connection;
  snprintf(attachment->service, sizeof attachment->service, "%s", spec->name);

  const char *current = spec_env(spec, connection->variable);
  if (strcmp(current, connection->url) == 0)
    return 0;
  if (*current && !replace)
    return err_set(err, ERR_CONFLICT, "%s/%s already has another value for %s: choose another name with --variable, or use --replace", spec->project,
                   spec->name, connection->variable);

  /* The deploy would start the service, or undo its removal. */
  if (target->service && target->service->leaving)
    return err_set(err, ERR_CONFLICT, "%s/%s is being removed: deploy it again, then retry", spec->project, spec->name);
  if (target->service ? target->service->stopped && !target->service->paused : target->job->suspended)
    return err_set(err, ERR_CONFLICT, "%s/%s is stopped: start it, then retry", spec->project, spec->name);

  attachment->deploy = deploy_with_variable(target, connection);
  return 0;
}

int attachment_plan(const struct api_cache *cache, const struct keyring *ring, const struct attachment_request *request, struct attachment *ret,
                    struct err *err) {
  *ret = (struct attachment){0};
  struct connection *connection = &ret->connection;

  struct declared database, target;
  if (find_target(cache, request->project, request->database, &database, err) < 0)
    return -1;
  if (connection_of_service(database.spec, connection, err) < 0)
    return -1;
  if (request->variable)
    snprintf(connection->variable, sizeof connection->variable, "%s", request->variable);

  struct secret_check check = {cache, ring, request->project, err};
  if (spec_template_secrets(connection->url, strlen(connection->url), check_secret, &check) < 0)
    return -1;

  if (find_target(cache, request->project, request->service, &target, err) < 0)
    return -1;
  if (check_network(cache, database.spec, target.spec, err) < 0)
    return -1;

  const char *parent = request->only ? NULL : target.spec->inherit;
  if (parent && check_follower(&target, connection, err) < 0)
    return -1;
  if (parent && find_target(cache, request->project, parent, &target, err) < 0)
    return -1;

  if (target.spec == database.spec)
    return err_set(err, ERR_UNPROCESSABLE, "%s cannot be attached to itself: specify the service that connects to it", request->database);
  return plan_edit(&target, request->replace, ret, err);
}

void attachment_fini(struct attachment *attachment) {
  connection_fini(&attachment->connection);
  json_decref(TAKE(attachment->deploy));
}
