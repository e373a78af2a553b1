/* The files that specs carry: those of mounts from the infra directory, and those of volumes' seeds. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SPEC_FILES_H
#define ORCA_COMMON_SPEC_SPEC_FILES_H

#include <stdbool.h>

#include "common/spec/spec.h"
#include "common/spec/spec_table.h"

#define SPEC_FILE_PARTS_MAX 80       /* of one file, each of SPEC_FILE_MAX bytes */
#define SPEC_SEED_STATE ".orca-seed" /* SeedState, at the top of a volume */

/* The nth list of files of a spec: those of its mounts, its sidecars' mounts and its seeds. false: there are no more. */
struct spec_file_list {
  Model__MountFile *const *files; /* borrowed from the spec */
  size_t count;
  const Model__Mount *mount; /* NULL: it is a seed's */
};
bool spec_file_list(const Model__ServiceSpec *spec, size_t n, struct spec_file_list *ret);
/* Whether the nth entry has a part of a file that is larger than SPEC_FILE_MAX. */
bool spec_file_is_part(const struct spec_file_list *list, size_t n);
/* Whether it has a seed whose files are not in the spec: orcactl sends them to the node while the volume is filling. */
bool spec_seed_is_streamed(const Model__Volume *volume);
/* The first key of the spec's volumes and mounts that needs NodeVolumes.seeds of its agent. NULL: it has none. */
const char *spec_needs_seeds(const Model__ServiceSpec *spec);

/* ---- inside of common/spec ---- */

extern const struct spec_table spec_mount_file_table, spec_seed_file_table;
spec_check_fn spec_check_seed, spec_check_subpath;
void spec_finish_file(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_mount_file(struct spec_reader *r, const struct toml_value *table, void *target);
void spec_finish_volume(struct spec_reader *r, const struct toml_value *table, void *target);

#endif
