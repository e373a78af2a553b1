#include "common/spec/spec_set.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/rules/spec_files.h"

void spec_place_free(struct spec_place *place) {
  free(place->file);
  free(place->build_folder);
  json_decref(place->keys);
}

const json_t *spec_key_place(const json_t *keys, const char *key) {
  char *start = xstrdup(key);
  const json_t *found;
  while (!(found = json_object_get(keys, start)) && *start) {
    size_t len = strlen(start) - 1;
    while (len && !strchr(".[", start[len]))
      len--;
    start[len] = 0;
  }
  free(start);
  return found;
}

void spec_set_free(struct spec_set *set) {
  if (!set)
    return;
  for (size_t i = 0; i < set->service_count; i++)
    pb_free(set->services[i]);
  for (size_t i = 0; i < set->place_count; i++)
    spec_place_free(&set->places[i]);
  free(set->services);
  free(set->places);
  pb_free(set->cluster);
  pb_free(set->commands);
  for (size_t i = 0; i < set->file_count; i++)
    free(set->files[i].content);
  free(set->files);
  json_decref(set->secrets);
  json_decref(set->initial_secrets);
  json_decref(set->inactive);
  json_decref(set->notes);
  for (size_t i = 0; i < set->seed_count; i++) {
    free(set->seeds[i].seed);
    free(set->seeds[i].folder);
  }
  free(set->seeds);
  *set = (struct spec_set){0};
}

void spec_set_add(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  struct spec_set *set = target;
  if (value->type != TOML_TABLE) {
    spec_fault(r, value, "expected a table");
    return;
  }
  set->services = xreallocarray(set->services, set->service_count + 1, sizeof *set->services);
  set->places = xreallocarray(set->places, set->place_count + 1, sizeof *set->places);
  Model__ServiceSpec *spec = pb_new(key->table->desc);
  unsigned line = value->line;
  const char *written = spec_layer_file(r, &line);
  char *file = xstrdup(written ? written : "");
  spec_read_table(r, key->table, value, spec);
  /* After a fault these may be unset; whoever gets the set may rely on them, and gets none with faults. */
  if (!spec->name)
    spec->name = xstrdup("");
  if (!spec->project)
    spec->project = xstrdup(r->project ? r->project : "default");
  set->services[set->service_count++] = spec;
  spec_share_seeds(r, value, set);
  set->places[set->place_count++] = (struct spec_place){.file = file, .line = line, .column = value->column};
}

void spec_set_add_file(struct spec_set *set, const char sha256[65], uint8_t *content, size_t len) {
  for (size_t i = 0; i < set->file_count; i++) {
    if (strcmp(set->files[i].sha256, sha256) == 0) {
      free(content);
      return;
    }
  }
  set->files = xreallocarray(set->files, set->file_count + 1, sizeof *set->files);
  struct spec_file *f = &set->files[set->file_count++];
  memcpy(f->sha256, sha256, 65);
  f->content = content;
  f->len = len;
}

Model__MountFile *spec_set_store(struct spec_set *set, const char *path, uint8_t *content, size_t len, uint32_t mode) {
  uint8_t hash[32];
  char hex[65];
  Model__MountFile *file = pb_new(&model__mount_file__descriptor);
  crypto_sha256(content, len, hash);
  crypto_hex(hash, sizeof hash, hex);
  spec_set_add_file(set, hex, content, len);
  file->sha256 = xstrdup(hex);
  file->path = *path ? xstrdup(path) : NULL;
  PB_SET(file, mode, mode);
  return file;
}

/* ---- from TOML text ---- */

int spec_parse_file(struct spec_reader *r, const char *text, size_t len, const struct spec_table *table, void *target) {
  size_t first = r->faults->count;
  r->path = BUF_INIT(1024);
  struct toml_doc *doc = toml_parse(text, len, spec_syntax_fault, r);
  struct spec_reader of_layer = {.faults = r->faults, .file = r->layer ? r->layer->file : NULL};
  struct toml_doc *layer = r->layer ? toml_parse(r->layer->text, r->layer->len, spec_syntax_fault, &of_layer) : NULL;
  if (layer)
    spec_layer_merge(r, doc, layer);
  r->partial = toml_fault_count(doc) > 0 || (layer && toml_fault_count(layer) > 0);
  spec_read_table(r, table, toml_root(doc), target);
  toml_free(doc);
  toml_free(layer); /* after the tree that its values are in */
  buf_free(&r->path);
  spec_faults_sort(r->faults, first);
  return r->faults->count == first ? 0 : -1;
}

int spec_parse_services(const char *file, const char *text, size_t len, const char *project, struct spec_set *ret, struct spec_faults *faults) {
  struct spec_set set = {0};
  struct spec_reader r = {.faults = faults, .file = file, .project = project};
  if (spec_parse_file(&r, text, len, &spec_service_file, &set) < 0) {
    spec_set_free(&set);
    return -1;
  }
  *ret = set;
  return 0;
}

int spec_parse_cluster(const char *file, const char *text, size_t len, Model__ClusterSpec **ret, struct spec_faults *faults) {
  Model__ClusterSpec *cluster = pb_new(&model__cluster_spec__descriptor);
  struct spec_reader r = {.faults = faults, .file = file};
  if (spec_parse_file(&r, text, len, &spec_cluster_file, cluster) < 0) {
    pb_free(cluster);
    return -1;
  }
  *ret = cluster;
  return 0;
}
