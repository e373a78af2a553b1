/* What follows for a revision from the answers of nodes and registries about its images. Threads: pure functions. */
#ifndef ORCA_APISERVER_IMAGE_FINDINGS_H
#define ORCA_APISERVER_IMAGE_FINDINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/node.pb-c.h"

struct image_finding { /* of one container; zeroes at first, apart from `name` and `is_resolved` */
  char name[520];      /* what the revision was resolved to, else what the spec says */
  bool is_resolved;
  bool in_registry;                /* a registry has described it */
  uint32_t hosts;                  /* the architectures that run it, by the registry or else by the nodes' copies; 0: not known */
  char error[200];                 /* of the registry */
  char local[520], local_node[64]; /* an image that was built by hand under this tag, and where; "": none */
  uint32_t local_hosts;
};

void image_finding_add_node(struct image_finding *finding, const char *node, const Node__ImageFound *found);
void image_finding_add_registry(struct image_finding *finding, const Node__ImageFound *found);
bool image_finding_needs_registry(const struct image_finding *finding);
/* Whether the revision is to be resolved to `local`: no registry has the tag, and a node has. */
bool image_finding_is_local(const struct image_finding *finding);

/* The caller frees the result. */
Model__ImagePlatforms *image_findings_platforms(const struct image_finding *list, size_t count);

#endif
