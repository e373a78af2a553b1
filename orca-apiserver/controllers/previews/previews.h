/* Previews: copies of a project for a branch or pull request. The leading master makes and removes them, one step after the other, by their records.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_PREVIEWS_H
#define ORCA_APISERVER_PREVIEWS_H

#include "orca-apiserver/rest/api.h"

void previews_open(struct api *api);
void previews_changed(struct previews *previews); /* call it when a preview's record has changed; takes NULL */

#endif
