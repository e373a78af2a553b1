#include "orca-apiserver/gateway/node_claims.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cidr.h"
#include "common/image_ref.h"
#include "common/overlay/overlay.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"

static const Model__Instance *instance_on(const struct api_cache *cache, const char *node, const char *project, const char *service,
                                          const uint64_t *revision) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_INSTANCES, project, service, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Instance *instance = API_MSG(&list[i], Model__Instance);
    if (strcmp(PB_STR(instance->node), node) == 0 && (!revision || instance->revision == *revision))
      return instance;
  }
  return NULL;
}

bool node_runs_service(const struct api_cache *cache, const char *node, const char *project, const char *service) {
  size_t count;
  if (instance_on(cache, node, project, service, NULL))
    return true;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_INSTANCE_STATUS, project, service, &count);
  for (size_t i = 0; i < count; i++)
    if (strcmp(PB_STR(API_MSG(&list[i], Model__InstanceStatus)->node), node) == 0)
      return true;
  return false;
}

/* A node reports an id for an image that was built there by hand. A spec that names the content itself, or insists on the registry, leaves no room
 * for that. Whether a registry has a tag, the node asks that is to fetch the id. */
static bool is_image_of(const char *wanted, bool always_pulled, const char *image) {
  const char *pinned = image_ref_is_id(wanted) ? wanted : strstr(wanted, "@sha256:"), *at = strchr(image, '@');
  bool is_id = image_ref_is_id(image), is_local = image_ref_is_id(wanted) || image_ref_is_built(wanted);
  if (pinned && (is_id || !is_local) && strcmp(pinned + (*pinned == '@'), at ? at + 1 : image) != 0)
    return false;
  if (is_id)
    return pinned || !always_pulled;
  return image_ref_same_repository(wanted, image);
}

bool node_may_resolve(const struct api_cache *cache, const char *node, const Model__Revision *revision, const char *container, const char *image) {
  const Model__ServiceSpec *spec = revision->spec;
  const char *wanted = spec && !*container ? PB_STR(spec->image) : "";
  bool always_pulled = *wanted && spec->has_pull && spec->pull == MODEL__PULL_POLICY__PULL_ALWAYS;
  for (size_t i = 0; *container && spec && i < spec->n_containers; i++)
    if (strcmp(PB_STR(spec->containers[i]->name), container) == 0)
      wanted = PB_STR(spec->containers[i]->image);
  return *wanted && instance_on(cache, node, PB_STR(revision->project), PB_STR(revision->name), &revision->number) &&
         is_image_of(wanted, always_pulled, image);
}

/* ---- addresses ---- */

static bool is_private(const struct cidr *address) {
  static const char *const ranges[] = {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"};
  for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
    struct cidr range;
    if (cidr_parse(ranges[i], &range) && cidr_has(&range, 1, address->addr))
      return true;
  }
  return false;
}

static bool is_another_nodes(const struct api_cache *cache, const char *node, const char *address) {
  const struct api_smap *found = api_cache_with(cache, API_NODES, address);
  for (size_t i = 0; i < found->count; i++) {
    const Model__Node *other = API_MSG(&found->list[i], Model__Node);
    if (strcmp(PB_STR(other->name), node) != 0)
      return true;
  }
  return false;
}

bool node_may_have_address(const struct api_cache *cache, const char *node, const char *address) {
  const Model__Node *record = api_cache_node(cache, node, NULL);
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  struct overlay_range subnet;
  struct cidr parsed;
  struct in_addr v4;
  uint32_t owner, network;
  if (record && strcmp(PB_STR(record->address), address) == 0) /* on the host's network */
    return true;
  if (!cidr_parse(address, &parsed) || !is_private(&parsed) || is_another_nodes(cache, node, address))
    return false;
  if (!record || !PB_GET(record, index, 0) || inet_pton(AF_INET, address, &v4) != 1 ||
      overlay_parse(cluster ? PB_STR(cluster->overlay_subnet) : NULL, &subnet, NULL) < 0)
    return true;
  return !overlay_find(subnet, ntohl(v4.s_addr), &owner, &network) || owner == record->index;
}

/* It ends with the IPv4 address that the slice is of. */
bool node_may_have_address6(const struct api_cache *cache, const char *node, const char *address) {
  const Model__Node *record = api_cache_node(cache, node, NULL);
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  struct overlay_range subnet;
  uint8_t v6[16];
  uint32_t owner, network, v4;
  if (!record || inet_pton(AF_INET6, address, v6) != 1 || v6[0] != 0xfd ||
      overlay_parse(cluster ? PB_STR(cluster->overlay_subnet) : NULL, &subnet, NULL) < 0)
    return false;
  memcpy(&v4, v6 + sizeof v6 - sizeof v4, sizeof v4);
  return overlay_find(subnet, ntohl(v4), &owner, &network) && owner == PB_GET(record, index, 0);
}

/* ---- capacity ---- */

#define TOLERANCE 64u /* a kernel's update changes the memory that it reports by less than one part in this many */

static uint64_t limited(uint64_t reported, uint64_t shown) {
  return reported > shown + shown / TOLERANCE ? shown : reported;
}

void node_limit_capacity(Model__NodeStatus *status, const Model__NodeStatus *before) {
  uint32_t cpu = PB_GET(status, cpu_milli, 0);
  uint64_t memory = PB_GET(status, memory, 0);
  bool known = before && (before->has_shown_cpu_milli || before->has_shown_memory);
  PB_SET(status, shown_cpu_milli, known ? before->shown_cpu_milli : cpu);
  PB_SET(status, shown_memory, known ? before->shown_memory : memory);
  status->has_cpu_milli = status->has_memory = 1;
  status->cpu_milli = (uint32_t)limited(cpu, status->shown_cpu_milli);
  status->memory = limited(memory, status->shown_memory);
  status->has_offered_cpu_milli = status->cpu_milli != cpu;
  status->offered_cpu_milli = status->has_offered_cpu_milli ? cpu : 0;
  status->has_offered_memory = status->memory != memory;
  status->offered_memory = status->has_offered_memory ? memory : 0;
}

/* ---- volumes ---- */

#define NOTE_MS_MAX INT64_C(253402300800000) /* the year 10000 */

static int by_copy_name(const void *a, const void *b) {
  return strcmp((*(Model__FoundCopy *const *)a)->name, (*(Model__FoundCopy *const *)b)->name);
}

static void check_note(Model__FoundCopy *copy) {
  const Model__CopyNote *note = copy->note;
  if (!note || (spec_name_valid(PB_STR(note->source)) && note->ms > 0 && note->ms < NOTE_MS_MAX))
    return;

  pb_free(copy->note);
  copy->note = NULL;
}

void node_check_volumes(Model__NodeVolumes *storage) {
  size_t kept = 0;
  for (size_t i = 0; storage && i < storage->n_copies; i++) {
    Model__FoundCopy *copy = storage->copies[i];
    check_note(copy);
    if (volume_copy_name_valid(PB_STR(copy->name)))
      storage->copies[kept++] = copy;
    else
      pb_free(copy);
  }
  if (!storage)
    return;
  storage->n_copies = kept;
  if (kept)
    qsort(storage->copies, kept, sizeof(Model__FoundCopy *), by_copy_name);
}
