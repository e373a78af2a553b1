/* Reports checkpoints in the record of a deploy. Threads: the loop's. */
#ifndef ORCA_APISERVER_CHECKPOINTS_CHECKPOINT_NOTES_H
#define ORCA_APISERVER_CHECKPOINTS_CHECKPOINT_NOTES_H

#include "orca-apiserver/state/records.h"

/* For a deploy that ends: names its checkpoints and the data that they lack, and after a failure the command that restores them. */
void checkpoint_notes_add(const struct api_cache *cache, Model__Deploy *deploy);

#endif
