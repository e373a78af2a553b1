#include "orca-agent/balancer/balanced.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cidr.h"

/* ---- the masters' messages ---- */

/* Returns the place of the service, or the end. */
static size_t place_of(const Node__ServiceTargets *all, const char *service) {
  size_t at = 0;
  while (at < all->n_services && strcmp(PB_STR(all->services[at]->service), service) != 0)
    at++;
  return at;
}

bool targets_have(const Node__ServiceTargets *all, const char *service) {
  size_t at = place_of(all, service);
  return at < all->n_services && all->services[at]->address;
}

bool targets_have_roles(const Node__ServiceTargets *message) {
  for (size_t i = 0; i < message->n_services; i++)
    for (size_t k = 0; k < message->services[i]->n_further_names; k++)
      if (message->services[i]->further_names[k]->by_role)
        return true;
  return false;
}

bool targets_apply(Node__ServiceTargets **all, const Node__ServiceTargets *message) {
  Node__ServiceTargets *t = *all;
  if (!t || PB_GET(message, full, false)) {
    *all = (Node__ServiceTargets *)pb_clone(&message->base);
    bool had_any = t && t->range;
    pb_free(t);
    return had_any || message->range;
  }
  bool changed = false;
  PB_SET(t, version, message->version);
  for (size_t i = 0; i < message->n_removed; i++) {
    size_t at = place_of(t, message->removed[i]);
    if (at == t->n_services)
      continue;
    pb_free(t->services[at]);
    t->services[at] = t->services[--t->n_services];
    changed = true;
  }
  for (size_t i = 0; i < message->n_services; i++) {
    size_t at = place_of(t, PB_STR(message->services[i]->service));
    if (at == t->n_services)
      t->services = xreallocarray(t->services, ++t->n_services, sizeof(Node__ServiceTarget *));
    else if (pb_equal(&t->services[at]->base, &message->services[i]->base))
      continue;
    else
      pb_free(t->services[at]);
    t->services[at] = (Node__ServiceTarget *)pb_clone(&message->services[i]->base);
    changed = true;
  }
  return changed;
}

/* ---- what this node makes of them ---- */

static bool parse_within(const char *text, struct overlay_range range, uint32_t *ret) {
  struct in_addr in;
  if (inet_pton(AF_INET, PB_STR(text), &in) != 1)
    return false;
  *ret = ntohl(in.s_addr);
  return !range.prefix || overlay_range_has(range, *ret);
}

static struct overlay_range range_of(const Node__ServiceTargets *targets) {
  struct cidr range;
  uint32_t address;
  if (!targets || !targets->range || !cidr_parse(targets->range, &range) || range.bits <= 96 + OVERLAY_PREFIX_MIN)
    return (struct overlay_range){0};
  memcpy(&address, range.addr + 12, sizeof address);
  return (struct overlay_range){ntohl(address), range.bits - 96u};
}

/* Also of services, whose first field it is. */
static int by_address(const void *a, const void *b) {
  uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
  return (x > y) - (x < y);
}

static size_t list_endpoints(const Node__ServiceTarget *target, const struct balanced_view *view, bool all, uint32_t *out) {
  size_t count = 0;
  for (size_t i = 0; i < target->n_endpoints; i++)
    if (all || !view->is_down(view->arg, target->endpoints[i]))
      count += parse_within(target->endpoints[i]->address, view->subnet, &out[count]);
  qsort(out, count, sizeof *out, by_address);
  return count;
}

static void add_further_name(const Node__FurtherName *name, const struct balanced_view *view, uint32_t **next, struct balanced *to) {
  struct balanced_service *s = &to->list[to->count];
  if (!parse_within(name->address, to->range, &s->address))
    return;
  for (size_t i = 0; i < name->n_endpoints; i++) {
    to->has_doubts |= name->endpoints[i]->unreachable;
    if (name->by_role ? !view->lacks_role(view->arg, name->endpoints[i], PB_STR(name->name)) : !view->is_gone(view->arg, name->endpoints[i]))
      s->count += parse_within(name->endpoints[i]->address, view->subnet, *next + s->count);
  }
  qsort(*next, s->count, sizeof **next, by_address);
  s->endpoints = *next;
  s->by_role = name->by_role;
  *next += s->count;
  to->count++;
}

/* Two have the same address for a moment at most, when it has been given again. */
static void drop_repeated(struct balanced *b) {
  size_t kept = 0;
  for (size_t i = 0; i < b->count; i++)
    if (!kept || b->list[kept - 1].address != b->list[i].address)
      b->list[kept++] = b->list[i];
  b->count = kept;
}

static void list_replaced(const Node__ServiceTargets *targets, const struct balanced_view *view, struct balanced *to) {
  size_t size = 0;
  for (size_t i = 0; i < targets->n_services; i++)
    for (size_t k = 0; k < targets->services[i]->n_replaced; k++) {
      uint32_t address;
      if (parse_within(targets->services[i]->replaced[k], view->subnet, &address))
        ARRAY_PUSH(to->replaced, to->replaced_count, size) = address;
    }

  if (to->replaced_count)
    qsort(to->replaced, to->replaced_count, sizeof *to->replaced, by_address);
}

static void add_reachable(Model__Endpoint *const *endpoints, size_t count, const struct balanced_view *view, struct balanced *to) {
  for (size_t i = 0; i < count; i++)
    if (!endpoints[i]->unreachable && !view->is_down(view->arg, endpoints[i]))
      to->reachable_count += parse_within(endpoints[i]->address, view->subnet, &to->reachable[to->reachable_count]);
}

static void list_reachable(const Node__ServiceTargets *targets, const struct balanced_view *view, size_t max, struct balanced *to) {
  to->reachable = xcalloc(max + 1, sizeof *to->reachable);
  for (size_t i = 0; i < targets->n_services; i++) {
    const Node__ServiceTarget *target = targets->services[i];
    add_reachable(target->endpoints, target->n_endpoints, view, to);
    for (size_t k = 0; k < target->n_further_names; k++)
      add_reachable(target->further_names[k]->endpoints, target->further_names[k]->n_endpoints, view, to);
  }
  qsort(to->reachable, to->reachable_count, sizeof *to->reachable, by_address);

  size_t kept = 0;
  for (size_t i = 0; i < to->reachable_count; i++)
    if (!kept || to->reachable[kept - 1] != to->reachable[i])
      to->reachable[kept++] = to->reachable[i];
  to->reachable_count = kept;
}

static_assert(OVERLAY_NODES <= 32, "each node needs a bit");

uint32_t balanced_nodes(const Node__Overlay *overlay) {
  uint32_t nodes = 0;
  for (size_t i = 0; overlay && i < overlay->n_nodes; i++)
    if (overlay->nodes[i]->index < OVERLAY_NODES)
      nodes |= UINT32_C(1) << overlay->nodes[i]->index;
  return nodes;
}

void balanced_make(const Node__ServiceTargets *targets, const struct balanced_view *view, struct balanced *ret) {
  size_t addresses = 0, endpoints = 0;
  *ret = (struct balanced){.subnet = view->subnet, .nodes = view->nodes, .range = range_of(targets)};
  if (!ret->range.prefix)
    return;
  for (size_t i = 0; i < targets->n_services; i++) {
    const Node__ServiceTarget *target = targets->services[i];
    addresses += 1 + target->n_further_names;
    endpoints += target->n_endpoints;
    for (size_t k = 0; k < target->n_further_names; k++)
      endpoints += target->further_names[k]->n_endpoints;
  }
  ret->list = xcalloc(addresses + 1, sizeof *ret->list);
  uint32_t *next = ret->endpoints = xcalloc(endpoints + 1, sizeof *next);
  for (size_t i = 0; i < targets->n_services; i++) {
    const Node__ServiceTarget *target = targets->services[i];
    for (size_t k = 0; k < target->n_further_names; k++)
      add_further_name(target->further_names[k], view, &next, ret);
    struct balanced_service *s = &ret->list[ret->count];
    if (target->by_role || !parse_within(target->address, ret->range, &s->address)) /* then a further name has its address */
      continue;
    s->count = list_endpoints(target, view, false, next);
    if (!s->count)
      s->count = list_endpoints(target, view, true, next);
    s->waits = !s->count && PB_GET(target, replacing, false);
    s->endpoints = next;
    next += s->count;
    ret->count++;
  }
  qsort(ret->list, ret->count, sizeof *ret->list, by_address);
  drop_repeated(ret);
  list_replaced(targets, view, ret);
  list_reachable(targets, view, endpoints, ret);
}

void balanced_fini(struct balanced *b) {
  free(b->list);
  free(b->endpoints);
  free(b->replaced);
  free(b->reachable);
  *b = (struct balanced){0};
}

const struct balanced_service *balanced_find(const struct balanced *b, uint32_t address) {
  return b->count ? bsearch(&address, b->list, b->count, sizeof *b->list, by_address) : NULL;
}

bool balanced_leads(const struct balanced *b, uint32_t address, uint32_t endpoint) {
  const struct balanced_service *s = balanced_find(b, address);
  return s && s->count && bsearch(&endpoint, s->endpoints, s->count, sizeof endpoint, by_address);
}

bool balanced_has_lost(const struct balanced *before, const struct balanced *now) {
  for (size_t i = 0; i < before->count; i++)
    for (size_t k = 0; k < before->list[i].count; k++)
      if (!balanced_leads(now, before->list[i].address, before->list[i].endpoints[k]))
        return true;
  return false;
}

bool balanced_roles_moved(const struct balanced *before, const struct balanced *now) {
  for (size_t i = 0; i < before->count; i++)
    for (size_t k = 0; before->list[i].by_role && k < before->list[i].count; k++)
      if (!balanced_leads(now, before->list[i].address, before->list[i].endpoints[k]))
        return true;
  for (size_t i = 0; i < now->count; i++) {
    const struct balanced_service *old = now->list[i].by_role ? balanced_find(before, now->list[i].address) : NULL;
    if (now->list[i].by_role && !(old && old->by_role))
      return true;
  }
  return false;
}

static bool is_replaced(const struct balanced *b, uint32_t endpoint) {
  return b->replaced_count && bsearch(&endpoint, b->replaced, b->replaced_count, sizeof endpoint, by_address);
}

/* The records of a removed node's instances are deleted at once, so the masters can't list them as replaced. The address tells the node. */
static bool is_on_removed_node(const struct balanced *b, uint32_t endpoint) {
  uint32_t node, network;
  return b->nodes && b->subnet.prefix && overlay_find(b->subnet, endpoint, &node, &network) && !(b->nodes & UINT32_C(1) << node);
}

/* The private network and the targets are separate messages, which arrive in either order. */
static bool leaves_removed_node(const struct balanced *before, const struct balanced *now) {
  for (size_t i = 0; i < before->count; i++)
    for (size_t k = 0; k < before->list[i].count; k++)
      if (is_on_removed_node(now, before->list[i].endpoints[k]) && !balanced_leads(now, before->list[i].address, before->list[i].endpoints[k]))
        return true;
  return false;
}

/* A waiting service keeps its connections to a removed node. */
static bool stops_waiting(const struct balanced *before, const struct balanced *now) {
  for (size_t i = 0; i < before->count; i++) {
    const struct balanced_service *s = before->list[i].waits ? balanced_find(now, before->list[i].address) : NULL;
    if (s && !s->waits)
      return true;
  }
  return false;
}

bool balanced_replaces(const struct balanced *before, const struct balanced *now) {
  bool may_have_lost_node = before->nodes ? (before->nodes & ~now->nodes) != 0 : now->nodes != 0;
  if (may_have_lost_node || leaves_removed_node(before, now) || stops_waiting(before, now))
    return true;

  for (size_t i = 0; i < now->replaced_count; i++)
    if (!is_replaced(before, now->replaced[i]))
      return true;

  return now->replaced_count && balanced_has_lost(now, before); /* an endpoint was added */
}

bool balanced_ends(const struct balanced *before, const struct balanced *now, uint32_t address, uint32_t endpoint) {
  if (endpoint == address || balanced_leads(now, address, endpoint))
    return false;

  const struct balanced_service *s = balanced_find(now, address);
  if (s && s->count && is_replaced(now, endpoint))
    return true;
  if (s && !s->waits && is_on_removed_node(now, endpoint)) /* a service that waits would drop the client's answer */
    return true;

  if (!s)
    s = balanced_find(before, address);
  return s && s->by_role;
}

static bool is_reachable(const struct balanced *b, uint32_t endpoint) {
  return b->reachable_count && bsearch(&endpoint, b->reachable, b->reachable_count, sizeof endpoint, by_address);
}

bool balanced_is_back(const struct balanced *before, const struct balanced *now, uint32_t endpoint) {
  return is_reachable(now, endpoint) && !is_reachable(before, endpoint);
}
