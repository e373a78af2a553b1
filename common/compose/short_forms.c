/* The short forms of ports, volumes, devices and the like, and when two items of a list are about the same thing. */
#include <arpa/inet.h>
#include <string.h>

#include "common/compose/shape.h"
#include "common/compose/values.h"
#include "common/json.h"

static const char *text_or(const struct tree_node *map, const char *key, const char *otherwise) {
  const char *text = tree_get_text(map, key);
  return text && *text ? text : otherwise;
}

/* A text stands for one key of a map. */
static const struct tree_node *as_key(struct compose *c, const struct tree_node *node, const char *key) {
  if (node->type != TREE_TEXT)
    return node;
  struct tree_node *value = tree_new_like(c->tree, node);
  value->tag = TREE_UNTAGGED;
  return tree_with(c->tree, NULL, key, value);
}

const struct tree_node *short_source(struct compose *c, const struct tree_node *node) {
  return as_key(c, node, "source");
}

const struct tree_node *short_path(struct compose *c, const struct tree_node *node) {
  return as_key(c, node, "path");
}

const struct tree_node *short_extends(struct compose *c, const struct tree_node *node) {
  return as_key(c, node, "service");
}

const struct tree_node *short_build(struct compose *c, const struct tree_node *node) {
  return as_key(c, node, "context");
}

const struct tree_node *short_ulimit(struct compose *c, const struct tree_node *node) {
  return node->type == TREE_TEXT ? tree_with(c->tree, as_key(c, node, "soft"), "hard", node) : node;
}

/* $PWD is the project's folder for most who write it. The same path on the nodes would be another folder. */
const char *compose_mount_path(struct compose *c, const struct tree_node *text) {
  const struct file_source *source = c->input->source;
  if (!text->uses || text->uses->start || strcmp(text->uses->name, "PWD") != 0)
    return compose_path(c, text, text->text);
  char *folder = *text->text == '/' && source->locate ? source->locate(source, ".") : NULL;
  const char *path = compose_path(c, text, text->uses->len ? text->text : tree_printf(c->tree, ".%s", text->text));
  const char *below = folder ? path_below(tree_take(c->tree, folder), path) : NULL;
  return !below ? path : *below ? below : ".";
}

const struct tree_node *complete_build(struct compose *c, const struct tree_node *node) {
  const struct tree_node *context = tree_get(node, "context");
  if (!tree_text(context) || context->tag == TREE_RESET || strstr(context->text, "://") || strncmp(context->text, "git@", 4) == 0 ||
      strncmp(context->text, "github.com/", 11) == 0)
    return node;
  return tree_with(c->tree, node, "context", tree_new_text(c->tree, context, compose_mount_path(c, context)));
}

/* `external: {name: X}` of earlier versions. */
const struct tree_node *short_external(struct compose *c, const struct tree_node *node) {
  const struct tree_node *external = tree_get(node, "external");
  if (!external || external->type != TREE_MAP)
    return node;
  struct tree_node *map = tree_with(c->tree, node, "external", tree_new_text(c->tree, external, "true"));
  tree_set(c->tree, map, "name", tree_get(external, "name"));
  return map;
}

const struct tree_node *short_test(struct compose *c, const struct tree_node *node) {
  if (node->type != TREE_TEXT)
    return node;
  struct tree_node *list = tree_new(c->tree, TREE_LIST, node);
  tree_add(c->tree, list, tree_new_text(c->tree, node, "CMD-SHELL"));
  tree_add(c->tree, list, node);
  return list;
}

/* A name in a list also replaces the condition of an earlier file. */
const struct tree_node *short_dependencies(struct compose *c, const struct tree_node *node) {
  struct tree_node *map = tree_new(c->tree, TREE_MAP, node);
  tree_each(e, node) {
    if (e->key || !tree_text(e->value))
      return node;
    struct tree_node *rules = tree_new(c->tree, TREE_MAP, e->value);
    tree_set_text(c->tree, rules, "condition", "service_started");
    tree_set_text(c->tree, rules, "required", "true");
    tree_set(c->tree, map, e->value->text, rules);
  }
  return node->type == TREE_LIST ? map : node;
}

static const char *without_brackets(struct compose *c, const char *text, size_t len) {
  bool has = len > 2 && *text == '[' && text[len - 1] == ']';
  return tree_copy(c->tree, text + has, has ? len - 2 : len);
}

static void add_hosts(struct compose *c, struct tree_node *list, const struct tree_node *at, const char *name, const char *addresses) {
  for (size_t len; *addresses && !c->tree->too_large; addresses += len + (addresses[len] == ',')) {
    len = strcspn(addresses, ",");
    tree_add(c->tree, list, tree_new_text(c->tree, at, tree_printf(c->tree, "%s=%s", name, without_brackets(c, addresses, len))));
  }
}

const struct tree_node *short_hosts(struct compose *c, const struct tree_node *node) {
  struct tree_node *list = tree_new(c->tree, TREE_LIST, node);
  tree_each(e, node) {
    const char *text = tree_text(e->value), *end = !text || e->key ? NULL : strchr(text, '=') ? strchr(text, '=') : strchr(text, ':');
    if (e->key && text)
      add_hosts(c, list, e->value, e->key, text);
    else if (end)
      add_hosts(c, list, e->value, tree_copy(c->tree, text, (size_t)(end - text)), end + 1);
    else if (!e->key)
      return compose_refuse(c, e->value, "expected NAME=ADDRESS or NAME:ADDRESS");
    tree_each(address, e->value) if (tree_text(address->value)) add_hosts(c, list, address->value, e->key, address->value->text);
  }
  return node->type == TREE_TEXT ? compose_refuse(c, node, "expected a list of NAME=ADDRESS") : list;
}

/* ---- ports: [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL] ---- */

const struct tree_node *short_port(struct compose *c, const struct tree_node *node) {
  if (node->type != TREE_TEXT)
    return node;
  struct tree_node *port = tree_new(c->tree, TREE_MAP, node);
  const char *text = compose_scalar(c->tree, node, NULL), *slash = strchr(text, '/');
  size_t len = slash ? (size_t)(slash - text) : strlen(text);
  if (slash)
    tree_set_text(c->tree, port, "protocol", slash + 1);
  static const char *const keys[] = {"target", "published"};
  for (size_t i = 0; i < 2; i++) {
    const char *colon = memrchr(text, ':', len), *part = colon ? colon + 1 : text;
    tree_set_text(c->tree, port, keys[i], tree_copy(c->tree, part, len - (size_t)(part - text)));
    if (!colon)
      return port;
    len = (size_t)(colon - text);
  }
  tree_set_text(c->tree, port, "host_ip", tree_copy(c->tree, text, len));
  return port;
}

const struct tree_node *complete_port(struct compose *c, const struct tree_node *node) {
  const char *published = text_or(node, "published", NULL), *protocol = text_or(node, "protocol", "tcp"), *address = text_or(node, "host_ip", "");
  long first, last, first_published = 0, last_published = 0;
  uint8_t bytes[16];
  if (!compose_port_range(tree_get_text(node, "target"), &first, &last) || !first ||
      (published && !compose_port_range(published, &first_published, &last_published)))
    return compose_refuse(c, node, "expected a port like \"8080:80\", \"127.0.0.1:53:53/udp\" or \"5000-5010:5000-5010\", from 1 to 65535%s",
                          text_or(node, "target", NULL) ? "" : "; check for an empty variable");
  if (published && last > first && last - first != last_published - first_published)
    return compose_refuse(c, node, "host and container port ranges must have the same length");
  address = without_brackets(c, address, strlen(address));
  if (*address && inet_pton(AF_INET, address, bytes) != 1 && inet_pton(AF_INET6, address, bytes) != 1)
    return compose_refuse(c, node, "%.100s is not an IP address: expected a port mapping like \"127.0.0.1:8080:80\"", address);
  protocol = strcasecmp(protocol, "tcp") == 0 ? "tcp" : strcasecmp(protocol, "udp") == 0 ? "udp" : strcasecmp(protocol, "sctp") == 0 ? "sctp" : NULL;
  if (!protocol)
    return compose_refuse(c, node, "the port protocol must be tcp or udp");
  struct tree_node *port = tree_with(c->tree, node, "protocol", tree_new_text(c->tree, node, protocol));
  tree_set_text(c->tree, port, "host_ip", address);
  return port;
}

/* ---- volumes: [SOURCE:]TARGET[:OPTIONS]; devices: SOURCE[:TARGET[:PERMISSIONS]] ---- */

/* Returns how many parts the text has; 0: more than three, or an empty one. */
static size_t split_at_colons(struct compose *c, const struct tree_node *node, const struct tree_node *parts[3]) {
  size_t count = 0;
  for (size_t at = 0, len;; at += len + 1) {
    len = strcspn(node->text + at, ":");
    if (!len || count == 3)
      return 0;
    parts[count++] = text_part(c, node, at, len);
    if (!node->text[at + len])
      return count;
  }
}

const struct tree_node *short_device(struct compose *c, const struct tree_node *node) {
  const struct tree_node *parts[3] = {0};
  if (node->type != TREE_TEXT)
    return node;
  if (!split_at_colons(c, node, parts))
    return compose_refuse(c, node, "expected a device like /dev/ttyUSB0 or /dev/sda:/dev/xvda:rwm");
  struct tree_node *device = tree_with(c->tree, NULL, "source", parts[0]);
  tree_set(c->tree, device, "target", parts[1] ? parts[1] : parts[0]);
  tree_set(c->tree, device, "permissions", parts[2]);
  return device;
}

static void add_mount_option(struct compose *c, struct tree_node *mount, const char *option) {
  const struct tree_node *text = tree_new_text(c->tree, mount, option);
  const char *kind = option + (*option == 'r');
  if (strcmp(option, "ro") == 0 || strcmp(option, "rw") == 0)
    tree_set_text(c->tree, mount, "read_only", option[1] == 'o' ? "true" : "false");
  else if (strcmp(option, "nocopy") == 0)
    tree_set(c->tree, mount, "volume", tree_with(c->tree, NULL, "nocopy", tree_new_text(c->tree, mount, "true")));
  else if (strcasecmp(option, "z") == 0)
    tree_set(c->tree, mount, "bind", tree_with(c->tree, tree_get(mount, "bind"), "selinux", text));
  else if (strcmp(kind, "private") == 0 || strcmp(kind, "shared") == 0 || strcmp(kind, "slave") == 0)
    tree_set(c->tree, mount, "bind", tree_with(c->tree, tree_get(mount, "bind"), "propagation", text));
}

const struct tree_node *short_volume(struct compose *c, const struct tree_node *node) {
  const struct tree_node *parts[3] = {0};
  if (node->type != TREE_TEXT)
    return node;
  size_t count = split_at_colons(c, node, parts);
  if (!count)
    return compose_refuse(c, node, "expected a volume like data:/data or ./dir:/data:ro%s", node->uses ? "; check for an empty variable" : "");
  struct tree_node *mount = tree_with(c->tree, NULL, "target", parts[count > 1]);
  tree_set(c->tree, mount, "source", count > 1 ? parts[0] : NULL);
  tree_set_text(c->tree, mount, "type", count > 1 && strchr("./~", *parts[0]->text) ? "bind" : "volume");
  for (const char *p = count == 3 ? parts[2]->text : ""; *p && !c->tree->too_large; p += strspn(p, ",")) {
    add_mount_option(c, mount, tree_copy(c->tree, p, strcspn(p, ",")));
    p += strcspn(p, ",");
  }
  return mount;
}

const struct tree_node *complete_volume(struct compose *c, const struct tree_node *node) {
  const struct tree_node *source = tree_get(node, "source");
  const char *target = text_or(node, "target", NULL);
  if (!target || !tree_get_text(node, "type"))
    return compose_refuse(c, node, "a volume requires `type` and `target`");
  if (tree_get(node, "content")) /* Coolify takes a :ro here */
    target = tree_copy(c->tree, target, strcspn(target, ":"));
  struct tree_node *mount = tree_with(c->tree, node, "target", tree_new_text(c->tree, node, tree_take(c->tree, path_join("/", target))));
  if (!tree_is(tree_get(node, "type"), "bind"))
    return mount;
  if (!text_or(node, "source", NULL))
    return compose_refuse(c, node, "a bind mount requires a `source`");
  if (*source->text == '~' && !json_text_or_null(c->input->environment, "HOME"))
    return compose_refuse(c, node, "cannot expand ~ because HOME is not set: use an absolute path");
  const char *path = compose_mount_path(c, source);
  tree_set_text(c->tree, mount, "source", path);
  tree_set_text(c->tree, mount, "type", *path == '/' ? "bind" : "folder");
  return mount;
}

/* ---- identities ---- */

const char *same_text(struct tree *tree, const struct tree_node *item) {
  (void)tree;
  return item->text;
}

const char *same_port(struct tree *tree, const struct tree_node *item) {
  return tree_printf(tree, "%s %s %s %s", text_or(item, "host_ip", "0.0.0.0"), text_or(item, "published", ""), text_or(item, "target", ""),
                     text_or(item, "protocol", ""));
}

const char *same_target(struct tree *tree, const struct tree_node *item) {
  (void)tree;
  return text_or(item, "target", text_or(item, "source", ""));
}

const char *same_path(struct tree *tree, const struct tree_node *item) {
  (void)tree;
  return text_or(item, "path", "");
}

const char *same_config(struct tree *tree, const struct tree_node *item) {
  return tree_take(tree, path_join("/", same_target(tree, item)));
}

const char *same_secret(struct tree *tree, const struct tree_node *item) {
  return tree_take(tree, path_join("/run/secrets", same_target(tree, item)));
}
