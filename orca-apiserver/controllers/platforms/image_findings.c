#include "orca-apiserver/controllers/platforms/image_findings.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/spec/architecture.h"
#include "common/text_elide.h"

static uint32_t hosts_of(const Node__ImageFound *found) {
  return found->n_architectures ? architecture_hosts(found->architectures, found->n_architectures) : 0;
}

void image_finding_add_node(struct image_finding *finding, const char *node, const Node__ImageFound *found) {
  const char *image = PB_STR(found->image);
  finding->hosts |= hosts_of(found);
  bool names_content = image_ref_is_id(image) || (image_ref_same_repository(image, finding->name) && strstr(image, "@sha256:"));
  if (*finding->local || !found->local || !names_content || strlen(image) >= sizeof finding->local)
    return;
  snprintf(finding->local, sizeof finding->local, "%s", image);
  snprintf(finding->local_node, sizeof finding->local_node, "%.63s", node);
  finding->local_hosts = hosts_of(found);
}

/* An agent of an earlier release answers about its own images instead, without architectures. */
void image_finding_add_registry(struct image_finding *finding, const Node__ImageFound *found) {
  if (finding->in_registry)
    return;
  text_format_elided(finding->error, sizeof finding->error, "%s", PB_STR(found->error));
  pb_make_utf8(finding->error);
  if ((finding->in_registry = !found->error && found->n_architectures))
    finding->hosts = hosts_of(found);
}

bool image_finding_needs_registry(const struct image_finding *finding) {
  return !finding->in_registry && !image_ref_is_id(finding->name);
}

bool image_finding_is_local(const struct image_finding *finding) {
  if (!image_ref_is_id(finding->local) && image_error_is_rate_limit(finding->error))
    return false;

  return !finding->is_resolved && *finding->local && image_finding_needs_registry(finding) && !strchr(finding->name, '@');
}

Model__ImagePlatforms *image_findings_platforms(const struct image_finding *list, size_t count) {
  Model__ImagePlatforms *platforms = pb_new(&model__image_platforms__descriptor);
  uint32_t all = ARCHITECTURE_ALL;
  for (const struct image_finding *one = list; one < list + count; one++) {
    bool is_local = image_finding_is_local(one);
    uint32_t hosts = is_local ? one->local_hosts : one->hosts;
    all &= hosts ? hosts : ARCHITECTURE_ALL;
    /* Copies on nodes do not show which other variants a registry has. */
    bool is_complete = hosts && (one->in_registry || image_ref_is_id(is_local ? one->local : one->name));
    if (!is_complete && !platforms->error)
      platforms->error = xasprintf("%.100s: %s", one->name, *one->error ? one->error : "no connected node has metadata for this image");
  }
  PB_SET(platforms, known, all != ARCHITECTURE_ALL);
  platforms->architectures = xcalloc(ARCHITECTURE_COUNT, sizeof *platforms->architectures);
  for (unsigned bit = 0; platforms->known && bit < ARCHITECTURE_COUNT; bit++)
    if (all & 1u << bit)
      platforms->architectures[platforms->n_architectures++] = xstrdup(architecture_name(bit));
  return platforms;
}
