/* Opens folders inside of a volume, whose content containers may change at any time: no symbolic link is followed. Threads: any. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_PATHS_H
#define ORCA_AGENT_VOLUMES_VOLUME_PATHS_H

#include <stdbool.h>
#include <stddef.h>

/* The folder that the first `len` bytes of a relative path name; 0: the top. make: missing folders are made, each with the owner and mode of the one
 * above. -1 with errno, which is ENOTDIR for a link too. */
int volume_open_folder(int top, const char *path, size_t len, bool make);
/* The folder that has the path's last part, which *ret_name points to: "." for the path "". */
int volume_open_parent(int top, const char *path, bool make, const char **ret_name);

#endif
