/* Reads what restic 0.14 and later writes. Threads: pure functions. */
#ifndef ORCA_KEEPER_BACKUP_RESTIC_OUTPUT_H
#define ORCA_KEEPER_BACKUP_RESTIC_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "proto/node.pb-c.h"

#define RESTIC_ID_LEN 64u
#define RESTIC_SHORT_ID_LEN 8u
#define RESTIC_DOUBTS_MAX 64u
#define RESTIC_REASON_MAX 300u

/* What `restic backup` has said so far. */
struct restic_save {
  unsigned percent;
  char snapshot[RESTIC_SHORT_ID_LEN + 1]; /* "": none was saved */
  uint64_t size, added;                   /* bytes */
  size_t vanished, unreadable;            /* files */
  char first_unreadable[RESTIC_REASON_MAX];
  char *doubts[RESTIC_DOUBTS_MAX]; /* paths whose error names no cause: they have vanished unless they are still the same files */
  size_t doubt_count;
};
void restic_save_fini(struct restic_save *save); /* it can be used again */
/* Takes the complete lines out of `text`, which is stdout or stderr. */
void restic_read_save(struct restic_save *save, struct buf *text);

/* The repository's id from `restic cat config`. false: the text has none. */
bool restic_read_config(const char *text, char id[RESTIC_ID_LEN + 1]);
/* Sets the snapshots of `to`, which has none, to orca's from `restic snapshots`, oldest first. false: the text is no such list. */
bool restic_read_snapshots(const char *text, Node__RepositoryState *to);
/* Adds the saved snapshot to a list that was read during the save, unless the list has it. */
void restic_add_saved(const struct restic_save *save, char *const *tags, size_t tag_count, int64_t started_ms, Node__RepositoryState *to);
/* Adds the volumes that `restic ls SNAPSHOT /volumes` shows. */
void restic_read_volumes(const char *text, Node__BackupSnapshot *to);

/* These take the end of stderr. Exit codes tell the cases apart only since restic 0.17. */
bool restic_says_missing(const char *errors);
bool restic_says_wrong_password(const char *errors);
void restic_reason(const char *errors, char out[RESTIC_REASON_MAX]);

#endif
