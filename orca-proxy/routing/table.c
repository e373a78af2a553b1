#include "orca-proxy/routing/table.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-proxy/http/target.h"

#define SEGMENTS_MAX 64 /* deeper paths match by their first 64 segments */

enum kind { EXACT, PREFIX };

struct path_entry {
  uint64_t hash;
  uint32_t host;
  uint32_t service; /* + 1; 0: free */
  const char *path; /* without the star and the slash before it */
  uint32_t len;
  enum kind kind;
};

struct raw_entry { /* "/api*" */
  uint32_t host, service;
  const char *path;
  uint32_t len;
};

struct host_entry {
  uint64_t hash;
  const char *name; /* NULL: free */
  uint32_t len, id;
  uint32_t root;      /* service + 1 of "/" and a star */
  bool deeper;        /* has anything but the root */
  uint32_t raw, raws; /* its raw prefixes, longest first */
};

struct table_index {
  struct host_entry *hosts;
  struct path_entry *paths;
  struct raw_entry *raws;
  size_t host_mask, path_mask, raw_count;
  bool wildcards; /* hosts has some: "*.example.com" is there as ".example.com" */
  struct table_service *services;
  struct table_endpoint *endpoints;
  struct cidr *trusted;
  uint32_t *by_id; /* index + 1 of the service with that id */
  size_t ids;
  char *strings;
  size_t strings_len, strings_size;
  unsigned refs;           /* tables that use it; control's thread counts them */
  struct late_name *names; /* of endpoints that table_change() has added */
  unsigned changes;
};

struct late_name {
  struct late_name *next;
  char text[];
};

static uint64_t hash_step(uint64_t h, uint8_t c) {
  return (h ^ c) * UINT64_C(0x100000001b3);
}

static uint64_t hash_bytes(uint64_t h, const void *data, size_t len) {
  const uint8_t *p = data;
  for (size_t i = 0; i < len; i++)
    h = hash_step(h, p[i]);
  return h;
}

#define HASH_SEED UINT64_C(0xcbf29ce484222325)

static uint64_t path_seed(uint32_t host) {
  return HASH_SEED ^ ((uint64_t)(host + 1) * UINT64_C(0x9e3779b97f4a7c15));
}

static uint64_t path_finish(uint64_t h, enum kind kind) {
  h ^= (uint64_t)kind << 62;
  return h ^ h >> 29;
}

static size_t slots_for(size_t entries) {
  size_t n = 8;
  while (n < entries * 2)
    n *= 2;
  return n;
}

static struct host_entry *find_host(const struct table_index *x, const char *name, size_t len) {
  uint64_t h = hash_bytes(HASH_SEED, name, len);
  h ^= h >> 29;
  for (size_t i = h & x->host_mask;; i = (i + 1) & x->host_mask) {
    struct host_entry *e = &x->hosts[i];
    if (!e->name || (e->hash == h && e->len == len && memcmp(e->name, name, len) == 0)) {
      if (!e->name)
        e->hash = h;
      return e;
    }
  }
}

static struct path_entry *find_path(const struct table_index *x, uint64_t h, uint32_t host, enum kind kind, const void *path, size_t len) {
  h = path_finish(h, kind);
  for (size_t i = h & x->path_mask;; i = (i + 1) & x->path_mask) {
    struct path_entry *e = &x->paths[i];
    if (!e->service)
      return e;
    if (e->hash == h && e->host == host && e->kind == kind && e->len == len && memcmp(e->path, path, len) == 0)
      return e;
  }
}

/* ---- building ---- */

static const char *keep_string(struct table_index *x, const char *s, size_t len) {
  char *at = x->strings + x->strings_len;
  memcpy(at, s, len);
  at[len] = 0;
  x->strings_len += len + 1;
  return at;
}

/* Docker keeps a published port open while the container's health check fails. */
static bool uses_unready(const Node__Route *route) {
  return route->compose && route->n_node_ports && !route->n_endpoints && !route->replacing;
}

static size_t target_count(const Node__Route *route) {
  return uses_unready(route) ? route->n_starting : route->n_endpoints;
}

static const Model__Endpoint *target_at(const Node__Route *route, size_t index) {
  return uses_unready(route) ? route->starting[index] : route->endpoints[index];
}

static size_t count_strings(const Node__Route *const *routes, size_t count) {
  size_t n = 1;
  for (size_t i = 0; i < count; i++) {
    n += strlen(PB_STR(routes[i]->project)) + strlen(PB_STR(routes[i]->service)) + 2;
    for (size_t k = 0; k < routes[i]->n_domains; k++)
      n += strlen(routes[i]->domains[k]) + 1;
    /* paths are kept once for each host */
    for (size_t k = 0; k < routes[i]->n_paths; k++)
      n += (strlen(routes[i]->paths[k]) + 1) * (routes[i]->n_domains + 1);
    for (size_t k = 0; k < routes[i]->n_claims; k++)
      n += strlen(routes[i]->claims[k]) + 2;
    for (size_t k = 0; k < target_count(routes[i]); k++)
      n += strlen(PB_STR(target_at(routes[i], k)->instance)) + 1;
  }
  return n;
}

static void add_path(struct table_index *x, struct host_entry *host, const char *pattern, uint32_t service, unsigned *skipped) {
  size_t len = strlen(pattern);
  if (len == 0 || pattern[0] != '/') {
    (*skipped)++;
    return;
  }
  enum kind kind = EXACT;
  if (pattern[len - 1] == '*') {
    len--;
    if (pattern[len - 1] != '/') {
      x->raws[x->raw_count++] = (struct raw_entry){host->id, service, keep_string(x, pattern, len), (uint32_t)len};
      host->deeper = true;
      return;
    }
    len--;
    kind = PREFIX;
  }
  if (kind == PREFIX && len == 0) {
    if (!host->root)
      host->root = service + 1;
    return;
  }
  host->deeper = true;
  uint64_t h = hash_bytes(path_seed(host->id), pattern, len);
  struct path_entry *e = find_path(x, h, host->id, kind, pattern, len);
  if (!e->service)
    *e = (struct path_entry){path_finish(h, kind), host->id, service + 1, keep_string(x, pattern, len), (uint32_t)len, kind};
}

bool table_parse_addr(const char *text, uint32_t port, union table_addr *addr) {
  memset(addr, 0, sizeof *addr);
  if (port == 0 || port > 65535)
    return false;
  if (inet_pton(AF_INET, text, &addr->in.sin_addr) == 1) {
    addr->in.sin_family = AF_INET;
    addr->in.sin_port = htons((uint16_t)port);
    return true;
  }
  if (inet_pton(AF_INET6, text, &addr->in6.sin6_addr) == 1) {
    addr->in6.sin6_family = AF_INET6;
    addr->in6.sin6_port = htons((uint16_t)port);
    return true;
  }
  return false;
}

static bool parse_addr(const Model__Endpoint *e, bool of_api, union table_addr *addr) {
  if (of_api && strcmp(PB_STR(e->address), TABLE_API_ADDRESS) == 0) {
    memset(addr, 0, sizeof *addr);
    addr->sa.sa_family = AF_UNIX;
    return true;
  }
  return table_parse_addr(PB_STR(e->address), PB_GET(e, port, 0), addr);
}

static int by_host_then_length(const void *a, const void *b) {
  const struct raw_entry *x = a, *y = b;
  if (x->host != y->host)
    return x->host < y->host ? -1 : 1;
  if (x->len != y->len)
    return x->len > y->len ? -1 : 1;
  return x->service < y->service ? -1 : x->service > y->service;
}

static void find_auth(const struct table_ids *ids, const Node__Route *r, struct rules *rules) {
  const char *url = rules->forward_auth, *host = url + strlen("http://"), *end = host + strcspn(host, "/");
  const char *colon = memrchr(host, ':', (size_t)(end - host));
  char name[256];
  if (!colon || (size_t)(end - host) >= sizeof name)
    colon = end;
  snprintf(name, sizeof name, "%.*s", (int)(colon - host < 250 ? colon - host : 250), host);
  uint32_t port = colon < end ? (uint32_t)strtoul(colon + 1, NULL, 10) : 80;
  if (!ids->address || !ids->address(ids->arg, PB_STR(r->project), name, port, &rules->auth_addr))
    rules->auth_addr.sa.sa_family = AF_UNSPEC;
}

/* The number under which requests of a revision are counted. */
static uint32_t revision_id(const struct table_ids *ids, const char *service, uint64_t revision) {
  char name[256];
  snprintf(name, sizeof name, "%s" TABLE_REVISION_MARK "%llu", service, (unsigned long long)revision);
  return ids->service(ids->arg, name);
}

/* Memory that lives as long as the index. NULL: there is none. */
static char *keep_late(struct table_index *x, size_t size) {
  struct late_name *late = calloc(1, sizeof *late + size);
  if (!late)
    return NULL;
  late->next = x->names;
  x->names = late;
  return late->text;
}

/* Within `strings` while there is room, which table_build() has measured. */
static const char *keep_name(struct table_index *x, const char *name) {
  size_t len = strlen(name);
  if (x->strings_size - x->strings_len > len)
    return keep_string(x, name, len);
  char *late = keep_late(x, len + 1);
  return late ? memcpy(late, name, len + 1) : NULL;
}

static const char *keep_unreachable(struct table_index *x, const Node__Route *r, unsigned *skipped) {
  size_t size = 1;
  if (!r->n_unreachable)
    return NULL;
  for (size_t i = 0; i < r->n_unreachable; i++)
    size += strlen(r->unreachable[i]) + 1;
  char *names = keep_late(x, size), *at = names;
  *skipped += !names;
  for (size_t i = 0; names && i < r->n_unreachable; i++)
    at = stpcpy(at, r->unreachable[i]) + 1;
  return names;
}

/* What may change without another index: the endpoints, and how requests are shared among them. */
static void add_endpoints(struct table_index *x, struct table_service *s, const Node__Route *r, const struct table_ids *ids,
                          struct table_endpoint *endpoints, size_t *count, unsigned *skipped) {
  s->first = (uint32_t)*count;
  s->count = s->canaries = 0;
  s->canary_weight = PB_GET(r, canary_weight, 0);
  s->unreachable = keep_unreachable(x, r, skipped);
  s->replacing = PB_GET(r, replacing, false) && s->restart_wait_ms;
  s->stop_first = PB_GET(r, stop_first, false);
  s->by_role = PB_GET(r, by_role, false);
  s->preserve_client_ip = PB_GET(r, preserve_client_ip, false);
  s->wake = PB_GET(r, wake, false);
  s->watched = PB_GET(r, watched, false) || s->wake;
  s->overload_status = (uint16_t)PB_GET(r, overload_status, 0);
  if (s->rules && s->rules->queue_size && !s->overload_status)
    s->overload_status = 503;
  size_t targets = target_count(r);
  for (size_t k = 0; k < 2 * targets; k++) { /* canaries in the second round */
    const Model__Endpoint *e = target_at(r, k < targets ? k : k - targets);
    bool canary = PB_GET(e, canary, false);
    if (canary != (k >= targets))
      continue;
    struct table_endpoint *te = &endpoints[*count];
    if (!parse_addr(e, !r->project, &te->addr)) {
      (*skipped)++;
      continue;
    }
    te->instance = keep_name(x, PB_STR(e->instance));
    te->slot = !te->instance ? UINT32_MAX : ids->slot(ids->arg, te->instance, PB_STR(e->address), PB_GET(e, port, 0), &te->incarnation);
    if (te->slot == UINT32_MAX) { /* no memory for one more */
      (*skipped)++;
      continue;
    }
    te->service = s->id;
    te->sticky = s->rules && s->rules->cookie ? path_finish(hash_bytes(HASH_SEED, te->instance, strlen(te->instance)), EXACT) : 0;
    te->h2 = s->h2;
    te->tls = s->rules && s->rules->from->protocol == MODEL__PROXY_PROTOCOL__PROXY_HTTPS;
    te->revision = PB_GET(e, revision, 0);
    te->revision_id = s->watched && te->revision ? revision_id(ids, s->name, te->revision) : UINT32_MAX;
    (*count)++;
    s->count++;
    s->canaries += canary;
  }

  s->unready = uses_unready(r) && r->n_domains ? s->count : 0; /* without domains, HTTP requests come from port 80 */
  s->count -= s->unready;
}

/* NULL: no service can have this domain. */
static struct host_entry *add_host(const struct table *t, struct table_index *x, const char *domain, size_t domain_len, uint32_t *host_count) {
  char host[TARGET_HOST_MAX];
  size_t len;
  bool wildcard = domain_len > 1 && domain[0] == '*' && domain[1] == '.';
  x->wildcards |= wildcard;
  if (!target_host((struct span){(const uint8_t *)domain + wildcard, domain_len - wildcard}, host, &len))
    return NULL;
  struct host_entry *h = find_host(x, host, len);
  if (h->root && t->api == &x->services[h->root - 1]) /* deployed before the API had this name */
    return NULL;
  if (!h->name) {
    h->name = keep_string(x, host, len);
    h->len = (uint32_t)len;
    h->id = (*host_count)++;
  }
  return h;
}

static int add_route(struct table *t, struct table_index *x, const Node__Route *r, uint32_t *host_count, const struct table_ids *ids,
                     unsigned *skipped) {
  static char every[] = "/*";
  static char *const default_paths[] = {every};
  uint32_t index = (uint32_t)t->service_count++;
  struct table_service *s = &x->services[index];
  char *name = x->strings + x->strings_len;
  keep_string(x, PB_STR(r->project), strlen(PB_STR(r->project)));
  x->strings[x->strings_len - 1] = '/';
  keep_string(x, PB_STR(r->service), strlen(PB_STR(r->service)));
  const Model__ProxyRules *rules = r->rules;
  /* Requests reach a service without domains only as a table_default. It has asked for a port, which limits nothing. */
  bool is_port = r->n_node_ports && !r->n_domains;
  uint64_t timeout_ms = is_port ? TABLE_GRPC_TIMEOUT_MS : TABLE_TIMEOUT_MS, max_body = is_port ? 0 : TABLE_MAX_BODY;
  *s = (struct table_service){
      .id = ids->service(ids->arg, name),
      .name = name,
      .strip_prefix = PB_GET(r, strip_prefix, false),
      .stays_http = r->rules && !PB_GET(r->rules, redirect_https, true),
      .timeout_ms = rules ? PB_GET(rules, timeout_ms, timeout_ms) : timeout_ms,
      .restart_wait_ms = (uint32_t)(rules ? PB_GET(rules, restart_wait_ms, TABLE_RESTART_WAIT_MS) : TABLE_RESTART_WAIT_MS),
      .grpc_timeout_ms = rules ? PB_GET(rules, timeout_ms, TABLE_GRPC_TIMEOUT_MS) : TABLE_GRPC_TIMEOUT_MS,
      .grpc_max_body = rules ? PB_GET(rules, max_body, 0) : 0,
      .max_body = rules ? PB_GET(rules, max_body, max_body) : max_body,
  };
  Model__ProxyProtocol protocol = rules ? PB_GET(rules, protocol, 0) : MODEL__PROXY_PROTOCOL__PROXY_HTTP;
  s->h2 = protocol == MODEL__PROXY_PROTOCOL__PROXY_H2C || protocol == MODEL__PROXY_PROTOCOL__PROXY_GRPC;
  bool is_service = r->project && strcmp(r->project, TABLE_FALLBACK) != 0;
  s->request_log = !is_service ? MODEL__REQUEST_LOG__REQUEST_LOG_OFF : rules ? PB_GET(rules, request_log, 0) : MODEL__REQUEST_LOG__REQUEST_LOG_KEEP;
  t->forwards |= s->request_log == MODEL__REQUEST_LOG__REQUEST_LOG_FORWARD;
  if (rules_new(rules, name, &s->rules) < 0)
    return -1;
  if (s->rules && s->rules->forward_auth)
    find_auth(ids, r, s->rules);
  t->asks |= s->rules && s->rules->forward_auth;
  add_endpoints(x, s, r, ids, x->endpoints, &t->endpoint_count, skipped);
  char *const *paths = r->n_paths ? r->paths : default_paths;
  size_t n_paths = r->n_paths ? r->n_paths : 1;
  if (!r->project)
    t->api = s;
  else if (strcmp(r->project, TABLE_FALLBACK) == 0)
    t->fallback = s;
  for (size_t i = 0; i < r->n_claims; i++) {
    size_t len = strcspn(r->claims[i], "/");
    struct host_entry *h = add_host(t, x, r->claims[i], len, host_count);
    *skipped += !h;
    if (h)
      add_path(x, h, r->claims[i] + len, index, skipped);
  }
  for (size_t i = 0; i < r->n_domains && !r->n_claims; i++) {
    struct host_entry *h = add_host(t, x, r->domains[i], strlen(r->domains[i]), host_count);
    *skipped += !h;
    for (size_t k = 0; h && k < n_paths; k++)
      add_path(x, h, paths[k], index, skipped);
  }
  return 0;
}

static int index_ids(struct table *t, struct table_index *x) {
  for (size_t i = 0; i < t->service_count; i++) {
    if (x->services[i].id == UINT32_MAX) /* no memory for one more */
      return -1;
    if (x->services[i].id >= x->ids)
      x->ids = x->services[i].id + 1;
  }
  x->by_id = calloc(x->ids ? x->ids : 1, sizeof *x->by_id);
  if (!x->by_id)
    return -1;
  for (size_t i = 0; i < t->service_count; i++)
    x->by_id[x->services[i].id] = (uint32_t)i + 1;
  return 0;
}

struct table *table_build(const Node__Route *const *routes, size_t count, char *const *trusted, size_t trusted_count, const struct table_ids *ids,
                          unsigned *skipped) {
  size_t domains = 0, paths = 0, endpoints = 0;
  for (size_t i = 0; i < count; i++) {
    domains += routes[i]->n_domains + routes[i]->n_claims;
    paths += routes[i]->n_domains * routes[i]->n_paths + routes[i]->n_claims;
    endpoints += target_count(routes[i]);
  }
  *skipped = 0;
  struct table *t = calloc(1, sizeof *t);
  struct table_index *x = calloc(1, sizeof *x);
  if (!t || !x)
    goto fail;
  t->index = x;
  x->host_mask = slots_for(domains) - 1;
  x->path_mask = slots_for(paths) - 1;
  x->strings_size = count_strings(routes, count);
  x->hosts = calloc(x->host_mask + 1, sizeof *x->hosts);
  x->paths = calloc(x->path_mask + 1, sizeof *x->paths);
  x->raws = calloc(paths + 1, sizeof *x->raws);
  x->services = calloc(count + 1, sizeof *x->services);
  x->endpoints = calloc(endpoints + 1, sizeof *x->endpoints);
  x->trusted = calloc(trusted_count + 1, sizeof *x->trusted);
  x->strings = malloc(x->strings_size);
  if (!x->hosts || !x->paths || !x->raws || !x->services || !x->endpoints || !x->trusted || !x->strings)
    goto fail;
  uint32_t host_count = 0;
  for (size_t i = 0; i < count; i++)
    if (add_route(t, x, routes[i], &host_count, ids, skipped) < 0)
      goto fail;
  qsort(x->raws, x->raw_count, sizeof *x->raws, by_host_then_length);
  for (size_t i = 0; i <= x->host_mask; i++) {
    struct host_entry *h = &x->hosts[i];
    for (size_t k = 0; h->name && k < x->raw_count; k++)
      if (x->raws[k].host == h->id && h->raws++ == 0)
        h->raw = (uint32_t)k;
  }
  for (size_t i = 0; i < trusted_count; i++) {
    if (cidr_parse(trusted[i], &x->trusted[t->trusted_count]))
      t->trusted_count++;
    else
      (*skipped)++;
  }
  if (index_ids(t, x) < 0)
    goto fail;
  for (size_t i = 0; i < t->service_count; i++)
    t->watched |= x->services[i].watched;
  x->refs = 1;
  t->services = x->services;
  t->endpoints = x->endpoints;
  t->trusted = x->trusted;
  return t;
fail:
  if (!t || !t->index)
    free(x);
  table_free(t);
  return NULL;
}

static void index_free(struct table_index *x, size_t service_count) {
  free(x->hosts);
  free(x->paths);
  free(x->raws);
  for (size_t i = 0; x->services && i < service_count; i++)
    rules_free(x->services[i].rules);
  free(x->services);
  free(x->endpoints);
  free(x->trusted);
  free(x->by_id);
  free(x->strings);
  for (struct late_name *name = x->names, *next; name; name = next) {
    next = name->next;
    free(name);
  }
  free(x);
}

void table_free(struct table *t) {
  if (!t)
    return;
  struct table_index *x = t->index;
  if (x && t->services != x->services) {
    free((void *)(uintptr_t)t->services);
    free((void *)(uintptr_t)t->endpoints);
  }
  if (x && (x->refs == 0 || --x->refs == 0))
    index_free(x, t->service_count);
  free(t);
}

/* ---- changing ---- */

#define CHANGES_MAX 1000 /* then a new index forgets the names of old endpoints */

struct change {
  uint32_t service; /* index */
  const Node__Route *route;
};

static int by_service(const void *a, const void *b) {
  const struct change *x = a, *y = b;
  return (x->service > y->service) - (x->service < y->service);
}

/* Copies the endpoints up to the service, with those of the services before it. */
static uint32_t copy_endpoints(const struct table *old, struct table_endpoint *to, size_t *count, uint32_t from, uint32_t until) {
  memcpy(to + *count, old->endpoints + from, (until - from) * sizeof *to);
  *count += until - from;
  return until;
}

static size_t find_changes(const struct table *old, Node__Route *const *routes, size_t count, const struct table_ids *ids, struct change *changes) {
  size_t n = 0;
  for (size_t i = 0; i < count; i++) {
    char name[256];
    snprintf(name, sizeof name, "%.64s/%.64s", PB_STR(routes[i]->project), PB_STR(routes[i]->service));
    const struct table_service *s = table_serves(routes[i]) ? table_service(old, ids->service(ids->arg, name)) : NULL;
    if (s)
      changes[n++] = (struct change){(uint32_t)(s - old->services), routes[i]};
  }
  qsort(changes, n, sizeof *changes, by_service);
  return n;
}

struct table *table_change(const struct table *old, Node__Route *const *routes, size_t count, const struct table_ids *ids, unsigned *skipped) {
  struct table_index *x = old->index;
  size_t added = 0;
  for (size_t i = 0; i < count; i++)
    added += target_count(routes[i]);
  if (old->asks || ++x->changes > CHANGES_MAX)
    return NULL;
  struct table *t = malloc(sizeof *t);
  struct change *changes = calloc(count + 1, sizeof *changes);
  struct table_service *services = malloc((old->service_count + 1) * sizeof *services);
  struct table_endpoint *endpoints = calloc(old->endpoint_count + added + 1, sizeof *endpoints);
  if (!t || !changes || !services || !endpoints) {
    free(t);
    free(changes);
    free(services);
    free(endpoints);
    return NULL;
  }
  *t = *old;
  *skipped = 0;
  t->endpoint_count = 0;
  memcpy(services, old->services, old->service_count * sizeof *services);
  size_t n = find_changes(old, routes, count, ids, changes);
  uint32_t from = 0, at = 0;
  for (size_t i = 0; i < n; i++) {
    const struct table_service *was = &old->services[changes[i].service];
    uint32_t shift = (uint32_t)t->endpoint_count - from; /* modulo 2^32 */
    for (; at < changes[i].service; at++)
      services[at].first += shift;
    from = copy_endpoints(old, endpoints, &t->endpoint_count, from, was->first) + was->count + was->unready;
    add_endpoints(x, &services[at++], changes[i].route, ids, endpoints, &t->endpoint_count, skipped);
  }
  for (uint32_t shift = (uint32_t)t->endpoint_count - from; at < old->service_count; at++)
    services[at].first += shift;
  copy_endpoints(old, endpoints, &t->endpoint_count, from, (uint32_t)old->endpoint_count);
  t->watched = false;
  for (size_t i = 0; i < t->service_count; i++)
    t->watched |= services[i].watched;
  for (size_t i = 0; i < t->endpoint_count; i++)
    ids->keep(ids->arg, endpoints[i].slot);
  t->services = services;
  t->endpoints = endpoints;
  t->api = old->api ? services + (old->api - old->services) : NULL;
  t->fallback = old->fallback ? services + (old->fallback - old->services) : NULL;
  x->refs++;
  free(changes);
  return t;
}

/* ---- reading ---- */

static void look_deeper(const struct table_index *x, const struct host_entry *host, struct span path, uint32_t *service, size_t *prefix_len) {
  struct {
    uint64_t hash;
    size_t len;
  } seg[SEGMENTS_MAX];
  unsigned n = 0;
  uint64_t h = path_seed(host->id);
  for (size_t i = 0; i < path.len; i++) {
    if (path.at[i] == '/' && i > 0 && n < SEGMENTS_MAX) {
      seg[n].hash = h;
      seg[n++].len = i;
    }
    h = hash_step(h, path.at[i]);
  }
  const struct path_entry *e = find_path(x, h, host->id, EXACT, path.at, path.len);
  if (!e->service) {
    e = find_path(x, h, host->id, PREFIX, path.at, path.len);
    while (!e->service && n--)
      e = find_path(x, seg[n].hash, host->id, PREFIX, path.at, seg[n].len);
  }
  if (e->service) {
    *service = e->service;
    *prefix_len = e->len;
  }
  if (e->service && e->kind == EXACT)
    return;
  for (uint32_t i = 0; i < host->raws; i++) {
    const struct raw_entry *r = &x->raws[host->raw + i];
    if (*service && r->len <= *prefix_len)
      return;
    if (r->len <= path.len && memcmp(r->path, path.at, r->len) == 0) {
      *service = r->service + 1;
      *prefix_len = r->len;
      return;
    }
  }
}

/* NULL when it isn't there. */
static const struct host_entry *known_host(const struct table_index *x, const char *name, size_t len) {
  uint64_t h = hash_bytes(HASH_SEED, name, len);
  h ^= h >> 29;
  const struct host_entry *e = &x->hosts[h & x->host_mask];
  for (size_t i = h & x->host_mask; e->name && !(e->hash == h && e->len == len && memcmp(e->name, name, len) == 0);)
    e = &x->hosts[i = (i + 1) & x->host_mask];
  return e->name ? e : NULL;
}

struct table_match table_lookup(const struct table *t, const char *host, size_t host_len, struct span path) {
  struct table_match m = {0};
  const struct table_index *x = t->index;
  const struct host_entry *e = known_host(x, host, host_len);
  for (size_t i = 1; !e && x->wildcards && i < host_len; i++) /* the longest suffix first */
    if (host[i] == '.')
      e = known_host(x, host + i, host_len - i);
  if (!e)
    return m;
  m.host_known = true;
  uint32_t service = e->root;
  if (e->deeper)
    look_deeper(x, e, path, &service, &m.prefix_len);
  if (service)
    m.service = &t->services[service - 1];
  return m;
}

const struct table_service *table_service(const struct table *t, uint32_t id) {
  return id < t->index->ids && t->index->by_id[id] ? &t->services[t->index->by_id[id] - 1] : NULL;
}

bool table_is_unreachable(const struct table_service *s, const char *instance) {
  for (const char *name = s->unreachable; name && *name; name += strlen(name) + 1)
    if (strcmp(name, instance) == 0)
      return true;
  return false;
}
