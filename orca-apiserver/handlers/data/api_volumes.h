/* Shared by the handlers of volumes and of nodes. Threads: the loop's. */
#ifndef ORCA_APISERVER_HANDLERS_API_VOLUMES_H
#define ORCA_APISERVER_HANDLERS_API_VOLUMES_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

struct volume_name {
  char project[64], name[VOLUME_NAME_MAX], slot[64];
};
/* From /volumes/NAME[@SLOT]?project=PROJECT. false: the request has been answered. */
bool api_volume_name(struct api_request *request, struct volume_name *ret);
/* The volume; borrowed from the cache. NULL: err. */
const Model__VolumeRecord *api_find_volume(const struct api_cache *cache, const struct volume_name *name, struct err *err);
/* Sets the error for a name that matches no volume, and returns -1. */
int api_volume_missing(const struct api_cache *cache, const struct volume_name *name, struct err *err);

/* Answers with the events of a move that has begun. */
void api_follow_move(struct api_request *request, const char *project, const char *operation);

/* For the removal of a node or master: refuses it without ?force=true if volumes would be lost; else puts the answer, which lists them, into the
 * request. Send it with api_answer_node_removed(). */
int api_give_up_volumes(struct api_request *request, struct err *err);
void api_answer_node_removed(struct api_request *request);

#endif
