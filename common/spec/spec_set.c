#include "common/spec/spec_set.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec_keys.h"

void spec_set_free(struct spec_set *set) {
  if (!set)
    return;
  for (size_t i = 0; i < set->service_count; i++)
    pb_free(set->services[i]);
  for (size_t i = 0; i < set->place_count; i++)
    free(set->places[i].file);
  free(set->services);
  free(set->places);
  pb_free(set->cluster);
  for (size_t i = 0; i < set->file_count; i++)
    free(set->files[i].content);
  free(set->files);
  *set = (struct spec_set){0};
}

int spec_set_add(struct spec_set *set, struct spec_reader *r, const struct spec_table *table, const struct toml_value *value) {
  Model__ServiceSpec **services = xreallocarray(set->services, set->service_count + 1, sizeof *services);
  if (services)
    set->services = services;
  struct spec_place *places = xreallocarray(set->places, set->place_count + 1, sizeof *places);
  if (places)
    set->places = places;
  Model__ServiceSpec *spec = pb_new(table->desc);
  unsigned line = value->line;
  const char *written = spec_layer_file(r, &line);
  char *file = xstrdup(written ? written : "");
  if (!services || !places || !spec || !file)
    goto memory;
  spec_read_table(r, table, value, spec);
  /* After a fault these may be unset; whoever gets the set may rely on them, and gets none with faults. */
  if ((!spec->name && !(spec->name = xstrdup(""))) || (!spec->project && !(spec->project = xstrdup(r->project ? r->project : "default"))))
    goto memory;
  set->services[set->service_count++] = spec;
  set->places[set->place_count++] = (struct spec_place){file, line, value->column};
  return 0;
memory:
  pb_free(spec);
  free(file);
  return -1;
}

int spec_set_add_file(struct spec_set *set, const char sha256[65], uint8_t *content, size_t len) {
  for (size_t i = 0; i < set->file_count; i++) {
    if (strcmp(set->files[i].sha256, sha256) == 0) {
      free(content);
      return 0;
    }
  }
  struct spec_file *files = xreallocarray(set->files, set->file_count + 1, sizeof *files);
  set->files = files;
  struct spec_file *f = &files[set->file_count++];
  memcpy(f->sha256, sha256, 65);
  f->content = content;
  f->len = len;
  return 0;
}

/* ---- from TOML text ---- */

static void syntax_fault(void *arg, unsigned line, unsigned column, const char *message) {
  struct spec_reader *r = arg;
  if (spec_fault_add(r->faults, r->file, line, column, "", "%s", message) < 0)
    r->memory = true;
}

static void layer_fault(void *arg, unsigned line, unsigned column, const char *message) {
  struct spec_reader *r = arg;
  if (spec_fault_add(r->faults, r->layer->file, line, column, "", "%s", message) < 0)
    r->memory = true;
}

int spec_parse_file(struct spec_reader *r, const char *text, size_t len, const struct spec_table *table, void *target) {
  size_t first = r->faults->count;
  r->path = BUF_INIT(1024);
  struct toml_doc *doc = toml_parse(text, len, syntax_fault, r);
  struct toml_doc *layer = r->layer ? toml_parse(r->layer->text, r->layer->len, layer_fault, r) : NULL;
  if (r->layer && (!layer || !doc || spec_layer_merge(r, doc, layer) < 0))
    r->memory = true;
  if (doc) {
    r->partial = toml_fault_count(doc) > 0 || (layer && toml_fault_count(layer) > 0);
    spec_read_table(r, table, toml_root(doc), target);
  }
  if (!doc || r->memory)
    spec_fault_add(r->faults, r->file, 0, 0, "", "out of memory");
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
