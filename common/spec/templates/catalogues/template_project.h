/* A template of a catalogue becomes a project, as an import of its Compose file. Threads: none. */
#ifndef ORCA_COMMON_SPEC_TEMPLATES_TEMPLATE_PROJECT_H
#define ORCA_COMMON_SPEC_TEMPLATES_TEMPLATE_PROJECT_H

#include "common/spec/import/import.h"
#include "common/spec/templates/catalogues/catalogue_format.h"

struct template_project {
  struct import_project project;
  struct folder_source folder; /* a temporary one, with the files that the project names */
};

/* name: as notes call the template. Free it also after a failure. */
int template_project_make(struct template_project *ret, const struct template_use *use, const char *name, const char *project, struct err *err);
void template_project_free(struct template_project *made);

#endif
