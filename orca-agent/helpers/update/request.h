/* Carries out the agent's request and reports its result. Threads: none; waits for programs. */
#ifndef ORCA_UPDATE_REQUEST_H
#define ORCA_UPDATE_REQUEST_H

/* Removes the request file, even if the request fails. Returns -1 if no result could be reported. */
int request_run(void);

#endif
