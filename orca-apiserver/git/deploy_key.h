/* SSH keys that read repositories and decrypt secrets.enc.toml: Ed25519, sealed in the store. A project may have its own; project "" is the cluster,
 * whose key reads the infra repository. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_KEY_H
#define ORCA_APISERVER_DEPLOY_KEY_H

#include "common/buf.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/records.h"

#define DEPLOY_KEY_TEXT_MAX ((size_t)4096)

/* Makes a pair: the line for the git host ("ssh-ed25519 AAAA… COMMENT"), and below it the private key as OpenSSH reads it. The caller wipes `to`. */
int deploy_key_make(const char *comment, struct buf *to, struct err *err);
int deploy_key_put(const struct api_cache *cache, const struct keyring *ring, const char *project, const struct buf *pair, int64_t now_ms,
                   struct storec_txn *txn, struct err *err);
/* Append one part of the stored pair; nothing when there is none. The caller wipes the private one. */
int deploy_key_public(const struct api_cache *cache, const struct keyring *ring, const char *project, struct buf *to, struct err *err);
int deploy_key_private(const struct api_cache *cache, const struct keyring *ring, const char *project, struct buf *to, struct err *err);
/* The private key with which the repository of the spec's [service.build] is read: the project's, or the cluster's if it was given for this
 * repository. */
int deploy_key_for_build(const struct api_cache *cache, const struct keyring *ring, const Model__ServiceSpec *spec, struct buf *to, struct err *err);

#endif
