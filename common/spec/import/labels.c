/* Labels. Those of Traefik and caddy-docker-proxy say which domains lead to a service, as does VIRTUAL_HOST of nginx-proxy; others are kept. */
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"
#include "common/string_match.h"

#define ROUTERS "traefik.http.routers."
#define MIDDLEWARES "traefik.http.middlewares."

struct routing {
  struct mapping *m;
  struct tree_node *domains, *routes; /* as sets */
  json_t *proxy;
  long port;
  bool strips;
  const char *paths;             /* of the first router: all must have the same */
  const struct tree_node *guard; /* a rule that keeps requests out and has no counterpart */
};

static bool begins_with(const char *text, const char *start) {
  return strncasecmp(text, start, strlen(start)) == 0;
}

/* Declares `word`, each part of a text with commas or spaces between them. */
#define each_word(word, m, text) for (const char *word##_rest = (text), *word; (word = next_word(m, &word##_rest));)
static const char *next_word(const struct mapping *m, const char **rest) {
  const char *word = *rest + strspn(*rest, " ,");
  *rest = word + strcspn(word, " ,");
  return *word && !m->im->tree.too_large ? tree_copy(&m->im->tree, word, (size_t)(*rest - word)) : NULL;
}

static void add_domain(struct routing *r, const char *text) {
  text = strstr(text, "://") ? strstr(text, "://") + 3 : text;
  const char *domain = tree_copy(&r->m->im->tree, text, strcspn(text, ":/"));
  if (strchr(domain, '.'))
    tree_set(&r->m->im->tree, r->domains, domain, r->m->at);
  else
    note_left_out(r->m, r->m->at, "labels", say(r->m, "\"%s\" is not a valid domain", domain), "use a domain like app.example.com");
}

/* ---- Traefik ---- */

static const struct tree_node *labels_of(const struct tree_node *service, size_t which) {
  return tree_get(which ? tree_get(service, "deploy") : service, "labels");
}

/* Any service may define what another uses. */
void find_middlewares(struct importer *im) {
  tree_each(service, tree_get(im->root, "services")) for (size_t which = 0; which < 2; which++) tree_each(e, labels_of(service->value, which)) {
    const char *name = begins_with(e->key, MIDDLEWARES) ? e->key + strlen(MIDDLEWARES) : "", *dot = strchr(name, '.');
    if (!dot || !tree_text(e->value) || im->tree.too_large)
      continue;
    name = tree_copy(&im->tree, name, (size_t)(dot - name));
    tree_set(&im->tree, im->middlewares, name, tree_with(&im->tree, tree_get(im->middlewares, name), dot + 1, e->value));
  }
}

static void read_setting(struct routing *r, const char *key, const struct tree_node *value) {
  static const char response_header[] = "headers.customresponseheaders.";
  struct mapping *m = r->m;
  if (strcasecmp(key, "stripprefix.prefixes") == 0) {
    r->strips = true;
  } else if (begins_with(key, "redirectscheme.") || begins_with(key, "stripprefix.") || begins_with(key, "compress") || begins_with(key, "retry.")) {
    /* orca's proxy does these by itself */
  } else if (ends_with_no_case(key, "list.sourcerange")) {
    json_object_set_new(r->proxy, "allow", json_array());
    each_word(range, m, value->text) json_array_append_new(json_object_get(r->proxy, "allow"), json_string(range));
  } else if (begins_with(key, response_header)) {
    if (!json_object_get(r->proxy, "headers"))
      json_object_set_new(r->proxy, "headers", json_object());
    json_object_set_new(json_object_get(r->proxy, "headers"), key + strlen(response_header), literal_text(m, value->text));
  } else if (strcasecmp(key, "buffering.maxrequestbodybytes") == 0) {
    json_object_set_new(r->proxy, "max_body", json_string(value->text));
  } else if (strcasestr(key, "auth.") || begins_with(key, "plugin.") || begins_with(key, "chain.")) {
    r->guard = value;
  } else if (is_first_time(m->im, say(m, "middleware %s %.*s", m->there, (int)strcspn(key, "."), key))) {
    note_left_out(m, value, "labels", say(m, "Traefik middleware %.*s was not imported", (int)strcspn(key, "."), key),
                  "configure [service.proxy]: see docs/reference/configuration.md");
  }
}

static void read_middlewares(struct routing *r, const struct tree_node *names) {
  each_word(word, r->m, names->text) {
    const char *name = tree_copy(&r->m->im->tree, word, strcspn(word, "@"));
    const struct tree_node *settings = tree_get(r->m->im->middlewares, name);
    if (!settings) /* it is in a file of Traefik, and may be a login */
      r->guard = names;
    if (is_first_time(r->m->im, say(r->m, "uses %s %s", r->m->there, name)))
      tree_each(e, settings) read_setting(r, e->key, e->value);
  }
}

/* Host(`a`, `b`) && PathPrefix(`/c`) */
static void read_rule(struct routing *r, const struct tree_node *rule) {
  struct tree *tree = &r->m->im->tree;
  const char *paths = "", *function = "";
  for (const char *p = rule->text; *p && !tree->too_large; p++) {
    const char *end = strchr("`'\"", *p) ? strchr(p + 1, *p) : NULL;
    size_t len = end ? (size_t)(end - p) - 1 : strspn(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");
    if (*p == '!')
      r->guard = rule;
    if (!end) {
      function = len ? tree_copy(tree, p, len) : function;
      p += len ? len - 1 : 0;
      continue;
    }
    if (strcmp(function, "Host") == 0) {
      add_domain(r, tree_copy(tree, p + 1, len));
    } else if (strcmp(function, "PathPrefix") == 0) {
      const char *route = tree_printf(tree, "%.*s/*", (int)(len - (len && p[len] == '/')), p + 1);
      tree_set(tree, r->routes, route, rule);
      paths = tree_printf(tree, "%s %s", paths, route);
    } else {
      r->guard = rule;
    }
    p = end;
  }
  paths = *paths ? paths : " /*";
  if (r->paths && strcmp(r->paths, paths) != 0) /* all paths of a service apply to all its domains */
    r->guard = rule;
  r->paths = paths;
}

static void read_traefik(struct routing *r, const char *key, const struct tree_node *value) {
  long port;
  if (begins_with(key, ROUTERS) && ends_with_no_case(key, ".rule")) {
    read_rule(r, value);
  } else if (begins_with(key, ROUTERS) && ends_with_no_case(key, ".middlewares")) {
    read_middlewares(r, value);
  } else if (begins_with(key, ROUTERS) && ends_with_no_case(key, ".service") && strstr(value->text, "@internal")) {
    r->guard = value;
  } else if (begins_with(key, "traefik.http.") && ends_with_no_case(key, ".server.port") && compose_integer(value->text, 1, 65535, &port)) {
    r->guard = r->port && r->port != port ? value : r->guard;
    r->port = r->port ? r->port : port;
  } else if (ends_with_no_case(key, ".server.scheme") && !tree_is(value, "http")) {
    json_object_set_new(r->proxy, "protocol", json_string(value->text));
  } else if (strcasestr(key, ".loadbalancer.sticky")) {
    json_object_set_new(r->proxy, "sticky", json_true());
  } else if ((begins_with(key, "traefik.tcp.") || begins_with(key, "traefik.udp.") || strstr(key, ".frontend.")) &&
             is_first_time(r->m->im, say(r->m, "traefik %s", r->m->there))) {
    note_left_out(r->m, value, "labels", "Traefik TCP, UDP and v1 rules were not imported", "publish the port, or set `domain`");
  }
}

/* ---- caddy-docker-proxy and nginx-proxy ---- */

static void read_caddy(struct routing *r, const char *key, const struct tree_node *value) {
  const char *dot = strchr(key, '.'), *digits = strpbrk(value->text, "0123456789");
  if (!dot)
    each_word(domain, r->m, value->text) add_domain(r, domain);
  else if (strcmp(dot, ".reverse_proxy") == 0 && digits)
    compose_integer(tree_copy(&r->m->im->tree, digits, strspn(digits, "0123456789")), 1, 65535, &r->port);
  else if (strcmp(dot, ".reverse_proxy") != 0 && !begins_with(dot, ".encode") && !begins_with(dot, ".tls"))
    r->guard = value;
}

static void read_virtual_host(struct routing *r) {
  const struct tree_node *environment = tree_get(r->m->service, "environment"), *hosts = tree_get(environment, "VIRTUAL_HOST");
  if (!tree_text(hosts) || strchr(hosts->text, '~'))
    return;
  r->m->at = hosts;
  each_word(domain, r->m, hosts->text) if (strchr(domain, '.')) add_domain(r, domain);
  compose_integer(tree_get_text(environment, "VIRTUAL_PORT"), 1, 65535, &r->port);
  if (tree_get_text(environment, "VIRTUAL_PATH") && !tree_is(tree_get(environment, "VIRTUAL_PATH"), "/"))
    r->guard = hosts;
}

/* ---- all of them ---- */

static bool is_of_proxy(const char *key) {
  return begins_with(key, "traefik.") || (begins_with(key, "caddy") && strchr("._", key[5]));
}

/* Whether the domains are served. A deploy must not open what the old proxy guarded; an import is read first. */
static bool put_routing(struct routing *r) {
  struct mapping *m = r->m;
  bool served = !r->guard || m->im->compose.input->lenient;
  if (r->guard)
    note_left_out(m, r->guard, "labels",
                  served ? "this proxy rule was not imported, so the domain is served without its protection"
                         : "this proxy rule is not supported, so the service's domains are not served",
                  served ? "configure [service.proxy]: see docs/reference/configuration.md" : "use `domain` and `proxy` in x-orca");
  put(m, "port", r->port ? json_integer(r->port) : NULL);
  if (!served || !r->domains->count)
    return false;
  tree_each(e, r->domains) {
    m->at = e->value;
    put_item_once(m, "domains", literal_text(m, e->key));
  }
  tree_each(e, r->routes) if (r->routes->count > 1 || strcmp(e->key, "/*") != 0) put_item_once(m, "routes", literal_text(m, e->key));
  put(m, "strip_prefix", r->strips && json_object_get(m->out, "routes") ? json_true() : NULL);
  put(m, "proxy", json_object_size(r->proxy) ? json_incref(r->proxy) : NULL);
  return true;
}

static bool is_set_by_engine(const char *key) {
  static const char *const prefixes[] = {"com.docker.", "coolify.", "dokploy.", "org.opencontainers.", "desktop.docker."};
  for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
    if (begins_with(key, prefixes[i]))
      return true;
  return false;
}

void map_labels(struct mapping *m) {
  struct tree *tree = &m->im->tree;
  struct routing r = {.m = m, .domains = tree_new(tree, TREE_MAP, NULL), .routes = tree_new(tree, TREE_MAP, NULL), .proxy = json_object()};
  const struct tree_node *const lists[] = {take(m, m->service, "labels"), take(m, take(m, m->service, "deploy"), "labels")};
  const struct tree_node *own = tree_get(m->service, "x-orca");
  bool has_own = tree_get(own, "domain") || tree_get(own, "domains");
  bool traefik = !tree_is(tree_get(lists[0], "traefik.enable"), "false") && !tree_is(tree_get(lists[1], "traefik.enable"), "false");
  for (size_t which = 0; which < 2 && !has_own; which++)
    tree_each(e, lists[which]) {
      m->at = e->value;
      if (tree_text(e->value) && traefik && begins_with(e->key, "traefik."))
        read_traefik(&r, e->key, e->value);
      else if (tree_text(e->value) && is_of_proxy(e->key) && !begins_with(e->key, "traefik."))
        read_caddy(&r, e->key, e->value);
    }
  if (!has_own)
    read_virtual_host(&r);
  bool served = put_routing(&r) || has_own;
  for (size_t which = 0; which < 2; which++)
    tree_each(e, lists[which]) {
      m->at = e->value;
      if (!(served && is_of_proxy(e->key)) && (m->im->of_compose || !is_set_by_engine(e->key)))
        put_in(m, "labels", e->key, tree_text(e->value) ? plain_text(m, e->value, "labels") : json_string(""));
    }
  json_decref(r.proxy);
}
