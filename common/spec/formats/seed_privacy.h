/* Decides whether a local directory may be stored with its revision, where it is not encrypted and previews receive it. Other directories
 * go straight to their volume's node. This only selects the transport: all directories are synced by the same rules. Threads: any. */
#ifndef ORCA_COMMON_SPEC_FORMATS_SEED_PRIVACY_H
#define ORCA_COMMON_SPEC_FORMATS_SEED_PRIVACY_H

#include <stdbool.h>

#include "common/spec/formats/folder_listing.h"

#define PEM_PRIVATE_KEY_MARKER " PRIVATE KEY-----"

/* A shortcut that is much cheaper than a listing. directory: a path on this machine. Returns false if it cannot be read. */
bool seed_has_too_many_files(const char *directory);
/* Returns false if the directory is large, or may contain credentials or application data. */
bool seed_may_be_stored(const struct file_source *source, const struct folder_listing *listing);

#endif
