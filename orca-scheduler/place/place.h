/* Chooses the node of one instance: a pure function of a table of nodes, whose resources in use are counted incrementally.
 *
 * Nodes are filtered first: each excluded node has exactly one reason (enum place_reason, in the order of the checks). Among the others: the one
 * with the fewest instances of the service, or, if the spec names a `spread` label, with the value that has the fewest; then a node that the service
 * ran on before; then the best fit (fullest after) for an instance with a reservation, and the most headroom per instance (node_load.h) for one
 * without; ties go to the node with the fewest instances of the service, then to the first by name. The same state gives the same result on every
 * master. A node with a fault is chosen only if no other fits.
 *
 * Up to PLACE_EXACT_NODES nodes, a decision reads them all. With more it uses place_index.h: the spread is the same, the fit is at most 2 % worse,
 * and a placed instance gets only the verdict of its own node. All nodes are still read when none fits, to count the reasons, and once for each
 * request that spreads by a label.
 *
 * Threads: none; no clock; the table is its owner's. */
#ifndef ORCA_SCHEDULER_PLACE_H
#define ORCA_SCHEDULER_PLACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

#define PLACE_EXACT_NODES 256
#define PLACE_VERDICTS 32
#define PLACE_TEXT 160
#define PLACE_GPU_GROUPS 16 /* at most so many [[node.gpus]] are used; further ones are ignored */

/* The resources that one instance needs. */
struct place_need {
  uint64_t memory;
  uint32_t cpu_milli, pids;
  bool has_data;                      /* a volume will keep it on its node */
  const Model__Gpu *gpu;              /* borrowed from the revision's spec; NULL: none */
  const Model__ServiceSpec *ports_of; /* borrowed: the spec that says which ports it binds; NULL: none */
};

struct place_ports {
  const Model__ServiceSpec *spec; /* borrowed for as long as an instance of it is counted */
  uint32_t users;
};

struct place_node {
  char *name;
  size_t index;                    /* position in the table; changes when nodes are added or removed */
  const Model__Node *record;       /* borrowed from sched_state; NULL: not registered */
  const Model__NodeStatus *status; /* borrowed; NULL: never reported */
  uint32_t architecture;           /* of `status`, as in architecture.h; 0: not known */
  int64_t unreachable_since_ms;    /* when the scheduler learned that the node is not READY, by its own clock */
  int64_t outage_ms;               /* duration of the last period in which it was not READY; valid only while it is READY */
  int64_t lost_since_ms;           /* when the scheduler learned that no daemon of the node is connected; valid only while that holds */
  int64_t docker_down_since_ms;    /* when it learned that Docker does not answer there; valid only while that holds */
  const Model__NodeFault *fault;   /* of `status`: why instances are better off elsewhere; NULL: they are not */
  bool fault_evacuates;
  int64_t fault_since_ms; /* when it learned of one; valid only while there is one */
  uint64_t memory_used;
  uint64_t cpu_used, pids_used;
  uint32_t gpus_used[PLACE_GPU_GROUPS];
  struct place_ports *ports; /* specs whose instances here bind ports, in no order */
  size_t port_count, port_size;
  uint32_t instances, instances_with_data;
  struct sched_instance *first_instance; /* sched_state keeps this list */
  struct place_cache *cache;             /* the table's */
};

struct place_table {
  struct place_node **nodes; /* sorted by name */
  size_t count, size;
  size_t faults;             /* nodes with a `fault` */
  struct place_cache *cache; /* what decisions derive from the nodes and keep */
};

void place_table_fini(struct place_table *table);
struct place_node *place_node_add(struct place_table *table, const char *name); /* the name must be new */
void place_node_remove(struct place_table *table, struct place_node *node);     /* frees the node; no instance may be counted on it */
struct place_node *place_node_find(const struct place_table *table, const char *name);

/* Once the table has made a decision, a node's record and status change only through this function. */
void place_node_set(struct place_node *node, const Model__Node *record, const Model__NodeStatus *status);

/* Add and remove the resources of an instance. place_take() sets *gpu_group (-1: none), which place_release() needs. */
void place_take(struct place_node *node, const struct place_need *need, int *gpu_group);
void place_release(struct place_node *node, const struct place_need *need, int gpu_group);

/* Counts on `copy`, which has some of the instances of `original`, the memory, CPU, pids and number of the others. */
void place_take_rest(struct place_node *copy, const struct place_node *original);

enum place_reason {
  PLACE_FITS,
  PLACE_NOT_REGISTERED,
  PLACE_NOT_READY,
  PLACE_DOCKER,
  PLACE_DRAINING,
  PLACE_OTHER_NODE,
  PLACE_MOVES,
  PLACE_PROJECT,
  PLACE_ARCHITECTURE,
  PLACE_LABELS,
  PLACE_SERVICES,
  PLACE_VOLUME,
  PLACE_ANCHOR,
  PLACE_AVOID,
  PLACE_HAS_ONE,
  PLACE_MEMBER,
  PLACE_PORT,
  PLACE_GPU,
  PLACE_MEMORY,
  PLACE_CPU,
  PLACE_PIDS,
  PLACE_FAULT,
  PLACE_REASON_COUNT
};

/* The input of place_instance(). Arrays are indexed by node; a NULL array excludes no node. */
struct place_request {
  const char *project; /* NULL: any node may run it */
  const struct place_need *need;
  const Model__Placement *placement;   /* NULL: no placement rules */
  const uint32_t *own;                 /* instances of the service that are on the node */
  bool one_per_node;                   /* exclude nodes with one of them */
  const uint8_t *members;              /* another member of the service that has the node, or 0 */
  const char *const *avoid;            /* the service on that node that excludes it, or NULL */
  const bool *has_volumes;             /* nodes that have the service's volumes; NULL: any node will do */
  const char *volume;                  /* for the message: "shop/api-data is on n1" */
  const bool *at_anchor;               /* nodes with the service that it is anchored to; NULL: it has no anchor */
  const char *anchor;                  /* for the message: "db is on n1" */
  const bool *has_services;            /* nodes with the services of its labels orca.service/NAME; NULL: it has none */
  const char *only;                    /* the only node that it may run on now; NULL: any */
  uint32_t foreign;                    /* architectures on which its images do not run, as in architecture.h */
  bool accepts_faults;                 /* set by place.c alone */
  const struct place_node **preferred; /* previous_nodes.h; the last one is tried first */
  size_t preferred_count;
  /* The node of the table's last decision, if that was for this request and the only change since is that instance; else NULL. */
  const struct place_node *previous;
};

struct place_verdict {
  const char *node; /* borrowed from the table */
  bool chosen, fits;
  char reason[PLACE_TEXT];
};

struct place_answer {
  struct place_node *node;     /* NULL: nothing fits */
  char reason[2 * PLACE_TEXT]; /* why the instance stays pending; "" when there is a node */
  struct place_verdict verdicts[PLACE_VERDICTS];
  size_t verdict_count;
};

/* Labels that say what runs on a node: orca.service/NAME = "true". */
#define PLACE_SERVICE_LABEL "orca.service/"
const char *place_label_service(const Model__Pair *label); /* its NAME; NULL for any other label */

/* Whether the node may run services of the project, by `projects` of its [[node]]. */
bool place_node_allows(const struct place_node *node, const char *project);

void place_instance(const struct place_table *table, const struct place_request *request, struct place_answer *ret);
/* The exact best fit among the nodes without a fault, from a pass over all; NULL: none fits. It uses no earlier decision, and does not count as one.
 */
struct place_node *place_exact(const struct place_table *table, const struct place_request *request);
/* Returns the share of the node's CPU and memory that would be requested with the instance, in thousandths. */
uint32_t place_fullness(const struct place_node *node, const struct place_need *need);

/* Returns whether the node has the name and labels that the placement, which may be NULL, asks for. */
bool place_node_matches(const struct place_node *node, const Model__Placement *placement);

#endif
