/* Turns written image volumes into copies of named volumes, without copying data or replacing a container.
 *
 *   the spec has at that path         the image volume becomes
 *   nothing, and keeps the VOLUME     the active copy of a new volume, which is added to all revisions of the service
 *   a volume that is new              its active copy
 *   a volume that exists              an old copy, once its container is removed
 *
 * Threads: pure. */
#ifndef ORCA_APISERVER_CONTROLLERS_VOLUMES_IMAGE_VOLUME_ADOPTION_H
#define ORCA_APISERVER_CONTROLLERS_VOLUMES_IMAGE_VOLUME_ADOPTION_H

#include "orca-apiserver/state/volumes/volume_edit.h"

/* Returns whether it has created a volume. The round must end then, so that no volume that can still be adopted is created empty. */
bool image_volumes_adopt(struct volume_edit *edit);

#endif
