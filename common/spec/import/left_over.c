/* Names each key that the mapping has not taken, with what follows from that. */
#include <string.h>

#include "common/spec/import/importer.h"

static const struct {
  const char *key; /* the end of its path */
  const char *meaning, *advice;
} consequences[] = {
    {"external_links", "names of containers outside the project do not resolve",
     "share a network with their project using [[network]] in cluster.toml"},
    {"post_start", "these commands do not run", "add them to the image's entrypoint script"},
    {"pre_start", "these commands do not run", "use `release` in x-orca, or depend on another service with service_completed_successfully"},
    {"pre_stop", "these commands do not run", "handle the stop signal in the application"},
    {"ipv4_address", "the container gets a different IP address", "connect to the service by name"},
    {"ipv6_address", "the container gets a different IP address", "connect to the service by name"},
    {"cgroup_parent", "the container runs in Docker's default cgroup", "set resource limits on the service"},
    {"blkio_config", "disk I/O is not limited", "remove the key"},
    {"storage_opt", "the size of the container's writable layer is not limited", "keep data in a volume, which can have a `size`"},
    {"annotations", "they are not applied to the container", "use `labels`"},
    {"use_api_socket", "the Docker socket is not mounted", "mount /var/run/docker.sock"},
    {"models", "no model is started, and its variables are missing", "run the model server as a service"},
    {"propagation", "new mounts under this path are not propagated", "mount the nested path directly"},
    {"endpoint_mode", "the service name resolves to a virtual IP", "use `tasks.NAME` to resolve the instances' IP addresses"},
    {"rollback_config", "rollbacks use the same settings as rollouts", "remove the key"},
    {"max_replicas_per_node", "instances are spread over nodes, without this limit", "use `mode: global` to run one instance per node"},
    {"build.labels", "they are not applied to the image", "use LABEL in the Dockerfile"},
    {"build.tags", "the cluster names the image and does not push it to a registry", "remove the key"},
    {"build.platforms", "the image is built for the build node's architecture", "select the node with `build.node` in x-orca"},
    {"build.ssh", "build steps have no SSH agent", "pass a key in `build.secrets`"},
    {"build.additional_contexts", "these files are unavailable to the build, which fails if it needs them", "use a context that contains them"},
    {"build.network", "build steps use a separate network", "remove the key"},
    {"build.no_cache", "the build cache is used for unchanged steps", "change a build argument to invalidate the cache"},
    {"build.pull", "base images are pulled only when the node lacks them", "pin them to exact tags"},
    {"driver_opts", "these options are not passed to the driver", "remove the key"},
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
  note_left_out(m, value, path, "this key is not supported, so Docker's default applies", "remove the key");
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
    note_changed(m, own, "x-orca", "has no effect at the top level", "move it into a service, or reference it there with a YAML alias");
}
