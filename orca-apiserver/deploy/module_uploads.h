/* Parts of WebAssembly modules and large files, and other files, that are sent ahead of their deploy because they exceed one request.
 *
 * A part is stored like any file. The empty record /files/uploads/PROJECT/SHA256/EXPIRY_MS keeps it until a deploy uses it or the time has passed,
 * and proves that the project has had its content: a hash alone gives no access. Threads: pure functions of the cache; they add to a transaction. */
#ifndef ORCA_APISERVER_MODULE_UPLOADS_H
#define ORCA_APISERVER_MODULE_UPLOADS_H

#include "common/spec/rules/spec_files.h"
#include "common/spec/spec.h"
#include "common/storec/storec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

#define KEY_UPLOADS KEY_FILES "uploads/"
#define API_UPLOAD_KEPT_MS (INT64_C(3600) * 1000)
#define API_UPLOADS_MAX SPEC_UPLOADS_MAX

bool api_upload_exists(const struct api_cache *cache, const char *project, const char *sha256);
/* Whether a deploy of the project may name the part without sending it: it was uploaded, or a revision of the project has it. */
bool api_part_is_known(const struct api_cache *cache, const char *project, const char *sha256);
/* Stores the part for the project. ERR_BUSY: too many wait for a deploy. ring: as for sealed_files_put(). */
int api_upload_put(const struct api_cache *cache, const struct keyring *ring, const char *project, const struct spec_file *part, int64_t now_ms,
                   struct storec_txn *txn, struct err *err);
/* Deletes the records that have expired, and those whose parts the set (may be NULL) uses. Returns their number. api_files_sweep() then deletes the
 * parts that nothing else keeps. */
size_t api_uploads_release(const struct api_cache *cache, const struct spec_set *set, int64_t now_ms, struct storec_txn *txn);

struct api_upload {
  char project[64], sha256[65];
  int64_t expires_ms;
};
/* False: the key is that of a file. */
bool api_upload_from_key(const char *key, struct api_upload *ret);

/* An array with the hashes of the parts that revisions have, at most `most`. The caller owns it. */
json_t *api_stored_parts(const struct api_cache *cache, size_t most);

#endif
