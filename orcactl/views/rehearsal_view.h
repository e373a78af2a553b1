/* Prints the report of a rehearsal. Threads: none. */
#ifndef ORCA_ORCACTL_VIEWS_REHEARSAL_VIEW_H
#define ORCA_ORCACTL_VIEWS_REHEARSAL_VIEW_H

#include <jansson.h>

/* Prints nothing for another kind of operation. The caller reports an error. */
void rehearsal_print(const json_t *operation);

#endif
