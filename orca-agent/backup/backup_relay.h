/* Stands between a master, which assigns a backup's task to this node, and the keeper, which runs it: passes the task on without its secrets, carries
 * out the steps that belong to it (backup_engine.h), and passes progress and the result back. One task at a time.
 *
 * A task is interrupted when the master cancels it, or when the master's connection, the keeper or this agent ends. What it has left behind (a
 * container, scratch volumes, a post_hook that is owed) is known here and in the journal. The keeper then gets the task again, marked as
 * interrupted, until nothing is left; no other task is taken meanwhile.
 *
 * A restore continues without its master, until any master assigns the same task again. It is interrupted when its volumes are released, when
 * another task of its service arrives, or after two minutes. Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_RELAY_H
#define ORCA_AGENT_BACKUP_BACKUP_RELAY_H

#include "orca-agent/backup/backup_context.h"
#include "proto/keeper.pb-c.h"

struct backup_relay *backup_relay_open(struct backup_context *ctx);
void backup_relay_close(struct backup_relay *relay);                      /* after Docker's calls have ended; accepts NULL */
void backup_relay_interrupt(struct backup_relay *relay, const char *why); /* the master repeats the task */
void backup_relay_follow(struct backup_relay *relay);                     /* call it after the volume tasks have changed; accepts NULL */
bool backup_relay_is_busy(const struct backup_relay *relay);

/* Each of these answers the call, now or later. With a relay that is NULL they refuse it. */
void backup_relay_assign(struct backup_relay *relay, struct bus_call *call, const Node__BackupTask *task); /* of a master */
void backup_relay_serve(struct backup_relay *relay, struct bus_call *call, const Keeper__Call *message);   /* of the keeper, about backups */

#endif
