/* The cluster's own keys on several masters: master.key, which encrypts the secrets, and the CA's key.
 *
 * A master finds both in its record (/masters/NAME), sealed to the public key of its apiserver: a master that lets it join writes them, and a
 * rotation replaces master.key there in the transaction that encrypts the secrets anew. Threads: the loop's. Blocking I/O of small files. */
#ifndef ORCA_APISERVER_MASTER_KEYS_H
#define ORCA_APISERVER_MASTER_KEYS_H

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/records.h"

struct api;

/* Seals both keys of this master for the one with `to->gateway_key`. The fields are allocated; pb_free() frees them. */
int master_keys_seal(const struct api *api, Model__Master *to, struct err *err);
/* Adds the masters' records to the transaction of a rotation, with its new key. */
int master_keys_rotate(const struct api *api, const struct keyring_key *key, struct storec_txn *txn, struct err *err);
/* Seals the current key in a copy of a record that may have another one, if this master has that key. */
int master_keys_renew(const struct api_cache *cache, const struct keyring *ring, Model__Master *master, struct err *err);
/* Gives a copy of a record this key of its apiserver, and seals the cluster's keys for it. If this master lacks them, another one renews the record.
 */
void master_keys_set_gateway_key(const struct api *api, Model__Master *master, const char *key);
/* Call it when this master's own record or the current key may have changed: writes the keys that KEY_DIR/apiserver lacks. */
int master_keys_take(struct api *api, struct err *err);
/* Deletes a master.key.next that is the retired key of this master's record, as earlier releases left it. Call it between revisions. */
int master_keys_drop_retired(struct api *api, struct err *err);

#endif
