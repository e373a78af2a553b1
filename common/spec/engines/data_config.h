/* Identifies the data of a server whose configuration file may set the data directory. orca cannot read that file, but servers with the same
 * configuration and the same writable storage use the same directory. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_DATA_CONFIG_H
#define ORCA_COMMON_SPEC_ENGINES_DATA_CONFIG_H

#include <stdint.h>

#include "common/spec/engines/data_mount.h"

struct data_config {
  struct data_mount mount; /* one of the mounts that can hold the data; is_shared only if all of them are */
  uint32_t checksum;       /* of the configuration and of the other such mounts */
};

/* family: the engine's name, or "mysql" for MariaDB. file: the configuration file in the server's command, or NULL. Returns false if the server
 * has no configuration, or no mount that can hold data. */
bool data_config_find(const Model__ServiceSpec *spec, const char *family, const char *file, struct data_config *ret);

#endif
