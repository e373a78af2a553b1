/* The hostnames in egress rules: their IP addresses, and when to resolve them. Times are in nanoseconds. Threads: the owner's; no I/O. */
#ifndef ORCA_AGENT_NETWORK_EGRESS_NAMES_H
#define ORCA_AGENT_NETWORK_EGRESS_NAMES_H

#include "common/loop.h"
#include "common/spec/spec.h"

#define EGRESS_NAMES_MAX ((size_t)256) /* for allow, and again for deny */
#define EGRESS_ADDRESSES_MAX 64        /* per hostname */
#define EGRESS_ADDRESS_VALID (3600 * NS_PER_SEC)
#define EGRESS_LOOKUP_EVERY (30 * NS_PER_SEC)

struct egress_name {
  char text[SPEC_EGRESS_HOST];
  bool denied;
  struct {
    uint32_t address;
    int64_t found;
  } list[EGRESS_ADDRESSES_MAX];
  size_t count;
  int64_t due;            /* of the next lookup */
  int64_t used;           /* when a rule last needed it */
  unsigned empty_results; /* consecutive */
  bool resolving;
  bool failed;   /* the last lookup did not determine whether the hostname exists */
  bool answered; /* it has resolved, or repeatedly had no address */
};

struct egress_names {
  struct egress_name list[2 * EGRESS_NAMES_MAX];
  size_t count;
};

/* Finds or adds the hostname. Returns NULL if its quota is full. */
struct egress_name *egress_names_use(struct egress_names *names, const char *text, bool denied, int64_t now);

/* Returns the hostname that is due first, or NULL if there are none. */
struct egress_name *egress_names_next(struct egress_names *names);

/* Records the output of resolve_tool.h (NULL if the lookup failed), and schedules the next lookup. */
void egress_name_resolved(struct egress_name *name, const char *output, int64_t now);

/* Returns whether the hostname could have any address, because lookups fail and no recent address is known. */
bool egress_name_is_unknown(const struct egress_name *name, int64_t now);

#endif
