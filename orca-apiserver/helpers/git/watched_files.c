#include "orca-apiserver/helpers/git/watched_files.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/context/ignore.h"
#include "common/crypto/crypto.h"
#include "common/json.h"

void watched_files_digest(const json_t *request, const char *tree, size_t len, char out[WATCHED_DIGEST_MAX]) {
  const char *context = json_text(request, "context"), *dockerfile = json_text(request, "dockerfile");
  char *always = xasprintf("./%s/%s\n./%s/%s" IGNORE_FILE "\n./%s/" IGNORE_FILE, context, dockerfile, context, dockerfile, context);
  struct ignore patterns = {0};
  struct crypto_sha256 hash;
  uint8_t digest[32];
  json_each(pattern, json_object_get(request, "watch")) ignore_read(&patterns, json_as_text(pattern), strlen(json_as_text(pattern)));
  ignore_read(&patterns, always, strlen(always));
  free(always);
  crypto_sha256_start(&hash);
  for (const char *record = tree; record < tree + len; record += strlen(record) + 1) { /* "MODE TYPE OBJECT\tPATH" */
    const char *tab = strchr(record, '\t');
    bool submodule = strncmp(record, "160000 ", 7) == 0;
    if (tab && (ignore_matches(&patterns, tab + 1) || (submodule && ignore_may_differ_below(&patterns, tab + 1))))
      crypto_sha256_add(&hash, record, strlen(record) + 1);
  }
  crypto_sha256_end(&hash, digest);
  crypto_hex(digest, sizeof digest, out);
  ignore_free(&patterns);
}
