#include "common/spec/members.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool spec_has_members(const Model__ServiceSpec *spec) {
  return spec && spec->identity;
}

void member_name(const char *service, uint32_t member, char out[MEMBER_NAME_MAX]) {
  snprintf(out, MEMBER_NAME_MAX, "%.60s-%u", service, member);
}

uint32_t member_parse(const char *text) {
  if (*text == '0' || text[strspn(text, "0123456789")])
    return 0;
  unsigned long number = strtoul(text, NULL, 10);
  return number <= MEMBERS_MAX ? (uint32_t)number : 0;
}

uint32_t member_of_name(const char *service, const char *name) {
  size_t len = strlen(service);
  return strncasecmp(name, service, len) == 0 && name[len] == '-' ? member_parse(name + len + 1) : 0;
}

const char *member_slot(uint32_t member, Model__VolumeStorage storage, char out[MEMBER_SLOT_MAX]) {
  out[0] = 0;
  if (storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED && (member > 1 || storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH))
    snprintf(out, MEMBER_SLOT_MAX, "%u", member);
  return out;
}
