/* The tags of a snapshot, which make a repository the catalogue of its backups. This is a stored format:
 *
 *   orca.number=7  orca.requested=UNIX_MS  orca.by=schedule  orca.node=n2  orca.volume=data …  [orca.slot=n2]  [orca.incomplete=hook]
 *   [orca.method=snapshot]  [orca.engine=redis]  [orca.started=UNIX_MS]  [orca.repository=damaged]
 *
 * Threads: pure functions. */
#ifndef ORCA_KEEPER_BACKUP_SNAPSHOT_TAGS_H
#define ORCA_KEEPER_BACKUP_SNAPSHOT_TAGS_H

#include <stddef.h>

#include "proto/node.pb-c.h"

/* The caller frees the result with free_strings(). */
char **snapshot_tags(const Node__BackupSnapshot *snapshot, size_t *ret_count);
char *snapshot_gap_tag(Model__BackupGap gap);
/* Sets the field that the tag is of. Unknown and invalid tags are skipped. */
void snapshot_read_tag(const char *tag, Node__BackupSnapshot *to);
void snapshot_add_volume(Node__BackupSnapshot *to, const char *name); /* unless it is invalid, or there already */

#endif
