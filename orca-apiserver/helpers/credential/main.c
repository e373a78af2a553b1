/* Hashes passwords and checks passkeys. README.md describes the input and output. */
#include <errno.h>
#include <fido.h>
#include <sodium.h>
#include <stdio.h>

#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/packages/version.h"
#include "orca-apiserver/helpers/credential/passkey.h"

/* The passes and memory of the second option in RFC 9106, section 4. */
#define ARGON2_PASSES 3
#define ARGON2_BYTES ((size_t)64 << 20)

static json_t *hash_password(const char *password) {
  char hash[crypto_pwhash_argon2id_STRBYTES];
  if (crypto_pwhash_argon2id_str(hash, password, strlen(password), ARGON2_PASSES, ARGON2_BYTES) < 0)
    return NULL;
  return json_pack("{s:s}", "hash", hash);
}

static json_t *verify_password(const char *password, const char *hash) {
  if (!*hash) { /* takes as long as for an existing user */
    AUTO_JSON json_t *unused = hash_password(password);
    return unused ? json_false() : NULL;
  }

  errno = 0;
  if (crypto_pwhash_argon2id_str_verify(hash, password, strlen(password)) == 0)
    return json_pack("{s:s}", "hash", hash);
  return errno == ENOMEM ? NULL : json_false();
}

static json_t *or_false(json_t *result) {
  return result ? result : json_false();
}

static json_t *run_task(const json_t *request) {
  const char *task = json_text(request, "task");
  if (strcmp(task, "hash-password") == 0)
    return hash_password(json_text(request, "password"));
  if (strcmp(task, "verify-password") == 0)
    return verify_password(json_text(request, "password"), json_text(request, "hash"));
  if (strcmp(task, "register-passkey") == 0)
    return or_false(passkey_register(request));
  if (strcmp(task, "verify-passkey") == 0)
    return or_false(passkey_verify(request));
  return NULL;
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-credential", argc, argv))
    return 0;

  crypto_private_process();
  if (sodium_init() < 0)
    return 1;
  fido_init(0);

  AUTO_JSON json_t *request = json_loadf(stdin, 0, NULL);
  AUTO_JSON json_t *result = run_task(request);
  if (!result) {
    fputs("orca-credential: invalid request, or not enough memory\n", stderr);
    return 1;
  }
  return json_dumpf(result, stdout, JSON_COMPACT | JSON_ENCODE_ANY) < 0 || fflush(stdout) != 0;
}
