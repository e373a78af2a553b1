/* Encrypts the sync records, so that a web server that serves the volume cannot disclose them, even as root.
 *
 * The key must travel with backups and moves, and must be neither a file's content nor its name. It is therefore encoded in the target of the link
 * .orca-seed.key, with "./" for a 0 bit and ".//" for a 1 bit. The link resolves to .orca-seed, because a dangling link fails the chown in many
 * entrypoints. Code that runs in a container can read the key, so records are not authenticated.
 *
 * An encrypted file is a seed_cipher_header followed by XChaCha20 ciphertext. Threads: any; blocks. */
#ifndef ORCA_AGENT_VOLUMES_SEED_CIPHER_H
#define ORCA_AGENT_VOLUMES_SEED_CIPHER_H

#include "common/err.h"
#include "common/spec/seed/seed_manifest.h"

struct seed_key {
  bool is_saved;
  uint8_t bytes[32];
};

struct seed_cipher_header {
  uint8_t magic[8], nonce[24];
};

enum seed_cipher_mode { SEED_PLAIN, SEED_ENCRYPT, SEED_DECRYPT };

/* Generates a key if the volume has no valid one. */
int seed_key_load(int top, struct seed_key *ret, struct err *err);
int seed_key_save(int top, struct seed_key *key, const struct seed_entry *owner, struct err *err);

/* Encrypts `data` in place and writes it with a header. Sets errno on failure. */
int seed_cipher_write(const struct seed_key *key, int fd, void *data, size_t size);
/* Decrypts a whole file in place. Returns the size of its header, or 0 if it is not encrypted. */
size_t seed_cipher_open(const struct seed_key *key, void *file, size_t size);
/* Copies up to `limit` bytes of plaintext between regular files, and returns their SHA-256 in `out`. Sets errno on failure. */
int seed_cipher_copy(const struct seed_key *key, enum seed_cipher_mode mode, int from, int to, uint64_t limit, char out[65]);

#endif
