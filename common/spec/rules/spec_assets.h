/* [[service.assets]]: the names of their files, and which may share a folder. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SPEC_ASSETS_H
#define ORCA_COMMON_SPEC_SPEC_ASSETS_H

#include "common/spec/spec_table.h"
#include "proto/model.pb-c.h"

/* The last part of its URL: the file's name in the target. */
void spec_asset_file_name(const Model__Asset *asset, char out[256]);
/* Adds a fault for two assets that would be the same file, and for an asset whose target is that of a mount or volume. */
void spec_check_asset_targets(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec);

#endif
