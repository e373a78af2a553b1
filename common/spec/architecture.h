/* Processor architectures of nodes and images, as sets with one bit for each. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ARCHITECTURE_H
#define ORCA_COMMON_SPEC_ARCHITECTURE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

#define ARCHITECTURE_COUNT 8u
#define ARCHITECTURE_ALL ((1u << ARCHITECTURE_COUNT) - 1)
#define ARCHITECTURE_TEXT 80

/* Takes the kernel's names ("x86_64") and those of images ("amd64"). 0: another one, or NULL. */
uint32_t architecture_parse(const char *name);
const char *architecture_name(unsigned bit); /* as in images; bit is below ARCHITECTURE_COUNT */
/* "amd64, arm64". Returns `out`. */
const char *architecture_text(uint32_t set, char out[ARCHITECTURE_TEXT]);

/* The nodes that run an image with variants for these architectures; all, if none of them is known. A 32-bit variant counts for 64-bit nodes of its
 * family only in an image without a 64-bit one: not every such processor runs it. */
uint32_t architecture_hosts(char *const *variants, size_t count);
uint32_t architecture_hosts_of_one(const char *variant);
/* The nodes that run all images of the revision, as far as is known, and that `platform` allows. Accepts NULL. */
uint32_t architecture_of_revision(const Model__Revision *revision);
/* Whether the spec has images of its own: a WebAssembly module runs anywhere, and a first build has none yet. */
bool architecture_matters(const Model__ServiceSpec *spec);
/* Whether the node is one of the set. A node of an unknown architecture, or without a status, is. */
bool architecture_fits(uint32_t set, const Model__NodeStatus *node);

static inline bool architecture_is_mixed(uint32_t set) {
  return (set & (set - 1)) != 0;
}

#endif
