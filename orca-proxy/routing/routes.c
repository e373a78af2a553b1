#include "orca-proxy/routing/routes.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/mutant.h"

static const char magic[] = "orca routes 1\n";
#define MAGIC_LEN (sizeof magic - 1)

struct routes {
  uint64_t version;
  Node__Route **list;
  size_t count;
  char **trusted, **api_listen;
  size_t trusted_count, api_listen_count;
  char *log_level, *api_domain, *fallback;
  Node__Overlay *overlay;
  uint32_t http_port, https_port;
  bool traces;
  bool begun;    /* a full table was received */
  bool reshaped; /* the last change was of more than endpoints */
};

struct routes *routes_new(void) {
  return calloc(1, sizeof(struct routes));
}

static void free_list(Node__Route **list, size_t count) {
  for (size_t i = 0; i < count; i++)
    node__route__free_unpacked(list[i], NULL);
  free(list);
}

static void free_texts(char **list, size_t count) {
  for (size_t i = 0; list && i < count; i++)
    free(list[i]);
  free(list);
}

static void free_overlay(Node__Overlay *overlay) {
  if (overlay)
    node__overlay__free_unpacked(overlay, NULL);
}

void routes_free(struct routes *r) {
  if (!r)
    return;
  free_list(r->list, r->count);
  free_texts(r->trusted, r->trusted_count);
  free_texts(r->api_listen, r->api_listen_count);
  free(r->log_level);
  free(r->api_domain);
  free(r->fallback);
  free_overlay(r->overlay);
  free(r);
}

static int compare(const char *project_a, const char *service_a, const Node__Route *b) {
  int c = strcmp(project_a, PB_STR(b->project));
  return c ? c : strcmp(service_a, PB_STR(b->service));
}

static int by_name(const void *a, const void *b) {
  const Node__Route *const *x = a, *const *y = b;
  return compare(PB_STR((*x)->project), PB_STR((*x)->service), *y);
}

/* Where the route is, or would be. */
static size_t place_of(const struct routes *r, const char *project, const char *service, bool *found) {
  size_t low = 0, high = r->count;
  *found = false;
  while (low < high) {
    size_t middle = (low + high) / 2;
    int c = compare(project, service, r->list[middle]);
    *found |= c == 0;
    if (c <= 0)
      high = middle;
    else
      low = middle + 1;
  }
  return low;
}

/* Whether they differ only in what table_change() can change. */
static bool has_same_shape(const Node__Route *a, const Node__Route *b) {
  Node__Route x = *a, *shapes[] = {&x, NULL}, y = *b;
  shapes[1] = &y;
  for (int i = 0; i < 2; i++) {
    shapes[i]->n_endpoints = shapes[i]->n_starting = shapes[i]->n_unreachable = shapes[i]->n_replaced = 0;
    shapes[i]->has_replacing = shapes[i]->has_stop_first = shapes[i]->has_replicas = 0;
    shapes[i]->has_canary_weight = shapes[i]->has_watched = shapes[i]->has_wake = shapes[i]->has_overload_status = 0;
  }
  return pb_equal(&x.base, &y.base);
}

static void remove_route(struct routes *r, const char *name) {
  char project[128];
  const char *slash = strchr(name, '/');
  bool found;
  if (!slash || (size_t)(slash - name) >= sizeof project)
    return;
  memcpy(project, name, (size_t)(slash - name));
  project[slash - name] = 0;
  size_t at = place_of(r, project, slash + 1, &found);
  if (!found)
    return;
  node__route__free_unpacked(r->list[at], NULL);
  memmove(r->list + at, r->list + at + 1, (--r->count - at) * sizeof *r->list);
  r->reshaped = true;
}

/* Takes the routes, for which the list has room. */
static void change_routes(struct routes *r, Node__Route **routes, size_t count) {
  for (size_t i = 0; i < count; i++) {
    bool found;
    size_t at = place_of(r, PB_STR(routes[i]->project), PB_STR(routes[i]->service), &found);
    if (found) {
      r->reshaped |= !has_same_shape(r->list[at], routes[i]);
      node__route__free_unpacked(r->list[at], NULL);
    } else {
      memmove(r->list + at + 1, r->list + at, (r->count++ - at) * sizeof *r->list);
      r->reshaped = true;
    }
    r->list[at] = routes[i];
  }
}

static char **copy_texts(char *const *list, size_t count) {
  char **copy = calloc(count + 1, sizeof *copy);
  for (size_t i = 0; copy && i < count; i++)
    if (!(copy[i] = strdup(list[i]))) {
      free_texts(copy, i);
      return NULL;
    }
  return copy;
}

int routes_apply(struct routes *r, const Node__RouteTable *t, struct err *err) {
  bool full = PB_GET(t, full, false), settings = full || PB_GET(t, settings_changed, false);
  if (!full && !r->begun)
    return err_set(err, ERR_CONFLICT, "received a route update before the first route table");
  for (size_t i = 0; i < t->n_routes; i++)
    if (!t->routes[i]->project || !*t->routes[i]->project || !t->routes[i]->service || !*t->routes[i]->service)
      return err_set(err, ERR_INVALID, "a route has no name");
  size_t kept = 0;
  Node__Route **list = calloc(t->n_routes + 1, sizeof *list);
  Node__Route **longer = full ? NULL : reallocarray(r->list, r->count + t->n_routes + 1, sizeof *longer);
  if (longer)
    r->list = longer;
  char **trusted = settings ? copy_texts(t->trusted_proxies, t->n_trusted_proxies) : NULL;
  char **api_listen = settings ? copy_texts(t->api_listen, t->n_api_listen) : NULL;
  char *log_level = settings ? strdup(PB_STR(t->log_level)) : NULL;
  char *api_domain = settings ? strdup(PB_STR(t->api_domain)) : NULL;
  char *fallback = settings ? strdup(PB_STR(t->fallback)) : NULL;
  Node__Overlay *overlay = settings && t->overlay ? (Node__Overlay *)pb_clone(&t->overlay->base) : NULL;
  if (!list || (!full && !longer) || (settings && (!trusted || !api_listen || !log_level || !api_domain || !fallback || (t->overlay && !overlay))))
    goto fail;
  for (size_t i = 0; i < t->n_routes; i++)
    if (!(list[kept++] = (Node__Route *)pb_clone(&t->routes[i]->base)))
      goto fail;
  r->reshaped = settings;
  if (full) {
    free_list(r->list, r->count);
    qsort(list, kept, sizeof *list, by_name);
    /* Names must be unique: keep one route of each name. */
    size_t out = 0;
    for (size_t i = 0; i < kept; i++) {
      if (out && by_name(&list[out - 1], &list[i]) == 0)
        node__route__free_unpacked(list[i], NULL);
      else
        list[out++] = list[i];
    }
    r->list = list;
    r->count = out;
  } else {
    for (size_t i = 0; i < t->n_removed && !MUTANT(KEEP_ROUTE); i++)
      remove_route(r, t->removed[i]);
    change_routes(r, list, kept);
    free(list);
  }
  if (settings) {
    free(r->log_level);
    r->log_level = log_level;
    free(r->api_domain);
    r->api_domain = api_domain;
    free(r->fallback);
    r->fallback = fallback;
    free_overlay(r->overlay);
    r->overlay = overlay;
    r->http_port = PB_GET(t, http_port, 0);
    r->https_port = PB_GET(t, https_port, 0);
    r->traces = PB_GET(t, traces, false);
    free_texts(r->trusted, r->trusted_count);
    r->trusted = trusted;
    r->trusted_count = t->n_trusted_proxies;
    free_texts(r->api_listen, r->api_listen_count);
    r->api_listen = api_listen;
    r->api_listen_count = t->n_api_listen;
  }
  r->version = PB_GET(t, version, r->version);
  r->begun = true;
  return 0;
fail:
  if (list)
    free_list(list, kept);
  free_texts(trusted, t->n_trusted_proxies);
  free_texts(api_listen, t->n_api_listen);
  free(log_level);
  free(api_domain);
  free(fallback);
  free_overlay(overlay);
  return err_set(err, ERR_MEMORY, "out of memory for the routes");
}

bool routes_reshaped(const struct routes *r) {
  return r->reshaped;
}

uint64_t routes_version(const struct routes *r) {
  return r->version;
}

size_t routes_count(const struct routes *r) {
  return r->count;
}

const Node__Route *const *routes_list(const struct routes *r) {
  return (const Node__Route *const *)r->list;
}

size_t routes_trusted(const struct routes *r, char *const **ret) {
  *ret = r->trusted;
  return r->trusted_count;
}

size_t routes_api_listen(const struct routes *r, char *const **ret) {
  *ret = r->api_listen;
  return r->api_listen_count;
}

const Node__Overlay *routes_overlay(const struct routes *r) {
  return r->overlay;
}

const char *routes_log_level(const struct routes *r) {
  return r->log_level ? r->log_level : "";
}

const char *routes_api_domain(const struct routes *r) {
  return r->api_domain ? r->api_domain : "";
}

const char *routes_fallback(const struct routes *r) {
  return r->fallback ? r->fallback : "";
}

uint16_t routes_http_port(const struct routes *r) {
  return r->http_port > UINT16_MAX ? 0 : (uint16_t)r->http_port;
}

bool routes_traces(const struct routes *r) {
  return r->traces;
}

uint16_t routes_https_port(const struct routes *r) {
  return r->https_port > UINT16_MAX ? 0 : (uint16_t)r->https_port;
}

static void put_u32(uint8_t *at, uint32_t v) {
  for (int i = 0; i < 4; i++)
    at[i] = (uint8_t)(v >> (8 * i));
}

static uint32_t get_u32(const uint8_t *at) {
  return (uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

int routes_to_file(const struct routes *r, struct buf *file, struct err *err) {
  Node__RouteTable t = NODE__ROUTE_TABLE__INIT;
  PB_SET(&t, full, 1);
  PB_SET(&t, version, r->version);
  t.routes = r->list;
  t.n_routes = r->count;
  t.trusted_proxies = r->trusted;
  t.n_trusted_proxies = r->trusted_count;
  t.api_listen = r->api_listen;
  t.n_api_listen = r->api_listen_count;
  t.log_level = r->log_level;
  t.api_domain = r->api_domain;
  t.fallback = r->fallback;
  t.overlay = r->overlay;
  if (r->http_port)
    PB_SET(&t, http_port, r->http_port);
  if (r->https_port)
    PB_SET(&t, https_port, r->https_port);
  PB_SET(&t, traces, r->traces);
  struct buf body = BUF_INIT(ROUTES_FILE_MAX);
  uint8_t head[8];
  if (pb_pack(&t.base, &body) < 0) {
    buf_free(&body);
    return err_set(err, ERR_TOO_LARGE, "the route table is too large for its file");
  }
  put_u32(head, crypto_crc32c(0, body.data, body.len));
  put_u32(head + 4, (uint32_t)body.len);
  buf_add(file, magic, MAGIC_LEN);
  buf_add(file, head, sizeof head);
  buf_add(file, body.data, body.len);
  buf_free(&body);
  return buf_failed(file) ? err_set(err, ERR_TOO_LARGE, "the route table is too large for its file") : 0;
}

Node__RouteTable *routes_from_file(const uint8_t *data, size_t len, struct err *err) {
  if (len < MAGIC_LEN + 8 || memcmp(data, magic, MAGIC_LEN) != 0) {
    err_set(err, ERR_CORRUPT, "unsupported route file format");
    return NULL;
  }
  const uint8_t *head = data + MAGIC_LEN, *body = head + 8;
  size_t body_len = len - MAGIC_LEN - 8;
  if (get_u32(head + 4) != body_len || crypto_crc32c(0, body, body_len) != get_u32(head)) {
    err_set(err, ERR_CORRUPT, "checksum mismatch");
    return NULL;
  }
  Node__RouteTable *t = (Node__RouteTable *)pb_unpack(&node__route_table__descriptor, body, body_len, err);
  if (t && !PB_GET(t, full, false)) {
    err_set(err, ERR_CORRUPT, "the file does not contain a full route table");
    node__route_table__free_unpacked(t, NULL);
    return NULL;
  }
  return t;
}
