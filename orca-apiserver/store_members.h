/* Makes the store's members follow the masters' records: adds the stores of new masters and witnesses, and tells the others a changed address or key.
 *
 * Every apiserver does this; the store takes the same change more than once. Members leave only by `orcactl master rm`.
 * With several members, it also polls their connectivity for state/store_voters.h. Threads: the loop's. */
#ifndef ORCA_APISERVER_STORE_MEMBERS_H
#define ORCA_APISERVER_STORE_MEMBERS_H

#include "orca-apiserver/rest/api.h"

struct store_members {
  struct api *api;
  struct loop_timer again, poll;
  bool asking, polling;
};

void store_members_init(struct store_members *m, struct api *api);
void store_members_fini(struct store_members *m);  /* after the store's client is freed */
void store_members_check(struct store_members *m); /* call it when the store is connected, and when a master's record has changed */

#endif
