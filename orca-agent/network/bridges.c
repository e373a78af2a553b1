#include "orca-agent/network/bridges.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

struct bridge {
  struct kernel_link link;
  struct overlay_range address;
  int *ports; /* indexes of the devices that it connects */
  size_t port_count;
};

/* A device that has no bridge now. Docker deletes those of a container that ends, and a network's bridge only when none is left. */
static bool is_loose(const struct kernel_state *has, int port) {
  const struct kernel_link *link = kernel_link_at(has, port);
  return link && !link->master;
}

static int bring_back(struct bridge *b, const struct kernel_state *has, struct rtnetlink *rtnetlink, struct err *err) {
  bool needed = false;
  for (size_t i = 0; i < b->port_count; i++)
    needed |= is_loose(has, b->ports[i]);
  if (!needed)
    return 0;
  if (rtnetlink_create_link(rtnetlink, &b->link, err) < 0)
    return -1;
  struct kernel_entry own = {.kind = KERNEL_ADDRESS, .link = b->link.index, .range = b->address};
  int rc = b->address.address ? rtnetlink_add(rtnetlink, &own, 0, err) : 0;
  for (size_t i = 0; rc == 0 && i < b->port_count; i++)
    if (is_loose(has, b->ports[i]))
      rc = rtnetlink_set_master(rtnetlink, b->ports[i], b->link.index, err);
  return rc < 0 ? -1 : 1;
}

static void remember(struct bridge *b, const struct kernel_state *has, const struct kernel_link *link) {
  *b = (struct bridge){.link = *link, .ports = xcalloc(has->link_count + 1, sizeof *b->ports)};
  for (size_t i = 0; i < has->link_count; i++)
    if (has->links[i].master == link->index)
      b->ports[b->port_count++] = has->links[i].index;
  for (size_t i = 0; i < has->entry_count; i++)
    if (has->entries[i].kind == KERNEL_ADDRESS && has->entries[i].link == link->index)
      b->address = has->entries[i].range;
}

static bool is_bridge(const struct kernel_link *link) {
  return strncmp(link->name, NETWORK_BRIDGE_PREFIX, strlen(NETWORK_BRIDGE_PREFIX)) == 0;
}

int bridges_follow(struct bridges *bridges, const struct kernel_state *has, struct rtnetlink *rtnetlink, struct err *err) {
  int changed = 0;
  for (size_t i = 0; i < bridges->count; i++) {
    struct bridge *b = &bridges->list[i];
    int rc = kernel_link_at(has, b->link.index) ? 0 : bring_back(b, has, rtnetlink, err);
    if (rc < 0)
      return -1;
    changed |= rc;
  }
  if (changed) /* the next comparison sees the new state */
    return 1;
  bridges_fini(bridges);
  bridges->list = xcalloc(has->link_count, sizeof *bridges->list);
  for (size_t i = 0; i < has->link_count; i++)
    if (is_bridge(&has->links[i]))
      remember(&bridges->list[bridges->count++], has, &has->links[i]);
  return 0;
}

void bridges_fini(struct bridges *bridges) {
  for (size_t i = 0; i < bridges->count; i++)
    free(bridges->list[i].ports);
  free(bridges->list);
  *bridges = (struct bridges){0};
}
