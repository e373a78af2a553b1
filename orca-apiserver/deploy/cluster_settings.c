#include "orca-apiserver/deploy/cluster_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

/* The cluster's settings with the declared tokens, which the store keeps as separate records. Borrows from the cache. */
struct settings {
  Model__ClusterSpec spec;
  Model__TokenDecl *tokens;
  Model__TokenDecl **list;
};

static void settings_free(struct settings *s) {
  free(s->tokens);
  free(s->list);
}

static void current_settings(const struct api_cache *cache, struct settings *s) {
  const Model__ClusterSpec *stored = api_cache_cluster(cache, NULL);
  size_t count, used = 0;
  const struct api_smap_entry *all = api_cache_all(cache, API_TOKENS, &count);
  static const Model__ClusterSpec none = MODEL__CLUSTER_SPEC__INIT;
  *s = (struct settings){
      .spec = stored ? *stored : none, .tokens = xcalloc(count + 1, sizeof *s->tokens), .list = xcalloc(count + 1, sizeof(Model__TokenDecl *))};
  for (size_t i = 0; i < count; i++) {
    const Model__Token *t = API_MSG(&all[i], Model__Token);
    if (!t->declared)
      continue;
    Model__TokenDecl *d = s->list[used] = &s->tokens[used];
    used++;
    model__token_decl__init(d);
    d->name = t->name;
    d->has_hash = 1;
    d->hash = t->hash;
    d->role = t->role;
    d->projects = t->projects;
    d->n_projects = t->n_projects;
  }
  s->spec.tokens = s->list;
  s->spec.n_tokens = used;
}

Model__ClusterSpec *api_cluster_after(const struct api_cache *cache, const Model__ClusterSpec *sent, struct err *err) {
  struct settings now;
  current_settings(cache, &now);
  Model__ClusterSpec *after = spec_merge_cluster(&now.spec, sent, err);
  settings_free(&now);
  return after;
}

/* Shortens the tokens' hashes: plans are printed to CI logs. */
static void show_tokens(const Model__ClusterSpec *cluster, struct settings *s, char (**ret_values)[32]) {
  size_t count = cluster->n_tokens;
  char(*values)[32] = xcalloc(count + 1, sizeof *values);
  *s = (struct settings){.spec = *cluster, .tokens = xcalloc(count + 1, sizeof *s->tokens), .list = xcalloc(count + 1, sizeof(Model__TokenDecl *))};
  for (size_t i = 0; i < count; i++) {
    char digits[9] = "";
    s->tokens[i] = *cluster->tokens[i];
    s->list[i] = &s->tokens[i];
    if (s->tokens[i].hash.len >= 4)
      crypto_hex(s->tokens[i].hash.data, 4, digits);
    snprintf(values[i], sizeof values[i], "(sha256:%s...)", digits);
    s->tokens[i].has_hash = 0;
    s->tokens[i].value = values[i];
  }
  s->spec.tokens = s->list;
  *ret_values = values;
}

int api_cluster_diff(const struct api_cache *cache, const Model__ClusterSpec *after, struct buf *to) {
  struct settings now, from, shown;
  char(*from_values)[32] = NULL, (*to_values)[32] = NULL;
  current_settings(cache, &now);
  show_tokens(&now.spec, &from, &from_values);
  show_tokens(after, &shown, &to_values);
  int rc = spec_diff_cluster(&from.spec, &shown.spec, to);
  settings_free(&shown);
  settings_free(&from);
  free(from_values);
  free(to_values);
  settings_free(&now);
  return rc;
}

void api_cluster_kept(const struct api_cache *cache, const Model__ClusterSpec *sent, void (*each)(void *arg, const char *section), void *arg) {
  struct settings now;
  current_settings(cache, &now);
  json_t *sections = spec_cluster_to_json(&now.spec), *value;
  const char *name;
  json_object_foreach(sections, name, value) {
    bool is_sent = false;
    for (size_t i = 0; i < sent->n_sections && !is_sent; i++)
      is_sent = strcmp(sent->sections[i], name) == 0;
    if (!is_sent && (json_object_size(value) || json_array_size(value)))
      each(arg, name);
  }
  json_decref(sections);
  settings_free(&now);
}

json_t *api_backup_section(const struct api_cache *cache) {
  Model__ClusterSpec only = MODEL__CLUSTER_SPEC__INIT;
  only.backup = api_settings(cache)->backup;
  json_t *settings = allocated(spec_cluster_to_json(&only)), *section = json_incref(json_object_get(settings, "backup"));
  json_decref(settings);
  return section ? section : allocated(json_object());
}
