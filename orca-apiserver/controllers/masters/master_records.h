/* Keeps in the records of all masters what they must know of each other, whichever release has written them and whichever masters have left since:
 * the current master key (gateway/master_keys.h), and the hosts of [api] listen that stand for all masters (access/api_addresses.h).
 *
 * Every master does this; of two that see the same gap, one transaction conflicts. Threads: the loop's. */
#ifndef ORCA_APISERVER_MASTER_RECORDS_H
#define ORCA_APISERVER_MASTER_RECORDS_H

#include "orca-apiserver/rest/api.h"

void master_records_open(struct api *api); /* sets api->master_records */
/* Call it when a master's record, the current key or cluster.toml has changed. Takes NULL. */
void master_records_changed(struct master_records *records);

#endif
