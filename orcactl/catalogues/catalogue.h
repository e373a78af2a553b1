/* Collections of templates in git repositories, in the formats of Dokploy and of Coolify. Their clones are in ~/.orca/templates.
 *
 * A repository is somebody else's: nothing of it runs here, and no link in it is followed. Threads: none. */
#ifndef ORCA_ORCACTL_CATALOGUE_H
#define ORCA_ORCACTL_CATALOGUE_H

#include <jansson.h>

#include "common/file_source.h"

/* ---- sources.c ---- */

/* name NULL: that of the repository's owner. Returns {name, url, templates}, which the caller decrefs; NULL: err. */
json_t *catalogue_add(const char *url, const char *name, struct err *err);
json_t *catalogue_update(const char *name, struct err *err);
int catalogue_remove(const char *name, struct err *err);
json_t *catalogue_sources(struct err *err); /* an array of the same */

/* The templates of all sources: [{name: "SOURCE/TEMPLATE", summary, tags}]. */
json_t *catalogue_templates(struct err *err);

/* ---- one template ---- */

struct template_use {
  const char *domain; /* of its first service; further ones get names below it */
  struct buf compose; /* the Compose file */
  json_t *files;      /* {PATH: TEXT} beside it, .env among them */
  json_t *domains;    /* [{service, host, path, port}] that the Compose file does not have */
  json_t *generated;  /* {NAME: VALUE}: what must stay secret */
};
/* name: SOURCE/TEMPLATE. Fills `use`, whose domain is set, with new random values. The caller frees it, also after a failure. */
int catalogue_read(const char *name, struct template_use *use, struct err *err);
void template_use_free(struct template_use *use);
/* `word`.DOMAIN, or the domain itself for NULL. The caller frees. */
char *template_domain(const struct template_use *use, const char *word);

struct catalogue_format {
  const char *folder; /* of the repository, with an entry for each template */
  /* {name, summary, tags} of an entry; NULL: it is no template. */
  json_t *(*describe)(const struct file_source *repository, const char *entry);
  int (*read)(const struct file_source *repository, const char *name, struct template_use *use, struct err *err);
};
extern const struct catalogue_format dokploy_format, coolify_format;

#endif
