/* Which networks a service is on, and by which names others reach it. */
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"

static void add_alias(const struct mapping *m, const char *name) {
  if (name && *name && strcasecmp(name, m->name) != 0)
    put_item_once(m, "aliases", json_string(name));
}

static void share_network(const struct mapping *m, const char *name) {
  json_t *cluster = m->im->out->cluster;
  if (!json_object_get(cluster, "network"))
    json_object_set_new(cluster, "network", json_array());
  json_array_append_new(json_object_get(cluster, "network"), json_pack("{s:s, s:[s]}", "name", name, "projects", m->im->out->name));
}

/* Its name in orca. Notes what differs, once. */
static const char *map_network(struct mapping *m, const char *key, bool *ret_internal) {
  const struct tree_node *network = take(m, tree_get(m->im->root, "networks"), key);
  const char *written = take_text(m, network, "name"), *driver = take_text(m, network, "driver");
  const char *name = import_name(&m->im->tree, written ? written : key);
  bool external = take_flag(m, network, "external");
  *ret_internal = take_flag(m, network, "internal");
  take_all(m, network, "attachable enable_ipv4");
  if (strcmp(name, "host") == 0 && !external)
    name = "host-network";

  const char *unnamed = external ? key : say(m, "%s_%s", m->im->there, key);
  tree_set_text(&m->im->tree, m->networks, name, written ? written : unnamed);

  if (!is_first_time(m->im, say(m, "network %s", name)) || strcmp(name, "host") == 0)
    return name;
  if (external && strcmp(name, "default") != 0) {
    share_network(m, name);
    note_changed(m, network, "networks", say(m, "network %s is shared only with the projects listed in cluster.toml", name),
                 say(m, "list them there: [[network]] name = \"%s\", projects = [\"%s\", …]", name, m->im->out->name));
  }
  if (driver && strcmp(driver, "bridge") != 0 && strcmp(driver, "overlay") != 0)
    note_left_out(m, network, "networks", say(m, "%s is a private cluster network and does not use the %s driver", key, driver),
                  "publish ports, or use `network_mode: host`");
  if (tree_count(take(m, network, "ipam")) || take_flag(m, network, "enable_ipv6"))
    note_changed(m, m->at, "networks", say(m, "network %s uses the cluster's address range", key),
                 "configure the range under [overlay] in cluster.toml");
  take(m, network, "enable_ipv6");
  return name;
}

static void put_without_way_out(const struct mapping *m) {
  put_in(m, "egress", "allow", json_array());
}

static void join_networks(struct mapping *m, const struct tree_node *networks) {
  bool internal, all_internal = true;
  if (!tree_count(networks)) {
    const char *name = map_network(m, "default", &all_internal);
    put_item_once(m, "networks", json_string(name));
  }
  tree_each(e, networks) {
    const char *name = map_network(m, e->key, &internal), *address = take_text(m, e->value, "mac_address");
    put(m, "mac_address", address ? json_string(address) : NULL);
    m->at = e->value;
    put_item_once(m, "networks", json_string(name));
    all_internal &= internal;
    tree_each(alias, take(m, e->value, "aliases")) add_alias(m, alias->value->text);
    take_all(m, e->value, "priority gw_priority"); /* a container has one address, however many networks it is on */
  }
  json_t *names = json_object_get(m->out, "networks");
  if (json_array_size(names) == 1) {
    put(m, "network", strcmp(json_as_text(json_array_get(names, 0)), "default") == 0 ? NULL : json_incref(json_array_get(names, 0)));
    json_object_del(m->out, "networks");
  }
  if (all_internal)
    put_without_way_out(m);
}

void map_networks(struct mapping *m) {
  const char *mode = take_text(m, m->service, "network_mode"), *container = take_text(m, m->service, "container_name");
  m->at = tree_get(m->service, "network_mode");
  if (sidecar_host(m->im, m->there))
    return;
  if (mode && strcmp(mode, "host") == 0) {
    put(m, "network", json_string("host"));
  } else if (mode && strcmp(mode, "none") == 0) {
    put(m, "network", json_sprintf("%.57s-alone", m->name));
    put_without_way_out(m);
  } else {
    if (mode && strchr(mode, ':'))
      note_refused(m, m->at, "network_mode", "only long-running services in the same project can share a network namespace",
                   "connect to the other service by name");
    else if (mode && strcmp(mode, "bridge") != 0 && strcmp(mode, "default") != 0)
      note_changed(m, m->at, "network_mode", "the service joins the project network",
                   say(m, "declare %s as an external network in `networks`", mode));
    join_networks(m, take(m, m->service, "networks"));
  }
  if (strcmp(json_text(m->out, "network"), "host") == 0)
    return;
  m->at = m->service;
  add_alias(m, m->there);
  add_alias(m, container);
  add_alias(m, tree_get_text(m->service, "hostname"));
  if (m->im->of_compose)
    put(m, "names_before_ready", json_true());
}

/* `links: [db:database]` gives db a further name. */
void map_links(struct mapping *all, size_t count) {
  const struct tree_node *services = count ? tree_get(all->im->root, "services") : NULL;
  for (struct mapping *m = all; m < all + count; m++)
    tree_each(e, take(m, m->service, "links")) {
      const char *text = e->value->text, *colon = strchr(text, ':');
      const struct tree_entry *other = colon ? tree_find(services, tree_copy(&m->im->tree, text, (size_t)(colon - text))) : NULL;
      if (other)
        add_alias(&all[other - services->entries], colon + 1);
    }
}
