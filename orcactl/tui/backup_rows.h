/* Backups by node in `orcactl tui`: rows that are made from GET /volumes and GET /backups, and the question before a restore. Threads: none. */
#ifndef ORCA_ORCACTL_BACKUP_ROWS_H
#define ORCA_ORCACTL_BACKUP_ROWS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "orcactl/terminal/table.h"

extern const struct table_form backup_nodes_table;
extern const struct table_form backup_users_table;

/* Each of these returns a new array. The rows of the first two have `subjects`, the services and jobs that a backup of the row is requested for. */
json_t *backup_rows_of_nodes(const json_t *volumes, const char *unused); /* the nodes that have volumes in use */
json_t *backup_rows_of_users(const json_t *volumes, const char *node);   /* the services and jobs that have volumes there */
json_t *backup_rows_made(const json_t *backups, const char *subject);    /* on a node, or of PROJECT/NAME; newest first */
bool backup_row_lacks_backup(const json_t *row);

/* Names what a restore of the backup replaces. -1: orca does not restore it, and err says what does. */
int backup_restore_question(const json_t *backup, char *out, size_t size, struct err *err);

#endif
