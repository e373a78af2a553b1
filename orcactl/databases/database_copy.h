/* Copies everything from one PostgreSQL into an empty one, as a dump that passes through orcactl. Threads: none. */
#ifndef ORCA_ORCACTL_DATABASE_COPY_H
#define ORCA_ORCACTL_DATABASE_COPY_H

#include "orcactl/databases/database.h"

/* Clients of `from` are refused during the copy, and it is stopped afterwards, so that nothing is written which the copy lacks. After a failure, also
 * of orcactl or its connection, it serves again. *ret_copied: `to` is complete, even if the stop has failed. */
int database_copy(const struct database *from, const struct database *to, bool *ret_copied, struct err *err);
/* Fails if a plain dump cannot copy this database. */
int database_check_source(const struct database *db, struct err *err);

#endif
