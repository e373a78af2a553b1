/* The APT source of orca's repository, which deploy/release/install.sh writes. Threads: any; all functions but apt_source_read() are pure. */
#ifndef ORCA_COMMON_PACKAGES_APT_SOURCE_H
#define ORCA_COMMON_PACKAGES_APT_SOURCE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/packages/package_order.h"

#define APT_SOURCE_DIR "/etc/apt/sources.list.d"
#define APT_SOURCE_NAME "orca.sources"
#define APT_SOURCE_FILE APT_SOURCE_DIR "/" APT_SOURCE_NAME
#define APT_SOURCE_MAX 4096
#define APT_DEFAULT_CHANNEL "stable"

/* Returns false, with "" in `out`, if this machine has no source. */
bool apt_source_read(char out[APT_SOURCE_MAX]);

/* Copies the first word of a field, such as "URIs". Returns false, with "" in `out`, if it is missing or too long. */
bool apt_source_field(const char *source, const char *name, char *out, size_t size);
/* Copies the source's channel, or the default if it has no valid one. */
void apt_source_channel(const char *source, char out[PACKAGE_CHANNEL_MAX]);
/* Copies the source with another channel. Returns false if the result is too long. */
bool apt_source_with_channel(const char *source, const char *channel, char out[APT_SOURCE_MAX]);
/* Copies the URL of the install script for the source's channel. Returns false, with "" in `out`, if the source has no URL. */
bool apt_source_installer(const char *source, char *out, size_t size);

#endif
