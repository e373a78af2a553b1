/* The desired state of a node's agent: first all instances that are assigned to it, then changes.
 *
 * Only the names of changed instances are stored; their state is read from the cache when it can be sent. So several changes to one instance become
 * one entry of the next message, and memory is bounded by the number of instances. A full state that exceeds one message is sent in parts; changes to
 * instances that were already sent go before the next part. Threads: one owner; no I/O, no clock. */
#ifndef ORCA_APISERVER_DESIRED_STATE_H
#define ORCA_APISERVER_DESIRED_STATE_H

#include <stdbool.h>

#include "common/spec/ids.h"
#include "common/spec/node_config.h"
#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

#define API_DESIRED_BYTES ((size_t)1 << 20) /* a message ends with the assignment that exceeds this */

struct api_desired {
  char node[64];
  const struct node_config *config; /* of this master, for the ports in URLs; may be NULL */
  struct api_smap dirty;            /* PROJECT/NAME.NUMBER of what may have changed */
  bool full;                        /* the full state, or the rest of it, is still to be sent */
  uint32_t part;                    /* of the full state: the next one */
  char after[KEY_MAX];              /* with `part`: the last instance of the previous one */
  bool cluster;                     /* policy or log rotation has changed */
  bool overlay;                     /* nodes, networks or masters have changed */
  bool volume_tasks;                /* the node's may have changed */
};

void api_desired_init(struct api_desired *d, const char *node); /* starts with the full state */
void api_desired_fini(struct api_desired *d);
/* Marks an instance that is, was or will be assigned to this node as changed. */
void api_desired_mark(struct api_desired *d, const char *instance);
bool api_desired_pending(const struct api_desired *d);
/* Returns the next message. It borrows from the cache: send and free it before the cache changes. */
Node__DesiredState *api_desired_build(const struct api_desired *d, const struct api_cache *cache);
void api_desired_free(Node__DesiredState *state);
/* Call it after the message was sent: removes its changes. */
void api_desired_sent(struct api_desired *d, const Node__DesiredState *state);

#endif
