/* The master keys and their rotation.
 *
 *   KEY_DIR/apiserver/master.key        64 hex digits: 256 bits
 *   KEY_DIR/apiserver/master.key.next   created by a rotation, before anything is encrypted with it
 *
 * A key's id is a part of its hash. Each record has the id of its key, and the record /secrets/key, written in the same transaction as all
 * re-encrypted records, names the current key. So after an interruption at any time, the two files contain the key, and the store says which one:
 *
 *   files                        /secrets/key     interrupted             next step
 *   master.key                   master.key       no rotation             -
 *   master.key, master.key.next  master.key       before the transaction  the next rotation replaces master.key.next
 *   master.key, master.key.next  master.key.next  after it                master.key.next is renamed to master.key
 *
 * A transaction of a process that died, or that timed out, may still be committed. So a rotation first rewrites /secrets/key, on which all other such
 * transactions are conditioned; while there is a next key, each new value rewrites it too. Threads: the loop's. Blocking I/O of two small files. */
#ifndef ORCA_APISERVER_KEYRING_H
#define ORCA_APISERVER_KEYRING_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/crypto/crypto.h"
#include "common/err.h"

#define KEYRING_ID_LEN 16

struct keyring_key {
  bool there;
  char id[KEYRING_ID_LEN + 1];
  uint8_t key[CRYPTO_KEY_LEN];
};
struct keyring {
  char dir[PATH_MAX - 32]; /* KEY_DIR/apiserver */
  struct keyring_key master, next;
  bool rotating;    /* this process is rotating the key: nothing else is encrypted */
  unsigned sealing; /* transactions in flight with new values: no rotation starts */
};

/* Reads the keys. Without master.key the keyring is empty. -1: the file is invalid, or other users can read it. */
int keyring_open(struct keyring *ring, const char *key_dir, struct err *err);
void keyring_wipe(struct keyring *ring);
/* NULL: the key is missing. */
const struct keyring_key *keyring_find(const struct keyring *ring, const char *id);
/* The key for new records: the store's current one ("": none yet, use master.key). */
const struct keyring_key *keyring_current(const struct keyring *ring, const char *current, struct err *err);
void keyring_name_key(struct keyring_key *key); /* sets `id` and `there` for its bytes */
/* Keeps a key from another master, if it is the store's current one: as master.key if there is none, else as master.key.next, to be activated. */
int keyring_take(struct keyring *ring, const struct keyring_key *key, const char *current, struct err *err);
/* Writes KEY_DIR/apiserver/NAME, readable by its owner: whole or not at all, and durable when it returns. */
int keyring_put_file(const struct keyring *ring, const char *name, const void *data, size_t len, struct err *err);
/* Writes a new master.key.next and syncs it. One that exists may be a retired key, and is replaced: nothing may be encrypted with it, also by a
 * transaction that can still be committed. */
int keyring_make_next(struct keyring *ring, struct err *err);
int keyring_drop_next(struct keyring *ring, struct err *err); /* under the same condition */
/* Call it with the store's current key: if that is master.key.next, it is renamed to master.key. -1: the key is used, but renaming failed. */
int keyring_activate_next(struct keyring *ring, const char *current, struct err *err);

#endif
