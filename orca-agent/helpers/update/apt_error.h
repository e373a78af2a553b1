/* Selects the cause of a failure from the output of apt-get or dpkg. Threads: pure functions. */
#ifndef ORCA_UPDATE_APT_ERROR_H
#define ORCA_UPDATE_APT_ERROR_H

#define APT_ERROR_MAX 280

/* Copies one line without a final period. */
void apt_error_cause(const char *output, char out[APT_ERROR_MAX]);

#endif
