/* An import writes only what `orcactl plan` accepts: the rest is left out with a note, and cluster.toml gets what the services need. */
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"

#define ROUNDS_MAX 100

/* The key of the object that the path begins with: keys may have dots themselves. */
static const char *next_key(json_t *object, const char *path) {
  const char *key, *longest = NULL;
  json_t *value;
  json_object_foreach(object, key, value) {
    size_t len = strlen(key);
    if (strncmp(path, key, len) == 0 && strchr(".[", path[len]) && (!longest || len > strlen(longest)))
      longest = key;
  }
  return longest;
}

/* Removes what a fault's path names, like "extra_ports[1]" or "env.A.B". false: nothing can be removed. */
static bool remove_path(json_t *service, const char *path) {
  json_t *at = service, *parent = NULL;
  const char *first = NULL, *key = NULL;
  size_t index = 0;
  while (*path) {
    path += *path == '.';
    if (json_is_array(at) && *path == '[') {
      char *end;
      index = strtoul(path + 1, &end, 10);
      parent = at;
      key = NULL;
      at = json_array_get(at, index);
      path = end + (*end == ']');
    } else {
      const char *found = next_key(at, path);
      if (!found)
        break;
      parent = at;
      key = found;
      first = first ? first : found;
      at = json_object_get(at, found);
      path += strlen(found);
    }
  }
  if (!first || strcmp(first, "name") == 0 || strcmp(first, "image") == 0)
    return false;
  if (key)
    json_object_del(parent, key);
  else
    json_array_remove(parent, index);
  void *next;
  json_object_foreach_safe(service, next, first, at) if ((json_is_array(at) && !json_array_size(at)) || (json_is_object(at) && !json_object_size(at)))
      json_object_del(service, first); /* what has become empty */
  return true;
}

bool keep_accepted(struct mapping *m) {
  struct import_project one = {.services = m->is_job ? NULL : json_pack("[O]", m->out), .jobs = m->is_job ? json_pack("[O]", m->out) : NULL};
  bool accepted = false, stuck = false;
  memcpy(one.name, m->im->out->name, sizeof one.name);
  for (int round = 0; !accepted && !stuck && round < ROUNDS_MAX; round++) {
    struct spec_set set = {0};
    struct spec_faults faults = {0};
    read_specs(&one, false, NULL, &set, &faults);
    if (!(accepted = !faults.count)) {
      const struct spec_fault *fault = &faults.list[faults.count - 1]; /* the last: the places of the others stay right */
      const char *end = strchr(fault->path, ']'), *path = end ? end + 1 + (end[1] == '.') : "";
      const json_t *place = spec_key_place(m->places, path);
      const struct tree_node at = {.file = &(struct tree_file){json_text(place, "file"), "."}, .line = (unsigned)json_int(place, "line")};
      stuck = !remove_path(m->out, path) || round == ROUNDS_MAX - 1;
      note_left_out(m, &at, *path ? path : "service", fault->message,
                    stuck ? "the service was skipped: fix this error and import again" : "it was ignored");
    }
    spec_set_free(&set);
    spec_faults_free(&faults);
  }
  import_project_free(&one);
  return accepted;
}

void import_find_cluster_needs(struct import_project *project) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  read_specs(project, false, NULL, &set, &faults);
  json_t *policy = faults.count ? NULL : spec_policy_needed(&set);
  if (json_object_size(policy))
    json_object_set(project->cluster, "policy", policy);
  json_decref(policy);
  spec_set_free(&set);
  spec_faults_free(&faults);
}
