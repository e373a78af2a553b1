#include "orca-apiserver/gateway/gateway_secrets.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/registries.h"
#include "orca-apiserver/access/secret_history.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/gateway/gateway_images.h"
#include "orca-apiserver/state/volumes/move_revisions.h"

#define ANSWER_MAX ((size_t)7 << 20)
#define SEAL_OVERHEAD 64

struct answer {
  const struct api *api;
  const char *project;
  const Model__Instance *instance;
  Node__Secrets reply;
  size_t size, bytes;
  struct err *err;
};

static int open_one(void *arg, const char *name, bool file) {
  (void)file;
  struct answer *a = arg;
  for (size_t i = 0; i < a->reply.n_secrets; i++)
    if (strcmp(a->reply.secrets[i]->name, name) == 0)
      return 0;
  const Model__Secret *secret = secrets_find(&a->api->cache, a->project, name);
  if (!secret)
    return err_set(a->err, ERR_NOT_FOUND, "secret %s is missing", name);
  secret = secret_history_for_instance(&a->api->cache, secret, a->instance);
  if (a->reply.n_secrets == a->size) {
    size_t size = a->size ? a->size * 2 : 4;
    Node__SecretValue **list = xreallocarray(a->reply.secrets, size, sizeof *list);
    a->reply.secrets = list;
    a->size = size;
  }
  Node__SecretValue *value = pb_new(&node__secret_value__descriptor);
  a->reply.secrets[a->reply.n_secrets++] = value;
  value->name = xstrdup(name);
  PB_SET(value, version, secret->version);
  PB_SET(value, global, !*PB_STR(secret->project));
  struct buf plain = BUF_INIT(SECRETS_VALUE_MAX);
  if (secrets_open(&a->api->keyring, secret, &plain, a->err) < 0) {
    buf_free(&plain);
    return -1;
  }
  value->has_value = 1;
  value->value.data = buf_take(&plain, &value->value.len);
  a->bytes += value->value.len + SEAL_OVERHEAD + SPEC_SECRET_NAME_MAX;
  return a->bytes <= ANSWER_MAX ? 0 : err_set(a->err, ERR_TOO_LARGE, "its secrets are larger than %zu MiB", ANSWER_MAX >> 20);
}

static void wipe(Node__Secrets *reply) {
  for (size_t i = 0; i < reply->n_secrets; i++) {
    Node__SecretValue *value = reply->secrets[i];
    if (value->value.data)
      crypto_wipe(value->value.data, value->value.len);
    node__secret_value__free_unpacked(value, NULL);
  }
  free(reply->secrets);
}

/* The spec whose secrets the agent may read: that of an instance which is assigned to its node, in the assigned revision. */
static const Model__ServiceSpec *consumer(const struct api_cache *cache, const char *node, const Node__GetSecrets *get,
                                          const Model__Instance **ret_instance) {
  char project[64], service[64];
  uint64_t number;
  if (!instance_id_parse(PB_STR(get->instance), project, service, &number))
    return NULL;
  const Model__Instance *instance = api_cache_instance(cache, project, service, number);
  if (!instance || strcmp(PB_STR(instance->node), node) != 0 || instance->revision != PB_GET(get, revision, 0) ||
      instance->desired == MODEL__DESIRED__DESIRED_STOP)
    return NULL;
  const Model__Revision *revision = api_cache_revision(cache, project, service, instance->revision);
  *ret_instance = instance;
  return revision ? revision->spec : NULL;
}

void gw_secrets_get(struct api *api, const char *node, struct bus_call *call, const Node__GetSecrets *get) {
  struct err err;
  struct answer a = {.api = api, .reply = NODE__SECRETS__INIT, .err = &err};
  const Model__ServiceSpec *spec = consumer(&api->cache, node, get, &a.instance);
  if (!spec) {
    err_set(&err, ERR_DENIED, "this node does not run that revision of %.100s", PB_STR(get->instance));
    log_warn("refused a request for secrets", "node", node, "instance", PB_STR(get->instance));
    bus_fail(call, &err);
    return;
  }
  a.project = PB_STR(spec->project);
  if (spec_secret_names(spec, open_one, &a) < 0) {
    if (err.code != ERR_NOT_FOUND)
      log_error("could not send secrets", "node", node, "instance", PB_STR(get->instance), "error", err.msg);
    bus_fail(call, &err);
  } else {
    Node__Reply reply = NODE__REPLY__INIT;
    reply.body_case = NODE__REPLY__BODY_SECRETS;
    reply.secrets = &a.reply;
    bus_reply(call, &reply.base);
  }
  wipe(&a.reply);
}

/* ---- logins of registries ---- */

static bool is_image(const char *name, const char *image, bool exactly) {
  return exactly ? strcmp(name, image) == 0 : image_ref_same_repository(name, image);
}

static bool has_image(const struct api_cache *cache, const char *project, const char *name, uint64_t revision, const char *image, bool exactly) {
  const Model__ServiceSpec *spec = api_spec(cache, project, name, revision);
  const Model__RevisionStatus *status = api_cache_revision_status(cache, project, name, revision);
  bool found = (spec && is_image(PB_STR(spec->image), image, exactly)) || (exactly && status && is_image(PB_STR(status->image), image, true));
  for (size_t i = 0; spec && i < spec->n_containers; i++)
    found |= is_image(PB_STR(spec->containers[i]->image), image, exactly);
  for (size_t i = 0; exactly && status && i < status->n_containers; i++)
    found |= is_image(PB_STR(status->containers[i]->value), image, true);
  return found;
}

/* Returns the project's credentials if the revision has the image. Sets *ret_found if it has. */
static const Model__Registry *login_of_revision(const struct api_cache *cache, const char *project, const char *name, uint64_t revision,
                                                const char *image, bool exactly, bool *ret_found) {
  struct image_ref ref;
  if (!has_image(cache, project, name, revision, image, exactly) || image_ref_parse(image, &ref) < 0)
    return NULL;

  *ret_found = true;
  return registry_for(cache, project, ref.registry);
}

/* The login of the first project that runs or prefetches the image on this node, and has one. *ret_found: some project runs it. */
static const Model__Registry *login_among(const struct api_cache *cache, const char *node, const char *image, bool exactly, bool *ret_found) {
  const struct api_smap *all = api_cache_with(cache, API_INSTANCES, node);
  const Model__Registry *login = NULL;
  for (size_t i = 0; i < all->count && !login; i++) {
    const Model__Instance *one = API_MSG(&all->list[i], Model__Instance);
    if (one->desired != MODEL__DESIRED__DESIRED_STOP)
      login = login_of_revision(cache, PB_STR(one->project), PB_STR(one->service), one->revision, image, exactly, ret_found);

    uint64_t next = exactly && !login ? gw_prefetched_revision(cache, one) : 0;
    if (next)
      login = login_of_revision(cache, PB_STR(one->project), PB_STR(one->service), next, image, true, ret_found);
  }
  return login;
}

/* Likewise for the services that are moving to this node, which must name exactly this image. */
static const Model__Registry *login_for_move(const struct api_cache *cache, const char *node, const char *image, bool *ret_found) {
  AUTO(move_revisions_fini) struct move_revisions moving = move_revisions_to(cache, node);
  const Model__Registry *login = NULL;
  for (size_t i = 0; i < moving.count && !login; i++)
    login = login_of_revision(cache, moving.list[i]->project, moving.list[i]->name, moving.list[i]->number, image, true, ret_found);
  return login;
}

/* Projects that name exactly this image decide, so that none pulls other versions of a repository with the login of its neighbour. */
const Model__Registry *gw_login_of(const struct api_cache *cache, const char *node, const char *image) {
  bool found = false;
  const Model__Registry *login = login_among(cache, node, image, true, &found);
  if (!login)
    login = login_for_move(cache, node, image, &found);
  return found ? login : login_among(cache, node, image, false, &found);
}

/* The login of a target of [logs] forward. */
static void get_target_login(struct api *api, const char *node, struct bus_call *call, const char *url) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  const Model__LogTarget *found = NULL;
  Node__RegistryLogin login = NODE__REGISTRY_LOGIN__INIT;
  Node__Reply reply = NODE__REPLY__INIT;
  struct err err;
  for (size_t i = 0; cluster && cluster->logs && i < cluster->logs->n_forward; i++)
    if (strcmp(PB_STR(cluster->logs->forward[i]->url), url) == 0)
      found = cluster->logs->forward[i];
  if (found && *PB_STR(found->password) && !(login.password = secrets_fill_in(&api->cache, &api->keyring, found->password, &err))) {
    log_error("could not send log target credentials", "node", node, "target", url, "error", err.msg);
    bus_fail(call, &err);
    return;
  }
  login.username = found ? found->user : NULL;
  reply.body_case = NODE__REPLY__BODY_REGISTRY_LOGIN;
  reply.registry_login = &login;
  bus_reply(call, &reply.base);
  if (login.password)
    crypto_wipe(login.password, strlen(login.password));
  free(login.password);
}

void gw_login_get(struct api *api, const char *node, struct bus_call *call, const Node__GetRegistryLogin *get) {
  struct err err;
  if (*PB_STR(get->log_target)) {
    get_target_login(api, node, call, get->log_target);
    return;
  }
  struct buf password = BUF_INIT(SECRETS_VALUE_MAX);
  Node__RegistryLogin login = NODE__REGISTRY_LOGIN__INIT;
  const Model__Registry *found = gw_login_of(&api->cache, node, PB_STR(get->image));
  if (found && registry_password(&api->cache, &api->keyring, found, &password, &err) < 0) {
    log_error("could not send registry credentials", "node", node, "registry", PB_STR(found->host), "error", err.msg);
    bus_fail(call, &err);
  } else {
    Node__Reply reply = NODE__REPLY__INIT;
    reply.body_case = NODE__REPLY__BODY_REGISTRY_LOGIN;
    reply.registry_login = &login;
    if (found) {
      login.username = found->username;
      PB_SET(&login, updated_ms, found->updated_ms);
      login.password = (char *)(uintptr_t)buf_str(&password);
    }
    bus_reply(call, &reply.base);
  }
  if (password.data)
    crypto_wipe(password.data, password.size);
  buf_free(&password);
}
