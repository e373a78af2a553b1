/* [service.update]: looks for newer versions of images in their registries, one service after the other, and rolls them out. With several masters,
 * that of the active scheduler does it. Threads: the loop's. */
#ifndef ORCA_APISERVER_IMAGE_UPDATES_H
#define ORCA_APISERVER_IMAGE_UPDATES_H

#include "orca-apiserver/rest/api.h"

void image_updates_open(struct api *api);

#endif
