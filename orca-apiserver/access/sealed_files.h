/* Encrypts mounted files with credentials for the store. The data keys are internal secrets, so a rotation of the master key need not rewrite the
 * files. Each master key gets a data key of its own: a retired one cannot decrypt later files. Threads: the loop's; pure functions of cache and
 * keyring. */
#ifndef ORCA_APISERVER_ACCESS_SEALED_FILES_H
#define ORCA_APISERVER_ACCESS_SEALED_FILES_H

#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"

#define SEALED_FILES_SCOPE ".files" /* of the data keys */

/* Returns false while a master of an earlier release could not read encrypted files. */
bool sealed_files_are_supported(const struct api_cache *cache);
/* Returns the hashes of the sent files that need encryption, as the keys of an object that the caller owns. */
json_t *sealed_files_select(const struct api_cache *cache, const struct spec_set *set);
/* Returns 1 if it has added the data key to the transaction, which must be committed before a file is encrypted; 0 if the key exists; or -1. */
int sealed_files_prepare(const struct api_cache *cache, const struct keyring *ring, int64_t now_ms, struct storec_txn *txn, struct err *err);

/* Returns whether the store has the file, and has it encrypted if `sealed` is set. */
bool sealed_files_has(const struct api_cache *cache, const struct spec_file *file, bool sealed);
/* Writes the file, or requires that it stays stored. ring: NULL for a file that needs no encryption. */
int sealed_files_put(const struct api_cache *cache, const struct keyring *ring, const struct spec_file *file, struct storec_txn *txn,
                     struct err *err);
/* Decrypts a stored record in place. An unencrypted record stays as it is. */
int sealed_files_open(const struct api_cache *cache, const struct keyring *ring, const char *sha256, Model__File *record, struct err *err);

#endif
