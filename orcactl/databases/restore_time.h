/* The moment that a database is restored to. Threads: pure functions. */
#ifndef ORCA_ORCACTL_RESTORE_TIME_H
#define ORCA_ORCACTL_RESTORE_TIME_H

#include <time.h>

#include "common/err.h"

#define RESTORE_TIME_TEXT 48

/* text: "latest", a duration before now ("10m"), or a date and time with its zone; NULL is refused. out: "latest", or the time in UTC as PostgreSQL
 * and pgBackRest read it. */
int restore_time_parse(const char *text, time_t now, char out[RESTORE_TIME_TEXT], struct err *err);

#endif
