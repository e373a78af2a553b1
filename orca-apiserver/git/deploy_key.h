/* The SSH key with which the master reads the infra repository: Ed25519, sealed in the store. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_KEY_H
#define ORCA_APISERVER_DEPLOY_KEY_H

#include "orca-apiserver/rest/api.h"

#define DEPLOY_KEY_TEXT_MAX ((size_t)4096)

/* Makes a pair: the line for the git host ("ssh-ed25519 AAAA… COMMENT"), and below it the private key as OpenSSH reads it. The caller wipes `to`. */
int deploy_key_make(const char *comment, struct buf *to, struct err *err);
int deploy_key_put(const struct api *api, const struct buf *pair, struct storec_txn *txn, struct err *err);
/* Append one part of the stored pair; nothing when there is none. The caller wipes the private one. */
int deploy_key_public(const struct api *api, struct buf *to, struct err *err);
int deploy_key_private(const struct api *api, struct buf *to, struct err *err);
/* The private key with which the repository of the spec's [service.build] is read. */
int deploy_key_for_build(const struct api *api, const Model__ServiceSpec *spec, struct buf *to, struct err *err);

#endif
