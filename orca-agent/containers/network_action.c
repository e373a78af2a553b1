/* Creates and removes the Docker networks of projects. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/log.h"
#include "orca-agent/containers/container_json.h"
#include "orca-agent/containers/operation.h"

/* Docker lets two agents create networks of the same name at the same time, and then starts no container on either. Returns the id of an older
 * network with the name of list[n], or NULL. */
static const char *older_twin(const struct agent_found_network *list, size_t count, size_t n) {
  for (size_t m = 0; m < count; m++) {
    if (m == n || strcmp(list[m].name, list[n].name) != 0)
      continue;
    if (list[m].created_ns < list[n].created_ns || (list[m].created_ns == list[n].created_ns && strcmp(list[m].id, list[n].id) < 0))
      return list[m].id;
  }
  return NULL;
}

struct twins {
  struct container_context *ctx;
  char older[AGENT_CONTAINER_ID]; /* "": its removal was asked for */
};

/* Docker lists a network only some time after its date, so a container may have started on the newer one: then the older one goes. */
static void on_twin_removed(void *arg, const struct docker_reply *reply) {
  struct twins *t = arg;
  if (reply->code != ERR_NONE && *t->older && !t->ctx->agent->closing && strstr(reply->message, "has active endpoints")) {
    docker_ask(t->ctx->agent->docker, on_twin_removed, t, CREATE_TIMEOUT, NULL, "DELETE", "/networks/%s", t->older);
    *t->older = 0;
    return;
  }
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    log_warn("failed to remove a duplicate network", "error", reply->message);
  free(t);
}

void network_remove_twins(struct container_context *ctx, const struct agent_found_network *list, size_t count) {
  for (size_t n = 0; n < count; n++) {
    const char *older = older_twin(list, count, n);
    if (!older)
      continue;
    struct twins *t = xcalloc(1, sizeof *t);
    t->ctx = ctx;
    snprintf(t->older, sizeof t->older, "%s", older);
    docker_ask(ctx->agent->docker, on_twin_removed, t, CREATE_TIMEOUT, NULL, "DELETE", "/networks/%s", list[n].id);
  }
}

static void network_answer(struct container_context *ctx, const struct agent_action *act, enum err_code code, const char *why, bool ours) {
  struct agent_event ev = {.kind = AGENT_EV_NETWORK_DONE, .op = act->op, .code = code, .text = why, .ours = ours};
  agent_event(ctx->agent, &ev);
}

static void on_network_found(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  const json_t *labels = json_object_get(reply->json, "Labels");
  const char *cluster = json_text_or_null(labels, AGENT_LABEL_CLUSTER), *node = json_text_or_null(labels, AGENT_LABEL_NODE);
  bool cluster_ok = cluster && strcmp(cluster, d->ctx->agent->self.cluster_id) == 0;
  if (reply->code == ERR_NONE && !cluster_ok)
    network_answer(d->ctx, &d->act, ERR_CONFLICT, "the name is in use by a network outside this cluster", false);
  else
    network_answer(d->ctx, &d->act, reply->code, reply->message, cluster_ok && node && strcmp(node, d->ctx->agent->self.node) == 0);
  free(d);
}

static void on_duplicate_created_removed(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  network_answer(d->ctx, &d->act, reply->code == ERR_NOT_FOUND ? ERR_NONE : reply->code, reply->message, false);
  free(d);
}

static void on_networks_after(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  struct agent_found_network *list = NULL;
  size_t count = 0;
  struct err err;
  char path[AGENT_CONTAINER_ID + 32] = "";
  if (reply->code == ERR_NONE && docker_parse_networks(reply->json, &d->ctx->agent->self, &list, &count, &err) == 0)
    for (size_t n = 0; n < count; n++)
      if (strcmp(list[n].name, d->act.name) == 0 && list[n].ours && older_twin(list, count, n))
        snprintf(path, sizeof path, "/networks/%s", list[n].id);
  free(list);
  if (*path)
    docker_ask(d->ctx->agent->docker, on_duplicate_created_removed, operation_new(d->ctx, &d->act), CREATE_TIMEOUT, NULL, "DELETE", "%s", path);
  else
    network_answer(d->ctx, &d->act, reply->code, reply->message, true);
  free(d);
}

static void on_network_created(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code == ERR_NONE) {
    docker_list(d->ctx->agent->docker, on_networks_after, operation_new(d->ctx, &d->act), "/networks?", d->ctx->agent->self.cluster_id, NULL);
  } else if (reply->code == ERR_CONFLICT) {
    /* The name is in use: by another agent of this cluster on the same Docker, or by something else. */
    docker_ask(d->ctx->agent->docker, on_network_found, operation_new(d->ctx, &d->act), QUICK, NULL, "GET", "/networks/%s", d->act.name);
  } else {
    network_answer(d->ctx, &d->act, reply->code, reply->message, true);
  }
  free(d);
}

void network_action_create(struct container_context *ctx, const struct agent_action *act) {
  docker_ask(ctx->agent->docker, on_network_created, operation_new(ctx, act), CREATE_TIMEOUT,
             agent_network_json(ctx->agent->core, act->name, act->project, &ctx->agent->daemon->config), "POST", "/networks/create");
}

static void on_network_removed(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code != ERR_NONE && reply->code != ERR_DENIED && reply->code != ERR_NOT_FOUND)
    log_warn("failed to remove a network", "network", d->act.name, "error", reply->message);
  network_answer(d->ctx, &d->act, reply->code, reply->message, true);
  free(d);
}

static void on_left(void *arg, const struct docker_reply *reply) {
  struct operation *d = arg;
  if (reply->code != ERR_NONE) /* most had left it already, or never joined */
    log_debug("a network was not left", "network", d->act.name, "error", reply->message);
  network_action_remove(d->ctx, &d->act);
  free(d);
}

/* Containers that joined the network only for the sake of older ones leave it, one after the other: Docker removes no network that is in use.
 * act->number: how many instances have been asked. */
void network_action_remove(struct container_context *ctx, const struct agent_action *act) {
  struct agent_action next = *act;
  while (next.number < ctx->agent->core->count) {
    const struct agent_instance *i = ctx->agent->core->instances[next.number++];
    if (!agent_network_is_joined_too(ctx->agent->core, &i->c, act->name))
      continue;
    docker_ask(ctx->agent->docker, on_left, operation_new(ctx, &next), QUICK, json_pack("{s:s}", "Container", i->c.id), "POST",
               "/networks/%s/disconnect", act->name);
    return;
  }
  docker_ask(ctx->agent->docker, on_network_removed, operation_new(ctx, act), CREATE_TIMEOUT, NULL, "DELETE", "/networks/%s", act->name);
}
