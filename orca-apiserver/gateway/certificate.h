/* Signs certificates for the proxies, which accept the API's connections from other machines, with the cluster's CA. Only this process can read the
 * CA's key (gateway/cluster_ca.h). The key is in memory only while a certificate is signed.
 *
 * The names come from the store's record of the proxy's node: its name and address, the addresses of [api] listen that don't belong to another node,
 * loopback, orca.DOMAIN, a master's public address, and TLS_MASTER_NAME. Workers get no certificate. Names in the request are ignored. Threads: the
 * loop's. */
#ifndef ORCA_APISERVER_CERTIFICATE_H
#define ORCA_APISERVER_CERTIFICATE_H

#include "common/bus/bus.h"
#include "orca-apiserver/rest/api.h"
#include "proto/node.pb-c.h"

#define API_CERTIFICATE_DAYS 7
#define API_CERTIFICATE_WARN_DAYS 2 /* the proxy renews it when a third of its life is left */
#define API_CERTIFICATE_NAMES_MAX 72

/* Copies the names for a node's certificate to `room` and returns their number. A pure function of the cache. */
size_t api_certificate_names(const struct api_cache *cache, const char *node, char room[API_CERTIFICATE_NAMES_MAX][256]);

/* Appends a file of KEY_DIR; is_private: only its owner may be able to read it. ERR_NOT_FOUND: there is none. */
int api_read_key_file(const struct api *api, const char *name, bool is_private, struct buf *text, struct err *err);

/* Answers the call before it returns. */
void api_certificate_sign(struct api *api, const char *node, struct bus_call *call, const Node__SignCertificate *ask);

#endif
