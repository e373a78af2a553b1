/* Names each key that the mapping has not taken, with what follows from that. */
#include <string.h>

#include "common/spec/import/importer.h"

static const struct {
  const char *key; /* the end of its path */
  const char *meaning, *advice;
} consequences[] = {
    {"external_links", "containers outside of the project have no names here", "share a network with their project: [[network]] in cluster.toml"},
    {"post_start", "these commands do not run", "write them into the image's start script"},
    {"pre_start", "these commands do not run", "write `release` in x-orca, or a service that this one waits for until it has completed"},
    {"pre_stop", "these commands do not run", "let the program handle its stop signal"},
    {"ipv4_address", "the container gets another address", "reach the service by its name"},
    {"ipv6_address", "the container gets another address", "reach the service by its name"},
    {"cgroup_parent", "the container is in Docker's own cgroup", "write its limits here"},
    {"blkio_config", "its use of disks is not limited", "leave the key out"},
    {"storage_opt", "the size of its own files is not limited", "keep data in a volume, which can have a `size`"},
    {"annotations", "the container does not get them", "write `labels`"},
    {"use_api_socket", "the container does not get Docker's socket", "mount /var/run/docker.sock"},
    {"models", "no model is started, and its variables are missing", "run the model's server as a service"},
    {"propagation", "later mounts below this path are not passed on", "mount the inner path itself"},
    {"endpoint_mode", "its name leads to the service's address", "`tasks.NAME` gives those of its instances"},
    {"rollback_config", "a rollback goes like a rollout", "leave the key out"},
    {"max_replicas_per_node", "instances are spread over nodes, without this limit", "for one on each node, write `mode: global`"},
    {"build.labels", "the image does not get them", "write LABEL in the Dockerfile"},
    {"build.tags", "the image is named by the cluster, and pushed to no registry", "leave the key out"},
    {"build.platforms", "it is built for the architecture of the node that builds", "choose that node by `build.node` in x-orca"},
    {"build.ssh", "steps of the build have no SSH agent", "pass a key as one of `build.secrets`"},
    {"build.additional_contexts", "the build does not get these files, and fails if it needs them", "choose a context that has them"},
    {"build.network", "steps of the build have a network of their own", "leave the key out"},
    {"build.no_cache", "unchanged steps are not run again", "change a build argument to run them"},
    {"build.pull", "base images are pulled only when the node lacks them", "name them by exact tags"},
    {"driver_opts", "the driver does not get these options", "leave the key out"},
};

static bool says_nothing(const struct tree_node *value) {
  return value->type == TREE_NULL || tree_is(value, "") || tree_is(value, "false") || (value->type != TREE_TEXT && !value->count);
}

static void note_key(const struct mapping *m, const char *path, const struct tree_node *value) {
  size_t len = strlen(path);
  for (size_t i = 0; i < sizeof consequences / sizeof *consequences; i++) {
    size_t n = strlen(consequences[i].key);
    if (len >= n && strcmp(path + len - n, consequences[i].key) == 0 && (len == n || path[len - n - 1] == '.')) {
      note_left_out(m, value, path, consequences[i].meaning, consequences[i].advice);
      return;
    }
  }
  note_left_out(m, value, path, "this key has no counterpart, so Docker's default applies", "leave it out");
}

static void walk(const struct mapping *m, const char *path, const struct tree_node *node) {
  tree_each(e, node) {
    bool is_setting = node->fixed_keys;
    if (is_setting && !e->taken && strncmp(e->key, "x-", 2) != 0 && !says_nothing(e->value))
      note_key(m, say(m, "%s%s", path, e->key), e->value);
    else if (e->value->count && (!is_setting || e->taken) && !m->im->tree.too_large)
      walk(m, is_setting ? say(m, "%s%s.", path, e->key) : path, e->value);
  }
}

/* Without a service: the volumes, networks, configs and secrets that services have used. */
void note_left_over(const struct mapping *m) {
  static const char *const sections[] = {"volumes", "networks", "configs", "secrets"};
  const struct tree_node *own = tree_get(m->im->root, "x-orca");
  if (m->service) {
    walk(m, "", m->service);
    return;
  }
  for (size_t i = 0; i < sizeof sections / sizeof *sections; i++)
    tree_each(e, tree_get(m->im->root, sections[i])) if (e->taken) walk(m, say(m, "%s.%s.", sections[i], e->key), e->value);
  if (tree_count(own))
    note_changed(m, own, "x-orca", "at the top of the file, it applies to no service", "write it in a service, or name it there by an alias");
}
