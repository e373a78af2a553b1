#include "orca-agent/volumes/seed_cipher.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/seed/seed_scan.h"

#define KEY_LINK SPEC_SEED_STATE ".key"
#define KEY_BITS ((size_t)256)
#define TARGET_MAX (3 * KEY_BITS + sizeof SPEC_SEED_STATE)
#define MAGIC "\0orcase1"
#define BLOCK 64

static bool decode_key(const char *target, struct seed_key *key) {
  for (size_t bit = 0; bit < KEY_BITS; bit++) {
    if (strncmp(target, "./", 2) != 0)
      return false;

    bool is_set = target[2] == '/';
    key->bytes[bit / 8] |= (uint8_t)(is_set << bit % 8);
    target += is_set ? 3 : 2;
  }
  return true;
}

int seed_key_load(int top, struct seed_key *ret, struct err *err) {
  if (sodium_init() < 0)
    return err_set(err, ERR_INTERNAL, "libsodium cannot be initialized");

  char target[TARGET_MAX] = "";
  if (readlinkat(top, KEY_LINK, target, sizeof target - 1) < 0 && errno != ENOENT && errno != EINVAL)
    return err_errno(err, errno, KEY_LINK);

  *ret = (struct seed_key){0};
  ret->is_saved = decode_key(target, ret);
  return ret->is_saved ? 0 : crypto_random(ret->bytes, sizeof ret->bytes, err);
}

int seed_key_save(int top, struct seed_key *key, const struct seed_entry *owner, struct err *err) {
  if (key->is_saved)
    return 0;

  char target[TARGET_MAX], *end = target;
  for (size_t bit = 0; bit < KEY_BITS; bit++)
    end = mempcpy(end, ".//", (key->bytes[bit / 8] >> bit % 8 & 1) ? 3 : 2);
  memcpy(end, SPEC_SEED_STATE, sizeof SPEC_SEED_STATE);

  if (unlinkat(top, KEY_LINK, 0) < 0 && errno != ENOENT)
    return err_errno(err, errno, KEY_LINK);
  if (symlinkat(target, top, KEY_LINK) < 0)
    return err_errno(err, errno, KEY_LINK);
  if (fchownat(top, KEY_LINK, owner->uid, owner->gid, AT_SYMLINK_NOFOLLOW) < 0)
    return err_errno(err, errno, KEY_LINK);
  if (fsync(top) < 0)
    return err_errno(err, errno, KEY_LINK);

  key->is_saved = true;
  return 0;
}

static void apply_stream(const struct seed_key *key, const struct seed_cipher_header *header, uint64_t offset, uint8_t *data, size_t size) {
  assert(offset % BLOCK == 0);
  crypto_stream_xchacha20_xor_ic(data, data, size, header->nonce, offset / BLOCK, key->bytes);
}

static int write_header(int fd, struct seed_cipher_header *ret) {
  memcpy(ret->magic, MAGIC, sizeof ret->magic);
  randombytes_buf(ret->nonce, sizeof ret->nonce);
  return file_write_all(fd, ret, sizeof *ret);
}

int seed_cipher_write(const struct seed_key *key, int fd, void *data, size_t size) {
  assert(key->is_saved);
  struct seed_cipher_header header;
  if (write_header(fd, &header) < 0)
    return -1;

  apply_stream(key, &header, 0, data, size);
  return file_write_all(fd, data, size);
}

size_t seed_cipher_open(const struct seed_key *key, void *file, size_t size) {
  const struct seed_cipher_header *header = file;
  if (size < sizeof *header || memcmp(header->magic, MAGIC, sizeof header->magic) != 0)
    return 0;

  apply_stream(key, header, 0, (uint8_t *)file + sizeof *header, size - sizeof *header);
  return sizeof *header;
}

int seed_cipher_copy(const struct seed_key *key, enum seed_cipher_mode mode, int from, int to, uint64_t limit, char out[65]) {
  if (mode == SEED_PLAIN)
    return seed_hash_copy(from, to, limit, out);

  struct seed_cipher_header header = {0};
  if (mode == SEED_ENCRYPT && write_header(to, &header) < 0)
    return -1;
  if (mode == SEED_DECRYPT && read(from, &header, sizeof header) < 0)
    return -1;

  uint8_t piece[1 << 16], digest[32];
  struct crypto_sha256 hash;
  crypto_sha256_start(&hash);

  /* Only the last read of a regular file is short. */
  for (uint64_t offset = 0; offset < limit; offset += sizeof piece) {
    ssize_t n = read(from, piece, limit - offset < sizeof piece ? limit - offset : sizeof piece);
    if (n < 0)
      return -1;

    if (mode == SEED_ENCRYPT)
      crypto_sha256_add(&hash, piece, (size_t)n);
    apply_stream(key, &header, offset, piece, (size_t)n);
    if (mode == SEED_DECRYPT)
      crypto_sha256_add(&hash, piece, (size_t)n);

    if (file_write_all(to, piece, (size_t)n) < 0)
      return -1;
    if ((size_t)n < sizeof piece)
      break;
  }

  crypto_sha256_end(&hash, digest);
  crypto_hex(digest, sizeof digest, out);
  return 0;
}
