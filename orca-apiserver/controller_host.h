/* Gives the controllers the parts of struct api that they may use. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLER_HOST_H
#define ORCA_APISERVER_CONTROLLER_HOST_H

#include "orca-apiserver/controllers/controller.h"

struct api;

/* After api_init(). The result points into *api. */
struct controller_context controller_host_context(struct api *api);

#endif
