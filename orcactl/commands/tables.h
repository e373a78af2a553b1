/* Tables of list commands, which `orcactl tui` shows too. Threads: none. */
#ifndef ORCA_ORCACTL_TABLES_H
#define ORCA_ORCACTL_TABLES_H

#include <jansson.h>
#include <stdbool.h>

#include "orcactl/terminal/table.h"

extern const struct table_form nodes_table;

extern const struct table_form certificates_table;
extern const struct table_form backups_table;
extern const struct table_form webhooks_table;
extern const struct table_form deliveries_table;
extern const struct table_form secrets_table;
extern const struct table_form alerts_table;
extern const struct table_form masters_table;
/* CPU, memory and network of a service or an instance, as GET /top has them. */
#define TOP_USAGE_HEADS ">CPU", ">MEMORY", ">NET IN", ">NET OUT"
void top_usage_cells(struct table *t, const json_t *one);

#endif
