/* The author of the revisions that `[service.update]` creates. */
#ifndef ORCA_APISERVER_IMAGES_UPDATE_ACTOR_H
#define ORCA_APISERVER_IMAGES_UPDATE_ACTOR_H

#define IMAGE_UPDATE_ACTOR "update"

#endif
