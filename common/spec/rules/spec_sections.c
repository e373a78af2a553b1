/* The sections of cluster.toml: several infra directories may describe one cluster, so a file changes only the sections that it has. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec_set.h"

/* In the order of the table, so that a file that was printed and read again gives the same message. */
void spec_finish_cluster_file(struct spec_reader *r, const struct toml_value *table, void *target) {
  (void)r;
  for (size_t i = 0; i < spec_cluster_file.count; i++) {
    const char *name = spec_cluster_file.keys[i].name;
    if (toml_get(table, name))
      spec_repeated_add(target, "sections", xstrdup(name));
  }
}

void spec_write_empty_sections(struct toml_doc *doc, struct toml_value *tree, const Model__ClusterSpec *cluster) {
  for (size_t i = 0; i < cluster->n_sections; i++) {
    const struct spec_key *key = spec_find_key(&spec_cluster_file, cluster->sections[i]);
    if (key && !toml_get(tree, key->name))
      toml_table_add(doc, tree, key->name, strlen(key->name), toml_new(doc, key->kind == SPEC_TABLES ? TOML_ARRAY : TOML_TABLE));
  }
}

Model__ClusterSpec *spec_merge_cluster(const Model__ClusterSpec *stored, const Model__ClusterSpec *sent, struct err *err) {
  json_t *merged = spec_cluster_to_json(sent), *old = stored ? spec_cluster_to_json(stored) : json_object();
  json_t *body = merged && old && json_object_update_missing(merged, old) == 0 ? json_pack("{s:O}", "cluster", merged) : NULL;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  Model__ClusterSpec *cluster = NULL;
  if (!body) {
    err_set(err, ERR_MEMORY, "out of memory for the cluster's settings");
  } else if (spec_set_from_json(body, &set, &faults) < 0) {
    spec_faults_err(&faults, err);
    err_context(err, "the resulting cluster settings");
  } else {
    cluster = set.cluster;
    for (size_t i = 0; i < cluster->n_sections; i++)
      free(cluster->sections[i]);
    free(cluster->sections);
    cluster->sections = NULL;
    cluster->n_sections = 0;
  }
  spec_faults_free(&faults);
  json_decref(body);
  json_decref(merged);
  json_decref(old);
  return cluster;
}
