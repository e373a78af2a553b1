#include "orca-apiserver/helpers/git/encrypted_secrets.h"

#include <unistd.h>

#include "common/json.h"
#include "common/spec/ids.h"
#include "common/toml/toml.h"
#include "orca-apiserver/helpers/git/git.h"

#define SECONDS_MAX 20
#define TEXT_MAX ((size_t)1 << 20)

/* 1: it is not for this key. */
static int decrypt(const json_t *request, struct buf *plain, struct err *err) {
  const char *const argv[] = {"age", "--decrypt", "--identity", "identity", NULL};
  if (!*json_text(request, "key"))
    return err_set(err, ERR_UNPROCESSABLE, "the cluster has no key yet: create one with `orcactl git key`, then encrypt the file for it with `age`");
  if (git_open(json_text(request, "home"), SECONDS_MAX, err) < 0 || home_write("identity", json_text(request, "key"), err) < 0)
    return -1;
  int rc = program_run(argv, json_text(request, "text"), false, plain, err);
  unlink("identity");
  if (rc <= 0)
    return rc;
  err_set(err, ERR_UNPROCESSABLE, "age failed to decrypt the file: encrypt it with --armor for the key from `orcactl git key --project PROJECT`");
  return 1;
}

/* Errors name keys and lines, never values. */
static json_t *read_values(const struct buf *plain, struct err *err) {
  struct toml_doc *doc = toml_parse((const char *)plain->data, plain->len, NULL, NULL);
  json_t *secrets = json_object();
  int rc = doc && secrets ? 0 : err_set(err, ERR_MEMORY, "not enough memory for secrets");
  if (rc == 0 && toml_fault_count(doc))
    rc = err_set(err, ERR_INVALID, "the decrypted content is not TOML: expected lines like NAME = \"value\"");
  const struct toml_value *root = rc == 0 ? toml_root(doc) : NULL;
  for (size_t i = 0; rc == 0 && i < root->table.count; i++) {
    const struct toml_entry *e = &root->table.entries[i];
    if (!spec_secret_name_valid(e->key, e->key_len))
      rc = err_set(err, ERR_INVALID, "line %u: invalid secret name", e->line);
    else if (e->value->type != TOML_STRING || json_object_set_new(secrets, e->key, json_stringn(e->value->string.data, e->value->string.len)) < 0)
      rc = err_set(err, ERR_INVALID, "line %u: %s must be a string", e->line, e->key);
  }
  toml_free(doc);
  if (rc == 0)
    return secrets;
  json_decref(secrets);
  return NULL;
}

json_t *encrypted_secrets_read(const json_t *request) {
  struct err err;
  struct buf plain = BUF_INIT(TEXT_MAX);
  int rc = decrypt(request, &plain, &err);
  json_t *secrets = rc == 0 ? read_values(&plain, &err) : NULL;
  buf_wipe(&plain);
  return secrets ? json_pack("{s:o}", "secrets", secrets) : json_pack("{s:s, s:b}", "error", err.msg, "wrong_key", rc > 0);
}
