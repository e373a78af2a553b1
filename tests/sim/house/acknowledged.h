/* Somebody who deploys and deletes one service, and sends each change to any master as soon as the one before was answered. Each answer must be true
 * of the store at some moment of its request, and what was acknowledged stays until another change replaces it. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_ACKNOWLEDGED_H
#define ORCA_TESTS_SIM_HOUSE_ACKNOWLEDGED_H

void acknowledged_begin(void);
/* Starts a series of changes, which goes on while time passes. */
void acknowledged_send(void);
/* Sends nothing more, and checks that the last acknowledged change is still stored. */
void acknowledged_restored(void); /* the state is a backup's, on purpose; no request is open */
void acknowledged_end(void);

#endif
