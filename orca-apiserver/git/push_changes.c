#include "orca-apiserver/git/push_changes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/pairs.h"
#include "common/spec/spec_table.h"
#include "common/string_match.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_revisions.h"
#include "orca-apiserver/state/records.h"

#define CLUSTER "cluster.toml"
#define HASH_BYTES 16

static const char *const lists[] = {"services", "jobs"};

static const char *name_of(const json_t *spec, char id[GIT_STATE_ID_MAX]) {
  snprintf(id, GIT_STATE_ID_MAX, "%.64s/%.64s", json_text(spec, "project"), json_text(spec, "name"));
  return id;
}

static const char *name_of_secrets(const char *project, char id[GIT_STATE_ID_MAX]) {
  snprintf(id, GIT_STATE_ID_MAX, "%.64s/secrets.enc.toml", project);
  return id;
}

/* A spec has the hashes of its mounted files. */
static void add_hash(json_t *hashes, const char *name, const json_t *part) {
  char *text = allocated(json_dumps(part, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY)), hex[2 * HASH_BYTES + 1];
  uint8_t hash[32];
  crypto_sha256(text, strlen(text), hash);
  crypto_hex(hash, HASH_BYTES, hex);
  json_object_set_new(hashes, name, json_string(hex));
  free(text);
}

json_t *push_hashes(const json_t *deploy, const json_t *encrypted) {
  json_t *hashes = allocated(json_object()), *text;
  char id[GIT_STATE_ID_MAX];
  const char *project;
  for (size_t k = 0; k < 2; k++)
    json_each(spec, json_object_get(deploy, lists[k])) {
      /* A changed value in the .env file of a Compose project changes no spec. */
      json_t *secrets = json_object_get(json_object_get(deploy, "secrets"), json_text(spec, "project"));
      json_t *part = secrets ? json_pack("[O, O]", spec, secrets) : json_incref(spec);
      add_hash(hashes, name_of(spec, id), part);
      json_decref(part);

      AUTO_FREE char *spec_key = xasprintf(PUSH_SPEC_PREFIX "%s", id);
      if (secrets)
        add_hash(hashes, spec_key, spec);
    }
  if (json_object_get(deploy, "cluster"))
    add_hash(hashes, CLUSTER, json_object_get(deploy, "cluster"));
  json_object_foreach((json_t *)PB_BORROW(encrypted), project, text) add_hash(hashes, name_of_secrets(project, id), text);
  return hashes;
}

json_t *push_leave_out_unchanged(const Model__GitState *state, const json_t *hashes, json_t *deploy, json_t *encrypted) {
  json_t *same = allocated(json_object()), *names = allocated(json_array()), *text;
  char id[GIT_STATE_ID_MAX];
  const char *project;
  void *next;
  for (size_t i = 0; state && i < state->n_deployed; i++)
    if (strcmp(json_text(hashes, PB_STR(state->deployed[i]->key)), PB_STR(state->deployed[i]->value)) == 0)
      json_object_set_new(same, PB_STR(state->deployed[i]->key), json_true());
  for (size_t k = 0; k < 2; k++) {
    json_t *list = json_object_get(deploy, lists[k]);
    for (size_t i = json_array_size(list); i-- > 0;)
      if (json_object_get(same, name_of(json_array_get(list, i), id))) {
        json_array_insert_new(names, 0, json_string(id));
        json_array_remove(list, i);
      }
  }
  if (json_object_get(same, CLUSTER)) {
    json_array_append_new(names, json_string(CLUSTER));
    json_object_del(deploy, "cluster");
  }
  json_object_foreach_safe(encrypted, next, project, text) {
    if (json_object_get(same, name_of_secrets(project, id))) {
      json_array_append_new(names, json_string(id));
      json_object_del(encrypted, project);
    }
  }
  json_decref(same);
  return names;
}

void push_remember(Model__GitState *state, json_t *hashes) {
  const char *name;
  json_t *hash;
  while (state->n_deployed)
    pb_free(state->deployed[--state->n_deployed]);
  state->deployed = xreallocarray(state->deployed, json_object_size(hashes) + 1, sizeof(Model__Pair *));
  json_object_foreach(hashes, name, hash) {
    Model__Pair *pair = state->deployed[state->n_deployed++] = pb_new(&model__pair__descriptor);
    pair->key = xstrdup(name);
    pair->value = xstrdup(json_as_text(hash));
  }
}

const char *push_spec_hash(const json_t *hashes, const char *name) {
  AUTO_FREE char *key = xasprintf(PUSH_SPEC_PREFIX "%s", name);
  return json_text(hashes, json_object_get(hashes, key) ? key : name);
}

char *push_placeholder(const char *word, const json_t *hashes, const Model__Pair *part) {
  return hashes ? xasprintf("%s %s", word, push_spec_hash(hashes, part->key)) : xstrdup(word);
}

bool push_is_blocked(const Model__Pair *part) {
  return starts_with(PB_STR(part->value), PUSH_HASH_BLOCKED);
}

void push_forget_changed(Model__GitState *state, const json_t *hashes) {
  for (size_t i = 0; i < state->n_services; i++)
    if (!pairs_find(state->deployed, state->n_deployed, state->services[i]) &&
        !names_contain(state->unchanged, state->n_unchanged, state->services[i]))
      spec_pairs_add(&state->base, "deployed", state->services[i], PUSH_HASH_UNKNOWN);

  for (size_t i = 0; i < state->n_deployed; i++) {
    Model__Pair *part = state->deployed[i];
    if (push_is_revision(part) || starts_with(PB_STR(part->key), PUSH_SPEC_PREFIX) || push_is_blocked(part))
      continue;

    bool is_same = strcmp(json_text(hashes, PB_STR(part->key)), PB_STR(part->value)) == 0;
    if (is_same || names_contain(state->unchanged, state->n_unchanged, PB_STR(part->key)))
      continue;

    AUTO_FREE char *unknown = push_placeholder(PUSH_HASH_UNKNOWN, hashes, part);
    api_set_text(&part->value, unknown);
  }
}

json_t *push_unchanged_secrets(const json_t *deploy, const json_t *all, const json_t *changed) {
  json_t *files = allocated(json_object());
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
    json_each(spec, json_object_get(deploy, lists[i])) {
      const char *project = json_text(spec, "project");
      json_t *file = json_object_get(all, project);
      if (file && !json_object_get(changed, project))
        json_object_set(files, project, file);
    }
  return files;
}
