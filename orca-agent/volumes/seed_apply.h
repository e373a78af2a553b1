/* Brings the files of a seed into a volume, and later its changes: all of them, or none.
 *
 * The file SPEC_SEED_STATE says what earlier deploys have put there. The changes are left out when a container has changed or removed one of those
 * files, or has made one that the seed now has with other content. What containers have added stays. An update that was interrupted is completed by
 * the next one. Threads: any; blocks, and locks the volume's top against other updates. */
#ifndef ORCA_AGENT_VOLUMES_SEED_APPLY_H
#define ORCA_AGENT_VOLUMES_SEED_APPLY_H

#include "common/err.h"
#include "proto/model.pb-c.h"

enum seed_result {
  SEED_FAILED = -1,
  SEED_APPLIED,  /* now or earlier */
  SEED_SKIPPED,  /* another service has brought in a newer version */
  SEED_CONFLICT, /* nothing was changed */
};

/* top: the volume. contents: a folder in which the file "N" has the content of order->files[N]; these have one entry for each path, with the hash of
 * the whole file. err says why it has failed, or what the conflict is. */
enum seed_result seed_apply(int top, int contents, const Model__SeedOrder *order, struct err *err);

#endif
