/* Kamal's deploy.yml: roles become services with the application's image, accessories services of their own. */
#include <string.h>

#include "common/yaml/yaml_read.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/engine_tree.h"
#include "orcactl/import/run_flags.h"

static const struct consequence consequences[] = {
    {"registry", "the image name is used as written, without registry credentials",
     "prefix the image with the registry's hostname, and run `orcactl registry login`"},
    {"builder", "the image is not built", "add [service.build], or build and push the image in CI"},
    {"hooks_path", "hooks do not run", "use [service.release] for migrations"},
    {"asset_path", "old and new instances do not share assets during a rollout", "set sticky = true in [service.proxy]"},
    {"error_pages_path", "the proxy serves its default error pages", "set error_pages in [service.proxy]"},
    {"boot readiness_delay deploy_timeout drain_timeout", "rollouts use orca's default batch size and timeouts", "configure [service.deploy]"},
    {"host hosts role roles tag tags", "orca chooses the node, and runs one instance", "set [service.placement] and `replicas`"},
    {"ssl ssl_redirect", "each public domain gets a certificate, and HTTP redirects to HTTPS", "set tls_cert, or redirect_https in [service.proxy]"},
    {"response_timeout buffering forward_headers path_prefix path_prefixes strip_path_prefix", "the proxy's default applies",
     "configure [service.proxy] or `routes`"},
    {"interval timeout", "the health check uses orca's default interval and timeout", "configure [service.readiness]"},
    {"health-cmd health-interval health-retries health-timeout health-start-period", "this health check does not run",
     "set `exec` in [service.readiness]"},
    {"network", "the service uses its project's network", "set `networks`"},
    {"gpus", "no GPU is assigned", "add [service.resources.gpu]"},
    {0}};

/* A text that stands for a secret, whose value the environment may have. */
static const struct tree_node *secret_node(struct importer *im, const struct tree_node *at, const char *name) {
  struct variable_use *use = tree_alloc(&im->tree, sizeof *use);
  struct tree_node *text = tree_new_text(&im->tree, at, "");
  *use = (struct variable_use){.name = secret_keep(im, "", name, compose_value(&im->compose, name)), .state = VARIABLE_SECRET};
  text->uses = use;
  return text;
}

/* env: {clear: {K: V}, secret: [K]}, or just {K: V}. */
static void add_env(struct importer *im, struct tree_node *service, const struct tree_node *env) {
  const struct tree_node *clear = tree_get(env, "clear"), *secret = tree_get(env, "secret"), *old = tree_get(service, "environment");
  struct tree_node *all = tree_new(&im->tree, TREE_MAP, service);
  tree_each(e, old) tree_set(&im->tree, all, e->key, e->value);
  if (!clear && !secret)
    clear = env;
  for (size_t i = 0; secret && secret->type == TREE_LIST && i < secret->count; i++) {
    const char *name = tree_text(secret->entries[i].value), *colon = name ? strchr(name, ':') : NULL; /* NAME:SECRET */
    if (!name)
      continue;
    tree_set(&im->tree, all, colon ? tree_copy(&im->tree, name, (size_t)(colon - name)) : name, secret_node(im, service, colon ? colon + 1 : name));
  }
  tree_each(e, clear) if (e->key && (clear != env || strcmp(e->key, "tags") != 0)) tree_set(&im->tree, all, e->key, e->value);
  tree_set(&im->tree, service, "environment", all);
}

static void copy_key(struct importer *im, struct tree_node *to, const char *key, const struct tree_node *from, const char *theirs) {
  tree_set(&im->tree, to, key, tree_get(from, theirs));
}

/* Which domains lead to a role: `proxy` of Kamal 2. */
static void add_proxy(const struct other_keys *of, struct tree_node *service, const struct tree_node *proxy) {
  struct importer *im = of->im;
  const struct tree_node *hosts = tree_get(proxy, "hosts");
  const char *host = tree_get_text(proxy, "host"), *port = tree_get_text(proxy, "app_port"),
             *path = tree_get_text(tree_get(proxy, "healthcheck"), "path");
  struct tree_node *labels = tree_new(&im->tree, TREE_MAP, service);
  const char *names = host ? host : "";
  for (size_t i = 0; hosts && hosts->type == TREE_LIST && i < hosts->count; i++)
    if (tree_text(hosts->entries[i].value))
      names = tree_printf(&im->tree, "%s %s", names, hosts->entries[i].value->text);
  tree_each(e, tree_get(service, "labels")) if (e->key) tree_set(&im->tree, labels, e->key, e->value);
  tree_set_text(&im->tree, labels, "caddy", names);
  tree_set_text(&im->tree, labels, "caddy.reverse_proxy", port ? port : "80");
  tree_set(&im->tree, service, "labels", labels);
  tree_set_text(&im->tree, service, "x-health", path ? path : "/up");
  note_other_keys(of, "proxy.", proxy,
                  tree_is_true(tree_get(proxy, "ssl")) ? "host hosts app_port healthcheck ssl" : "host hosts app_port healthcheck");
  note_other_keys(of, "proxy.healthcheck.", tree_get(proxy, "healthcheck"), "path");
}

static struct tree_node *role(struct importer *im, const struct tree_node *root, const char *name, const struct tree_node *server) {
  const struct other_keys of = {im, name, consequences};
  const char *primary = tree_get_text(root, "primary_role");
  struct tree_node *service = tree_new(&im->tree, TREE_MAP, server), *labels = tree_new(&im->tree, TREE_MAP, server);
  tree_each(e, tree_get(root, "labels")) if (e->key) tree_set(&im->tree, labels, e->key, e->value);
  tree_each(e, tree_get(server, "labels")) if (e->key) tree_set(&im->tree, labels, e->key, e->value);
  tree_set(&im->tree, service, "labels", labels->count ? labels : NULL);
  copy_key(im, service, "logging", tree_get(server, "logging") ? server : root, "logging");
  copy_key(im, service, "image", root, "image");
  copy_key(im, service, "volumes", root, "volumes");
  copy_key(im, service, "command", server, "cmd");
  if (tree_get(root, "env"))
    add_env(im, service, tree_get(root, "env"));
  if (tree_get(server, "env"))
    add_env(im, service, tree_get(server, "env"));
  const struct tree_node *proxy = tree_get(server, "proxy") ? tree_get(server, "proxy") : tree_get(root, "proxy");
  if ((strcmp(name, primary ? primary : "web") == 0 || tree_get(server, "proxy")) && proxy && proxy->type == TREE_MAP)
    add_proxy(&of, service, proxy);
  take_run_flags(&of, service, tree_get(server, "options"));
  note_other_keys(&of, "", server, "hosts cmd env proxy labels logging options");
  const struct tree_node *hosts = server->type == TREE_LIST ? server : tree_get(server, "hosts");
  if (hosts && hosts->type == TREE_LIST && hosts->count > 1)
    tree_set_text(&im->tree, service, "scale", tree_printf(&im->tree, "%zu", hosts->count));
  return service;
}

static struct tree_node *accessory(struct importer *im, const char *name, const struct tree_node *from) {
  const struct other_keys of = {im, name, consequences};
  static const char *const same[][2] = {{"image", "image"}, {"command", "cmd"}, {"volumes", "volumes"}, {"labels", "labels"}};
  struct tree_node *service = tree_new(&im->tree, TREE_MAP, from), *ports = tree_new(&im->tree, TREE_LIST, from);
  const struct tree_node *files = tree_get(from, "files"), *folders = tree_get(from, "directories"), *volumes = tree_get(from, "volumes");
  struct tree_node *mounts = tree_new(&im->tree, TREE_LIST, from);
  for (size_t i = 0; i < sizeof same / sizeof *same; i++)
    copy_key(im, service, same[i][0], from, same[i][1]);
  if (tree_get(from, "env"))
    add_env(im, service, tree_get(from, "env"));
  if (tree_get_text(from, "port"))
    tree_add(&im->tree, ports, tree_get(from, "port"));
  tree_set(&im->tree, service, "ports", ports);
  const struct tree_node *const lists[] = {volumes, files, folders};
  for (size_t k = 0; k < 3; k++)
    for (size_t i = 0; lists[k] && lists[k]->type == TREE_LIST && i < lists[k]->count; i++) {
      const struct tree_node *item = lists[k]->entries[i].value;
      if (tree_get_text(item, "local") && tree_get_text(item, "remote")) {
        note_other_keys(&of, k == 1 ? "files." : "directories.", item, "local remote");
        item = tree_new_text(&im->tree, item, tree_printf(&im->tree, "%s:%s", tree_get_text(item, "local"), tree_get_text(item, "remote")));
      }
      bool relative = k == 1 && tree_text(item) && !strchr("/.~", *item->text);
      tree_add(&im->tree, mounts, relative ? tree_new_text(&im->tree, item, tree_printf(&im->tree, "./%s", item->text)) : item);
    }
  tree_set(&im->tree, service, "volumes", mounts);
  if (tree_count(tree_get(from, "proxy")))
    add_proxy(&of, service, tree_get(from, "proxy"));
  take_run_flags(&of, service, tree_get(from, "options"));
  note_other_keys(&of, "", from, "service image cmd volumes files directories labels env port proxy options");
  return service;
}

static const struct tree_node *kamal_tree(struct importer *im, const struct tree_node *from) {
  const struct tree_node *servers = tree_get(from, "servers"), *accessories = tree_get(from, "accessories");
  struct tree_node *root = tree_new(&im->tree, TREE_MAP, from), *services = tree_new(&im->tree, TREE_MAP, from);
  if (!tree_get_text(from, "service") || !tree_get_text(from, "image") || !servers) {
    err_set(im->compose.err, ERR_INVALID, "%s:%u: expected `service`, `image` and `servers`: is this Kamal's deploy.yml?", from->file->name,
            from->line);
    return NULL;
  }
  importer_name(im, tree_get_text(from, "service"));
  if (servers->type == TREE_LIST)
    tree_set(&im->tree, services, "web", role(im, from, "web", servers));
  for (size_t i = 0; servers->type == TREE_MAP && i < servers->count; i++)
    tree_set(&im->tree, services, servers->entries[i].key, role(im, from, servers->entries[i].key, servers->entries[i].value));
  for (size_t i = 0; accessories && accessories->type == TREE_MAP && i < accessories->count; i++) {
    const char *name = accessories->entries[i].key;
    struct tree_node *service = accessory(im, name, accessories->entries[i].value);
    const char *known_as = tree_get_text(accessories->entries[i].value, "service"); /* to the application */
    tree_set_text(&im->tree, service, "container_name", known_as ? known_as : tree_printf(&im->tree, "%s-%s", im->there, name));
    tree_set(&im->tree, services, name, service);
  }
  tree_set(&im->tree, root, "services", services);
  /* The second line is about Kamal's own commands. */
  note_other_keys(&(struct other_keys){im, "", consequences}, "", from,
                  "service image servers accessories env volumes labels logging proxy primary_role "
                  "ssh sshkit aliases secrets_path hooks_output output run_directory minimum_version require_destination allow_empty_roles");
  if (tree_get(tree_get(from, "env"), "tags"))
    compose_note(&im->compose, tree_get(tree_get(from, "env"), "tags"), "", "env.tags", true, "all instances of a service have the same variables",
                 "define a service for each tag");
  return root;
}

int import_kamal(const struct compose_input *input, const char *file, struct import_project *ret, struct err *err) {
  struct importer im;
  importer_start(&im, input, ret, err);
  const struct tree_node *root = yaml_read_file(&im.tree, input->source, file, err); /* its paths begin where Kamal runs */
  if (root)
    root = kamal_tree(&im, root);
  return importer_end(&im, map_foreign_services(&im, root));
}
