/* The state that the modules of this directory share. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_CONTEXT_H
#define ORCA_AGENT_VOLUMES_VOLUME_CONTEXT_H

#include "orca-agent/context.h"

struct volume_context {
  struct agent_context *agent;
  struct image_volumes *image_volumes;
  void (*pauses_changed)(void *arg); /* a pause of containers is about to begin, or has ended */
  void *arg;

  struct prune_guard *prune_guard;
  struct copy_notes *copy_notes;
  struct volume_list *list;
  struct volume_tasks *tasks;
  struct volume_hold *holds;
  struct volume_pause *pauses;
  struct volume_sizes *sizes; /* NULL until it is needed */
  struct seed_upload *seed_uploads;
  struct seed_sync *seed_syncs;
};

#endif
