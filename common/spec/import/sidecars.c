/* `network_mode: service:NAME`: containers that share a network are one service with sidecars. */
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"
#include "common/spec/keys/spec_keys.h"

#define CHAIN_MAX 8

/* Returns the service whose network a `network_mode` refers to, or NULL. */
static const char *network_owner(const struct tree_node *services, const char *mode) {
  if (strncmp(mode, "service:", strlen("service:")) == 0)
    return mode + strlen("service:");
  if (strncmp(mode, "container:", strlen("container:")) != 0)
    return NULL;

  tree_each(service, services) {
    if (tree_is(tree_get(service->value, "container_name"), mode + strlen("container:")))
      return service->key;
  }
  return NULL;
}

const char *sidecar_host(const struct importer *im, const char *service) {
  const struct tree_node *services = tree_get(im->root, "services");
  const char *host = service;
  for (unsigned n = 0; n < CHAIN_MAX; n++) {
    const char *mode = tree_get_text(tree_get(services, host), "network_mode");
    if (tree_get(im->jobs, host) || !tree_get(services, host))
      return NULL;

    const char *owner = mode ? network_owner(services, mode) : NULL;
    if (!owner)
      return n ? host : NULL;
    host = owner;
  }
  return NULL;
}

static const char *volume_name(const struct mapping *m, const json_t *volume) {
  const char *text = json_string_value(volume);
  return text ? tree_copy(&m->im->tree, text, strcspn(text, ":")) : json_text(volume, "source");
}

/* A sidecar has only volumes of its service, which alone says what they are. */
static void share_volumes(struct mapping *m, struct mapping *host) {
  const struct spec_table *own = spec_find_key(&spec_containers_table, "volumes")->table;
  struct tree_node *known = tree_new(&m->im->tree, TREE_MAP, NULL);
  json_each(volume, json_object_get(host->out, "volumes")) tree_set_text(&m->im->tree, known, volume_name(m, volume), "");
  json_each(volume, json_object_get(m->out, "volumes")) {
    const char *name = volume_name(m, volume), *key;
    json_t *value;
    void *next;
    if (!tree_get(known, name)) {
      json_t *table = json_is_object(volume) ? json_copy(volume) : json_pack("{s:s}", "source", name);
      json_object_set_new(table, "target", json_sprintf("/volumes/%s", name));
      json_object_del(table, "subpath");
      json_object_del(table, "read_only");
      put_item(host, "volumes", table);
      tree_set_text(&m->im->tree, known, name, "");
      note_changed(m, tree_get(m->service, "volumes"), "volumes", say(m, "%s also mounts volume %s, at /volumes/%s", host->there, name, name),
                   "a sidecar can mount only its service's volumes");
    }
    json_object_foreach_safe(volume, next, key, value) if (!spec_find_key(own, key)) json_object_del(volume, key);
  }
}

static void drop_others(struct mapping *m, json_t *keys, const struct spec_table *table) {
  static const char harmless[] = " restart wait_for_ports image_healthcheck secret_files_mode ";
  const char *key;
  json_t *value;
  void *next;
  json_object_foreach_safe(keys, next, key, value) {
    const struct spec_key *known = spec_find_key(table, key);
    if (known && known->kind == SPEC_TABLE && known->table)
      drop_others(m, value, known->table);
    if (known)
      continue;
    if (strcmp(key, "readiness") == 0)
      note_left_out(m, tree_get(m->service, "healthcheck"), "healthcheck", "sidecars have no health checks, and are considered healthy while running",
                    "check it from the service whose network it shares");
    else if (!strstr(harmless, say(m, " %s ", key)))
      note_left_out(m, m->service, key,
                    "this service runs as a sidecar because it shares another service's network, and sidecars do not support this key",
                    "set it on the main service");
    json_object_del(keys, key);
  }
}

void make_sidecar(struct mapping *m, struct mapping *host) {
  static const char *const of_instance[] = {"depends_on", "starts_after"};
  host->at = m->service;
  if (tree_get(m->service, "off"))
    return;
  for (size_t i = 0; i < sizeof of_instance / sizeof *of_instance; i++) {
    json_each(other, json_object_get(m->out, of_instance[i])) put_item_once(host, of_instance[i], json_incref(other));
    json_object_del(m->out, of_instance[i]);
  }
  share_volumes(m, host);
  drop_others(m, m->out, &spec_containers_table);
  json_object_del(m->out, "port");
  put_item(host, "containers", json_incref(m->out));
}
