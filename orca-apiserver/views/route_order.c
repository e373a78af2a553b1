#include "orca-apiserver/views/route_order.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

#define ORDER_MAX 200 /* paths that are listed */

struct path {
  const char *path, *project, *service;
};

static size_t length(const char *path) {
  size_t len = strlen(path);
  return len && path[len - 1] == '*' ? len - 1 - (len > 1 && path[len - 2] == '/') : len;
}

/* As orca-proxy's table.c decides: the longest first, an exact path before a prefix of the same length, then by the service's name. */
static int by_priority(const void *a, const void *b) {
  const struct path *x = a, *y = b;
  size_t i = length(x->path), k = length(y->path);
  bool prefix_x = strchr(x->path, '*'), prefix_y = strchr(y->path, '*');
  if (i != k)
    return i > k ? -1 : 1;
  if (prefix_x != prefix_y)
    return prefix_x ? 1 : -1;
  int project = strcmp(x->project, y->project);
  return project ? project : strcmp(x->service, y->service);
}

static bool shares_domain(const Node__Route *a, const Node__Route *b) {
  for (size_t i = 0; i < a->n_domains; i++)
    for (size_t k = 0; k < b->n_domains; k++)
      if (strcmp(a->domains[i], b->domains[k]) == 0)
        return true;
  return false;
}

void api_route_order_json(const struct route_table *table, const Node__Route *route, struct api_json *json) {
  struct path *list = xcalloc(ORDER_MAX, sizeof *list);
  size_t count = 0, others = 0;
  for (size_t i = 0; i < table->routes.count; i++) {
    const Node__Route *r = route_table_get(table, table->routes.list[i].key);
    if (!r || (r != route && !shares_domain(r, route)))
      continue;
    others += r != route;
    for (size_t k = 0; k < r->n_paths && count < ORDER_MAX; k++)
      list[count++] = (struct path){r->paths[k], PB_STR(r->project), PB_STR(r->service)};
  }
  if (others) {
    qsort(list, count, sizeof *list, by_priority);
    api_json_array(json, "order");
    for (size_t i = 0; i < count; i++) {
      char text[512];
      snprintf(text, sizeof text, "%.300s %.64s/%.64s", list[i].path, list[i].project, list[i].service);
      api_json_str(json, NULL, text);
    }
    api_json_array_end(json);
  }
  free(list);
}
