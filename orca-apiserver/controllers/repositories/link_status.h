/* Changes of a link's status, on a copy of its record. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_REPOSITORIES_LINK_STATUS_H
#define ORCA_APISERVER_CONTROLLERS_REPOSITORIES_LINK_STATUS_H

#include <jansson.h>

#include "orca-apiserver/state/record_writer.h"

/* Returns a copy that has a status. The caller frees it. */
Model__RepositoryLink *link_edit(const Model__RepositoryLink *link);
/* Replaces a list of the status with the strings of an array, which may be NULL. */
void link_set_strings(char ***list, size_t *count, const json_t *array);
void link_set_images(Model__RepositoryStatus *status, json_t *images); /* {NAME: IMAGE} for all that the commit declares; "": not built */

/* Sets the final state of the status's commit, and adds an event to txn. Services that no longer exist stop belonging to the repository. */
void link_finish(struct record_writer *writer, Model__RepositoryLink *link, Model__RepositoryState state, const char *cause, struct storec_txn *txn);

/* A removed service no longer belongs to the repository. Otherwise a push could replace or remove a service that is created later with its name. */
bool link_has_removed_services(const struct api_cache *cache, const Model__RepositoryLink *link);
void link_forget_removed_services(const struct api_cache *cache, Model__RepositoryLink *link);

#endif
