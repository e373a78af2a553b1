/* Which services are on, and whether what they name exists. */
#include <ctype.h>
#include <string.h>

#include "common/compose/reader.h"

/* orca writes the service My_Tool as my-tool. */
static bool is_named(const struct compose *c, const char *service) {
  for (const char *const *name = c->input->services; name && *name; name++) {
    size_t i = 0;
    while (service[i] && (*name)[i] == (service[i] == '_' ? '-' : tolower((unsigned char)service[i])))
      i++;
    if (!service[i] && !(*name)[i])
      return true;
  }
  return false;
}

static const struct tree_node *active_profiles(struct compose *c, const struct tree_node *services) {
  struct tree_node *on = tree_new(c->tree, TREE_MAP, NULL);
  for (const char *const *profile = c->input->profiles; profile && *profile; profile++)
    tree_set_text(c->tree, on, *profile, "");
  const char *list = on->count ? NULL : tree_text(compose_variable(c, NULL, "COMPOSE_PROFILES"));
  for (size_t len; list && *(list += strspn(list, ", ")); list += len)
    tree_set_text(c->tree, on, tree_copy(c->tree, list, len = strcspn(list, ", ")), "");
  if (!on->count) /* the profile "" is on while no other is */
    tree_set_text(c->tree, on, "", "");

  tree_each(service, services) {
    const struct tree_node *profiles = is_named(c, service->key) ? tree_get(service->value, "profiles") : NULL;
    tree_each(e, profiles) tree_set_text(c->tree, on, e->value->text, "");
  }
  return on;
}

static bool is_on(const struct tree_node *service, const struct tree_node *active) {
  const struct tree_node *profiles = tree_get(service, "profiles");
  tree_each(e, profiles) if (tree_get(active, e->value->text)) return true;
  return !tree_count(profiles) || tree_get(active, "*");
}

/* Adds the service that `text` names, up to a colon, as one to wait for. */
static void add_dependency(struct compose *c, struct tree_node *all, const struct tree_node *at, const char *text) {
  const char *name = tree_copy(c->tree, text, strcspn(text, ":"));
  if (!tree_get(all, name) && strncmp(text, "container:", 10) != 0)
    tree_set(c->tree, all, name, tree_new(c->tree, TREE_MAP, at));
}

static const struct tree_node *all_dependencies(struct compose *c, const struct tree_node *service) {
  static const char *const namespaces[] = {"network_mode", "ipc", "pid", "uts"};
  const struct tree_node *written = tree_get(service, "depends_on");
  struct tree_node *all = tree_new(c->tree, TREE_MAP, written ? written : service);
  tree_each(e, written) tree_set(c->tree, all, e->key, e->value);
  tree_each(e, tree_get(service, "links")) add_dependency(c, all, e->value, e->value->text);
  tree_each(e, tree_get(service, "volumes_from")) add_dependency(c, all, e->value, e->value->text);
  for (size_t i = 0; i < sizeof namespaces / sizeof *namespaces; i++) {
    const struct tree_node *shared = tree_get(service, namespaces[i]);
    if (tree_text(shared) && strncmp(shared->text, "service:", 8) == 0)
      add_dependency(c, all, shared, shared->text + 8);
  }
  return all;
}

/* -1, unless the input is lenient. */
static int refuse(struct compose *c, const struct tree_node *at, const char *service, const char *key, const char *why, const char *advice) {
  if (c->input->lenient) {
    compose_note(c, at, service, key, true, why, advice);
    return 0;
  }
  compose_refuse(c, at, "%.100s.%s: %.200s: %s", service, key, why, advice);
  return -1;
}

static const struct tree_node *with_dependencies(struct compose *c, const struct tree_entry *service, const struct tree_node *services,
                                                 const struct tree_node *active) {
  const struct tree_node *all = all_dependencies(c, service->value);
  struct tree_node *kept = tree_new_like(c->tree, all);
  tree_each(e, all) {
    const struct tree_node *other = tree_get(services, e->key);
    bool needed = is_on(service->value, active) && !(other && tree_is(tree_get(e->value, "required"), "false"));
    if (other && is_on(other, active))
      tree_set(c->tree, kept, e->key, e->value);
    else if (needed && refuse(c, e->value, service->key, "depends_on",
                              tree_printf(c->tree, other ? "the profile for %s is not enabled" : "service %s does not exist", e->key),
                              other ? "enable it with --profile or COMPOSE_PROFILES, or set `required: false`" : "correct the name") < 0)
      return NULL;
  }
  return tree_with(c->tree, service->value, "depends_on", kept->count ? kept : NULL);
}

/* A volume that is not declared is taken as it is meant, since Coolify's files declare none. */
static int check_declared(struct compose *c, const struct tree_node *project, const struct tree_entry *service) {
  static const char *const sections[] = {"networks", "configs", "secrets"};
  for (size_t i = 0; i < sizeof sections / sizeof *sections; i++)
    tree_each(e, tree_get(service->value, sections[i])) {
      const char *name = e->key ? e->key : tree_get_text(e->value, "source");
      if (name && (tree_get(tree_get(project, sections[i]), name) || (e->key && strcmp(name, "default") == 0)))
        continue;
      if (refuse(c, e->value, service->key, sections[i], tree_printf(c->tree, "%s is not declared", name ? name : "`source`"),
                 tree_printf(c->tree, "add it to the top-level `%s` section", sections[i])) < 0)
        return -1;
    }
  return 0;
}

const struct tree_node *references_check(struct compose *c, const struct tree_node *project) {
  const struct tree_node *services = tree_get(project, "services"), *active = active_profiles(c, services);
  struct tree_node *kept = tree_new(c->tree, TREE_MAP, services);
  c->inactive = tree_new(c->tree, TREE_MAP, services);
  tree_each(e, services) {
    bool on = is_on(e->value, active);
    if (!on && !c->input->lenient) {
      tree_set(c->tree, c->inactive, e->key, e->value);
      continue;
    }
    const struct tree_node *service = check_declared(c, project, e) < 0 ? NULL : with_dependencies(c, e, services, active);
    if (!service || !(service = environment_read_files(c, e->key, service)))
      return NULL;
    tree_set(c->tree, kept, e->key, on ? service : tree_with(c->tree, service, "off", tree_get(service, "profiles")));
    if (c->tree->too_large || kept->weight > TREE_WEIGHT_MAX)
      return compose_refuse(c, e->value, COMPOSE_TOO_LARGE);
  }
  return tree_with(c->tree, project, "services", kept);
}
