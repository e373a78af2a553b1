/* Contents of mounted files in the store: which are in use, how much a project stores, and which are deleted. Threads: pure functions of the cache;
 * they add to a transaction. */
#ifndef ORCA_APISERVER_STORED_FILES_H
#define ORCA_APISERVER_STORED_FILES_H

#include "common/spec/spec.h"
#include "common/storec/storec.h"
#include "orca-apiserver/state/cache.h"

#define API_PROJECT_FILES_MAX ((uint64_t)64 << 20)    /* bytes of all files that a project's revisions name, each counted once */
#define API_PROJECT_MODULES_MAX ((uint64_t)256 << 20) /* the same for the parts of WebAssembly modules and large files, which are counted apart */

/* Adds an error for each WebAssembly service whose module is missing, for what an agent would not understand, and for each project whose files exceed
 * the limit even without unused revisions, with the largest services. */
void api_files_check(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults);
/* Deletes the oldest revisions of these projects until the files of the set fit. */
void api_files_make_room(const struct api_cache *cache, const struct spec_set *set, struct storec_txn *txn);
/* Deletes files that no revision uses and no upload keeps, considering what txn deletes and the set (may be NULL) adds. Call it last. */
void api_files_sweep(const struct api_cache *cache, const struct spec_set *set, struct storec_txn *txn);

#endif
