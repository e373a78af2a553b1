/* Labels: those of Traefik and caddy-docker-proxy say which domains lead to a service, as does VIRTUAL_HOST of nginx-proxy; others are kept. */
#include <string.h>

#include "common/json.h"
#include "orcactl/import/importer.h"
#include "orcactl/import/merge.h"

struct labels {
  const struct mapping *m;
  const struct tree_node *at;
  long *ret_port;
  bool rules; /* of a proxy, which have no counterpart here */
};

static void add_once(json_t *to, const char *text, size_t len) {
  json_each(one, to) if (json_string_length(one) == len && strncmp(json_string_value(one), text, len) == 0) return;
  json_array_append_new(to, json_stringn(text, len));
}

static void add_domain(const struct labels *l, const char *text, size_t len) {
  for (const char *scheme = memmem(text, len, "://", 3); scheme; scheme = NULL) {
    len -= (size_t)(scheme + 3 - text);
    text = scheme + 3;
  }
  const char *end = len ? memchr(text, ':', len) : NULL;
  len = end ? (size_t)(end - text) : len;
  if (len && memchr(text, '.', len))
    add_once(list(l->m, "domains"), text, len);
}

/* The arguments of a function in a rule of Traefik: Host(`a`, `b`). */
static void each_argument(const struct labels *l, const char *rule, const char *function, void (*add)(const struct labels *, const char *, size_t)) {
  for (const char *p = rule; (p = strstr(p, function));) {
    p += strlen(function);
    while (*p && *p != ')') {
      if (!strchr("`'\"", *p)) {
        p++;
        continue;
      }
      const char *end = strchr(p + 1, *p);
      if (!end)
        return;
      add(l, p + 1, (size_t)(end - p) - 1);
      p = end + 1;
    }
  }
}

static void add_route(const struct labels *l, const char *path, size_t len) {
  while (len && path[len - 1] == '/')
    len--;
  if (len)
    json_array_append_new(list(l->m, "routes"), json_sprintf("%.*s/*", (int)len, path));
}

static bool ends_with(const char *text, const char *end) {
  size_t len = strlen(text), n = strlen(end);
  return len >= n && strcmp(text + len - n, end) == 0;
}

static void read_traefik(struct labels *l, const char *key, const char *value) {
  if (ends_with(key, ".rule")) {
    each_argument(l, value, "Host(", add_domain);
    each_argument(l, value, "PathPrefix(", add_route);
    l->rules |= strstr(value, "Regexp(") || strstr(value, "Header") || strstr(value, "Method(") || strstr(value, "Query(");
  } else if (ends_with(key, ".loadbalancer.server.port")) {
    read_number(value, 1, 65535, l->ret_port);
  }
  l->rules |= strstr(key, ".middlewares") != NULL || strncmp(key, "traefik.tcp.", 12) == 0 || strncmp(key, "traefik.udp.", 12) == 0;
}

static void read_caddy(struct labels *l, const char *key, const char *value) {
  const char *dot = strchr(key, '.');
  if (!dot) {
    for (size_t len; *(value += strspn(value, " ,")); value += len)
      add_domain(l, value, len = strcspn(value, " ,"));
  } else if (ends_with(key, "reverse_proxy")) {
    const char *digits = strpbrk(value, "0123456789");
    if (digits)
      read_number(tree_copy(&l->m->im->tree, digits, strspn(digits, "0123456789")), 1, 65535, l->ret_port);
  } else {
    l->rules = true;
  }
}

static void read_label(struct labels *l, const char *key, const char *value) {
  static const char *const dropped[] = {"com.docker.", "coolify.", "dokploy.", "org.opencontainers.", "desktop.docker."};
  if (strncmp(key, "traefik.", 8) == 0) {
    read_traefik(l, key, value);
    return;
  }
  if (strncmp(key, "caddy", 5) == 0 && strchr("._", key[5])) {
    read_caddy(l, key, value);
    return;
  }
  for (size_t i = 0; i < sizeof dropped / sizeof *dropped; i++)
    if (strncmp(key, dropped[i], strlen(dropped[i])) == 0)
      return;
  json_object_set_new(table(l->m, "labels"), key, plain_text(l->m, l->at, "labels", value));
}

static void read_labels(struct labels *l, const struct tree_node *labels) {
  labels = as_map(&l->m->im->tree, labels, '=');
  for (size_t i = 0; labels && labels->type == TREE_MAP && i < labels->count; i++) {
    const char *text = tree_text(labels->entries[i].value);
    l->at = labels->entries[i].value;
    read_label(l, labels->entries[i].key, text ? text : "");
  }
  if (l->rules)
    note(l->m, labels, "labels", "rules of the old proxy, such as its middlewares, were not taken over",
         "write [service.proxy]: docs/services/proxy.md has them");
  l->rules = false;
}

void map_domains(const struct mapping *m, long *ret_port) {
  struct labels l = {.m = m, .ret_port = ret_port};
  const struct tree_node *environment = as_map(&m->im->tree, tree_get(m->service, "environment"), '=');
  const char *hosts = tree_get_text(environment, "VIRTUAL_HOST");
  read_labels(&l, tree_get(m->service, "labels"));
  read_labels(&l, tree_get(tree_get(m->service, "deploy"), "labels"));
  if (hosts && !strpbrk(hosts, "\1\2~")) {
    read_caddy(&l, "caddy", hosts); /* the same form: names with commas between them */
    read_number(tree_get_text(environment, "VIRTUAL_PORT"), 1, 65535, ret_port);
  }
  json_t *domains = json_object_get(m->out, "domains");
  if (json_array_size(domains) == 1) {
    put(m, "domain", json_incref(json_array_get(domains, 0)));
    json_object_del(m->out, "domains");
  }
}
