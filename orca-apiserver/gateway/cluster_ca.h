/* The cluster's CA, which signs the API's certificates.
 *
 * The first one is in files: KEY_DIR/ca.pem and KEY_DIR/apiserver/ca.key. One that has replaced it is an internal secret with key and certificate, so
 * that one transaction changes it on all masters, also on those that are down, and backups of the state contain it. The secret's name is the
 * certificate's SHA-256, which is so known without the master key. Threads: the loop's. Blocking I/O of small files. */
#ifndef ORCA_APISERVER_CLUSTER_CA_H
#define ORCA_APISERVER_CLUSTER_CA_H

#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rest/api.h"

#define SECRETS_OF_CA ".ca"
#define KEY_CLUSTER_CA KEY_SECRETS SECRETS_OF_CA "/"

const char *cluster_ca_replacement(const struct api_cache *cache); /* its SHA-256, borrowed; NULL: the cluster has its first CA */
int cluster_ca_certificate(const struct api *api, char out[API_CA_MAX], struct err *err); /* PEM */
int cluster_ca_key(const struct api *api, struct buf *pem, struct err *err);              /* the caller wipes it */
/* Returns when the CA expires. Reads it only once after each change. 0: it cannot be read, and err says why. */
int64_t cluster_ca_expires_ms(struct api *api, struct err *err);
/* Adds a new CA to the transaction. Increment api->keyring.sealing until that has ended. */
int cluster_ca_replace(struct api *api, struct storec_txn *txn, char ret_sha256[65], struct err *err);

#endif
