/* What a spec means for a VOLUME of its image (docs/reference/volumes.md). Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_RULES_SPEC_IMAGE_VOLUMES_H
#define ORCA_COMMON_SPEC_RULES_SPEC_IMAGE_VOLUMES_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

#define IMAGE_VOLUME_KEPT_MS (INT64_C(7) * 86400000)

/* Returns whether Docker has generated this volume name. Such a copy has the same name in its record and in Docker. */
bool image_volume_is_anonymous(const char *name);
bool image_volume_same_path(const char *a, const char *b);
/* Returns whether both are the same VOLUME of one service, in any of its instances. */
bool image_volume_same_mount(const Model__ImageVolume *a, const Model__ImageVolume *b);

/* Only a mount at exactly its path replaces a VOLUME. The result is borrowed, or NULL. */
const Model__Volume *spec_volume_at(const Model__ServiceSpec *spec, const char *path);
bool spec_mounts_path(const Model__ServiceSpec *spec, const char *path);

/* Returns whether the VOLUME becomes a named volume once it is written to. */
bool spec_keeps_image_volume(const Model__ServiceSpec *spec, const char *path);
/* Returns whether it does so even before, because it is the data directory of a database. False for NULL. */
bool spec_adopts_unwritten_volume(const Model__ServiceSpec *spec, const char *path);
bool spec_discards_image_volumes(const Model__ServiceSpec *spec); /* false for NULL */

/* Mounts the named volume, unless the spec discards image volumes or mounts something else there. Returns whether the spec has changed. */
bool spec_add_image_volume(Model__ServiceSpec *spec, const char *name, const char *path);

#endif
