/* Stores the state of the infra repository, and reports commit statuses. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/git/infra_task.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/git/push_revisions.h"
#include "orca-apiserver/git/push_rollbacks.h"
#include "orca-apiserver/state/records.h"

void infra_report_status(struct infra_sync *s, const char *state, const char *text) {
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  const Model__ClusterSpec *cluster = api_cache_cluster(s->ctx->cache, NULL);
  char context[80];
  if (!repo)
    return;
  snprintf(context, sizeof context, "orca/%.60s", *PB_STR(cluster->name) ? cluster->name : "deploy");
  status_report_send(&s->statuses,
                     &(struct status_report){.repo = repo->repo, .commit = s->commit, .context = context, .state = state, .text = text});
}

Model__GitState *infra_edit(struct infra_sync *s) {
  Model__GitState *state = api_copy_or_new(git_state(s->ctx->cache, NULL), &model__git_state__descriptor);
  if (s->hosts)
    api_set_text(&state->known_hosts, s->hosts);
  return state;
}

void infra_set_names(char ***list, size_t *count, const json_t *names) {
  free_strings(*list, *count);
  *count = json_array_size(names);
  *list = xcalloc(*count + 1, sizeof **list);
  for (size_t i = 0; i < *count; i++)
    (*list)[i] = xstrdup(json_string_value(json_array_get(names, i)));
}

static void invalidate_hashes(const struct infra_sync *s, Model__GitState *unfinished) {
  bool was_interrupted = unfinished->ms != s->started_ms;
  int64_t since_ms = was_interrupted ? unfinished->ms : s->rollbacks_since_ms;
  const json_t *hashes = was_interrupted ? NULL : s->hashes;
  bool blocks = was_interrupted || push_find_rollback(s->ctx->cache, unfinished, since_ms);

  if (blocks || s->may_have_changed)
    push_forget_changed(unfinished, hashes);
  if (blocks)
    push_block_rolled_back(s->ctx->cache, unfinished, since_ms);
}

Model__GitState *infra_edit_commit(struct infra_sync *s, const char *result, const json_t *services) {
  Model__GitState *state = infra_edit(s);
  if (git_deploying_master(state))
    invalidate_hashes(s, state);
  else /* a push retries the changes of a reverted deploy, unless they were rolled back since */
    push_block_rolled_back(s->ctx->cache, state, state->ms);

  api_set_text(&state->node, s->ctx->config->name);
  api_set_text(&state->commit, s->commit);
  api_set_text(&state->subject, s->subject);
  api_set_text(&state->result, result);
  PB_SET(state, ms, controller_now_ms(s->ctx));
  infra_set_names(&state->unchanged, &state->n_unchanged, NULL);
  if (services)
    infra_set_names(&state->services, &state->n_services, services);
  return state;
}

/* The cache may not have this master's last write yet. */
static uint64_t known_revision(const struct infra_sync *s) {
  uint64_t cached = 0;
  api_record_at(s->ctx->cache, API_GIT, KEY_GIT, &cached);
  return cached > s->controller.revision ? cached : s->controller.revision;
}

void infra_store(struct infra_sync *s, Model__GitState *state, const char *kind, const char *message) {
  const Model__GitRepo *repo = git_repo(s->ctx->cache);
  if (repo) {
    struct storec_txn *txn = storec_txn_new();
    api_set_text(&state->repo, repo->repo);
    api_put_at(txn, KEY_GIT, known_revision(s), &state->base);
    if (kind)
      writer_service_event(s->ctx->writer, txn, NULL, kind, "", "", "%s", message);
    controller_commit(&s->controller, txn);
  } else { /* [git] was removed meanwhile */
    s->again = true;
    infra_finish(s);
  }
  pb_free(state);
}

void infra_store_result(struct infra_sync *s, const char *result, const json_t *services, const char *text) {
  char message[600], kind[32];
  Model__GitState *state = infra_edit_commit(s, result, services);
  snprintf(kind, sizeof kind, "git.%s", result);
  text_format_elided(message, sizeof message, "commit %.*s (%.100s)%s%s", INFRA_SHORT_COMMIT, s->commit, s->subject, *text ? ": " : "", text);
  if (s->stays) {
    push_add_revisions(s->ctx->cache, git_state(s->ctx->cache, NULL), s->hashes);
    push_remember(state, s->hashes);
  }
  s->stays = false;
  api_set_text(&state->message, text);
  api_set_text(&state->fetch_error, "");
  json_decref(s->body);
  s->body = NULL;
  infra_report_status(s,
                      strcmp(result, "deployed") == 0 ? "success"
                      : strcmp(result, "held") == 0   ? "pending"
                                                      : "failure",
                      *text ? text : "deployed");
  infra_store(s, state, kind, message);
}
