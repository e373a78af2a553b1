/* Reads the templates of a checked-out catalog, in the formats of Dokploy and Coolify.
 *
 * A catalog is untrusted: nothing in it is executed, and its symbolic links are not followed. Threads: none. */
#ifndef ORCA_COMMON_SPEC_TEMPLATES_CATALOGUE_FORMAT_H
#define ORCA_COMMON_SPEC_TEMPLATES_CATALOGUE_FORMAT_H

#include <jansson.h>

#include "common/file_source.h"

struct template_use {
  const char *domain; /* of its first service; further ones get names below it */
  struct buf compose; /* the Compose file */
  json_t *files;      /* {PATH: TEXT} beside it, .env among them */
  json_t *domains;    /* [{service, host, path, port}] that the Compose file does not have */
  json_t *generated;  /* {NAME: VALUE}: what must stay secret */
};

/* Returns [{name, summary, tags}], which the caller decrefs, or NULL. */
json_t *catalogue_list_directory(const char *path, struct err *err);
/* Fills `use`, whose domain is set, with new random values. The caller frees it, also after a failure. */
int catalogue_read_directory(const char *path, const char *name, struct template_use *use, struct err *err);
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
