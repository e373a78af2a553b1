/* The files that specs carry: those of mounts from the infra directory, and those of volumes' seeds. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SPEC_FILES_H
#define ORCA_COMMON_SPEC_SPEC_FILES_H

#include <stdbool.h>

#include "common/spec/spec.h"
#include "common/spec/spec_table.h"

#define SPEC_FILE_PARTS_MAX 80       /* of one file, each of SPEC_FILE_MAX bytes */
#define SPEC_UPLOADS_MAX 256u        /* files and parts of one project that wait for a deploy */
#define SPEC_SEED_STATE ".orca-seed" /* SeedState, at the top of a volume */
#define SPEC_SEED_INITIAL "initial"  /* the version of a directory that was uploaded without one */
#define SPEC_SEED_MISSING "the files of this revision are not in the volume"
#define SPEC_SEEDS_DIFFER "volume %s has a different seed in %s: use the same `seed` everywhere, or use two volumes"

/* The nth list of files of a spec: those of its seeds, its mounts and its sidecars' mounts. false: there are no more. */
struct spec_file_list {
  Model__MountFile *const *files; /* borrowed from the spec */
  size_t count;
  bool is_module;
};
bool spec_file_list(const Model__ServiceSpec *spec, size_t n, struct spec_file_list *ret);
/* Whether the nth entry has a part of a WebAssembly module, or of a file that is larger than SPEC_FILE_MAX. */
bool spec_file_is_part(const struct spec_file_list *list, size_t n);
bool spec_has_part(const Model__ServiceSpec *spec, const char *sha256);
/* An object whose keys are the hashes of all parts in the set. The caller owns it. */
json_t *spec_set_parts(const struct spec_set *set);

/* Whether its seed's folder was not there when the spec was read: a new volume begins empty, and one that exists stays as it is. */
bool spec_seed_is_absent(const Model__Volume *volume);
/* Whether both have seeds, and these are different folders. */
bool spec_seeds_differ(const Model__Volume *a, const Model__Volume *b);
/* Whether it has a seed whose files are not in the spec: orcactl sends them to the node. */
bool spec_seed_is_streamed(const Model__Volume *volume);
/* Returns what identifies the seed's files: their digest if the spec lists them, or else `seed_version`. The caller frees it. */
char *spec_seed_version(const Model__Volume *volume);
spec_check_fn spec_check_seed_version;
/* The first key of the spec's volumes and mounts that needs NodeVolumes.seeds of its agent. NULL: it has none. */
const char *spec_needs_seeds(const Model__ServiceSpec *spec);

/* ---- inside of common/spec ---- */

extern const struct spec_table spec_mount_file_table, spec_seed_file_table;
spec_check_fn spec_check_seed, spec_check_subpath;
/* Compares the set's last service with those before it: whichever names a volume without its seed gets that too, since any may be the first to
 * start. Different seeds are a fault at `table`. */
void spec_share_seeds(struct spec_reader *r, const struct toml_value *table, struct spec_set *set);
void spec_finish_file(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_mount_file(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_volume(struct spec_reader *r, const struct toml_value *table, void *target);

/* Returns the advice for a node's reason why a directory was not synced. */
const char *spec_seed_remedy(const char *reason);
/* Returns whether the file's name suggests credentials. Such a file is never stored unencrypted, and previews without secrets omit it. */
bool spec_file_is_sensitive(const char *path);

#endif
