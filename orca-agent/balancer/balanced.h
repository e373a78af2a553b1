/* Where the addresses of services lead on this node: the masters' targets, as far as this node can use them. Addresses are in host byte order.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_BALANCER_BALANCED_H
#define ORCA_AGENT_BALANCER_BALANCED_H

#include "common/overlay/overlay.h"
#include "proto/node.pb-c.h"

/* Makes *all, which may be NULL and which the caller frees with pb_free(), follow a message of the masters. Returns whether more than its version
 * has changed. */
bool targets_apply(Node__ServiceTargets **all, const Node__ServiceTargets *message);
bool targets_have_roles(const Node__ServiceTargets *message);
bool targets_have(const Node__ServiceTargets *all, const char *service); /* PROJECT/NAME */

struct balanced_service {
  uint32_t address;
  bool waits;                /* without endpoints: a successor is on its way */
  const uint32_t *endpoints; /* sorted */
  size_t count;
  bool by_role; /* connections to others than the endpoints are ended */
};
struct balanced {
  struct overlay_range subnet;   /* of the private network; prefix 0: there is none */
  uint32_t nodes;                /* as in balanced_view */
  struct overlay_range range;    /* prefix 0: services have no addresses */
  struct balanced_service *list; /* sorted by address */
  size_t count;
  uint32_t *endpoints; /* of all */
  uint32_t *replaced;  /* sorted: instances that were replaced after their node was lost, and will never close their connections */
  size_t replaced_count;
  uint32_t *reachable; /* sorted, each once: endpoints that neither this node nor the masters consider down */
  size_t reachable_count;
  bool has_doubts; /* the masters do not reach an endpoint of a further name: is_gone() may change its mind without them */
};

struct balanced_view {
  struct overlay_range subnet; /* endpoints outside of it are left out, since their addresses mean something else on each node; prefix 0: none is */
  /* What the node knows better than the targets. Endpoints that are down are left out, unless all are. */
  bool (*is_down)(void *arg, const Model__Endpoint *endpoint);
  void *arg;
  bool (*is_gone)(void *arg, const Model__Endpoint *endpoint);                      /* the same for further names, which may be left without any */
  bool (*lacks_role)(void *arg, const Model__Endpoint *endpoint, const char *role); /* and for those that are roles */
  uint32_t nodes;                                                                   /* from balanced_nodes() */
};
/* Returns a bit for the index of each node in the private network. overlay may be NULL. */
uint32_t balanced_nodes(const Node__Overlay *overlay);
void balanced_make(const Node__ServiceTargets *targets, const struct balanced_view *view, struct balanced *ret); /* targets may be NULL */
void balanced_fini(struct balanced *b);

const struct balanced_service *balanced_find(const struct balanced *b, uint32_t address); /* NULL: no service has it */
bool balanced_leads(const struct balanced *b, uint32_t address, uint32_t endpoint);
/* Whether an address of `before` no longer leads to one of its endpoints. */
bool balanced_has_lost(const struct balanced *before, const struct balanced *now);
/* Whether a role of `before` has lost an endpoint, or `now` has a new role: connections may then have to be ended. */
bool balanced_roles_moved(const struct balanced *before, const struct balanced *now);
/* Whether connections to a replaced instance or a removed node may have to be ended that could not be with `before`. */
bool balanced_replaces(const struct balanced *before, const struct balanced *now);
/* Whether a connection to the address, which the kernel leads to the endpoint, is to be ended. */
bool balanced_ends(const struct balanced *before, const struct balanced *now, uint32_t address, uint32_t endpoint);

/* Whether the endpoint has become reachable. Its container may have restarted meanwhile, without closing its connections. */
bool balanced_is_back(const struct balanced *before, const struct balanced *now, uint32_t endpoint);

#endif
