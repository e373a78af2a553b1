#include "common/spec/architecture.h"

#include <stdio.h>
#include <string.h>

#include "common/spec/rules/spec_options.h"

enum { AMD64 = 1, ARM64 = 2, X86 = 4, ARM = 8 };

/* In the order of their bits. */
static const char *const names[ARCHITECTURE_COUNT][6] = {
    {"amd64", "x86_64"}, {"arm64", "aarch64"},       {"386", "i386", "i586", "i686"}, {"arm", "armv6l", "armv7l", "armv8l"}, {"riscv64"}, {"ppc64le"},
    {"s390x"},           {"loong64", "loongarch64"},
};

uint32_t architecture_parse(const char *name) {
  for (unsigned bit = 0; name && bit < ARCHITECTURE_COUNT; bit++)
    for (const char *const *one = names[bit]; *one; one++)
      if (strcmp(*one, name) == 0)
        return 1u << bit;
  return 0;
}

const char *architecture_name(unsigned bit) {
  return names[bit][0];
}

const char *architecture_text(uint32_t set, char out[ARCHITECTURE_TEXT]) {
  size_t used = 0;
  out[0] = 0;
  for (unsigned bit = 0; bit < ARCHITECTURE_COUNT; bit++)
    if (set & 1u << bit)
      used += (size_t)snprintf(out + used, ARCHITECTURE_TEXT - used, "%s%s", used ? ", " : "", architecture_name(bit));
  return out;
}

static uint32_t parse_all(char *const *list, size_t count) {
  uint32_t set = 0;
  for (size_t i = 0; i < count; i++)
    set |= architecture_parse(list[i]);
  return set;
}

static uint32_t hosts_of(uint32_t variants) {
  if (variants & (AMD64 | ARM64))
    return variants;
  return variants ? variants | (variants & X86 ? AMD64 : 0u) | (variants & ARM ? ARM64 : 0u) : ARCHITECTURE_ALL;
}

uint32_t architecture_hosts(char *const *variants, size_t count) {
  return hosts_of(parse_all(variants, count));
}

uint32_t architecture_hosts_of_one(const char *variant) {
  return hosts_of(architecture_parse(variant));
}

static uint32_t hosts_of_platform(const Model__ContainerOptions *options) {
  return hosts_of(options ? spec_platform_architecture(options->platform) : 0);
}

uint32_t architecture_of_revision(const Model__Revision *revision) {
  const Model__ImagePlatforms *platforms = revision ? revision->platforms : NULL;
  const Model__ServiceSpec *spec = revision ? revision->spec : NULL;
  uint32_t set = platforms && platforms->known ? parse_all(platforms->architectures, platforms->n_architectures) : ARCHITECTURE_ALL;
  for (size_t i = 0; spec && i <= spec->n_containers; i++)
    set &= hosts_of_platform(i ? spec->containers[i - 1]->options : spec->options);
  return set;
}

bool architecture_matters(const Model__ServiceSpec *spec) {
  return spec->image && *spec->image && spec->runtime == MODEL__RUNTIME__RUNTIME_CONTAINER;
}

bool architecture_fits(uint32_t set, const Model__NodeStatus *node) {
  return !(architecture_parse(node ? node->arch : NULL) & ~set);
}
