/* Collections of templates in git repositories, in the formats of Dokploy and of Coolify. Their clones are in ~/.orca/templates.
 *
 * A repository is somebody else's: nothing of it runs here, and no link in it is followed. Threads: none. */
#ifndef ORCA_ORCACTL_CATALOGUE_H
#define ORCA_ORCACTL_CATALOGUE_H

#include <jansson.h>

#include "common/spec/templates/catalogues/catalogue_format.h"

/* name NULL: that of the repository's owner. Returns {name, url, templates}, which the caller decrefs; NULL: err. */
json_t *catalogue_add(const char *url, const char *name, struct err *err);
json_t *catalogue_update(const char *name, struct err *err);
int catalogue_remove(const char *name, struct err *err);
json_t *catalogue_sources(struct err *err); /* an array of the same */

/* The templates of all sources: [{name: "SOURCE/TEMPLATE", summary, tags}]. */
json_t *catalogue_templates(struct err *err);

/* name: SOURCE/TEMPLATE. Fills `use`, whose domain is set, with new random values. The caller frees it, also after a failure. */
int catalogue_read(const char *name, struct template_use *use, struct err *err);

#endif
