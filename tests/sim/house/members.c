#include "tests/sim/house/members.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/members.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/store.h"

#define SERVICES 4u /* s0 and so on, with the volumes data0 and so on */
#define NUMBERS 512u

static uint8_t members[SERVICES][NUMBERS]; /* of instances; 0: it is none */

static uint8_t *member_of(const char *service, uint64_t number) {
  return &members[(unsigned)(service[1] - '0') % SERVICES][number % NUMBERS];
}

void members_begin(void) {
  memset(members, 0, sizeof members);
}

void members_changed(const char *key, const uint8_t *value, size_t len) {
  struct err err;
  if (!value || strncmp(key, KEY_INSTANCES, strlen(KEY_INSTANCES)) != 0)
    return;
  Model__Instance *m = (Model__Instance *)pb_unpack(&model__instance__descriptor, value, len, &err);
  *member_of(m->service, m->number) = (uint8_t)m->member;
  pb_free(m);
}

void members_check_pair(const struct engine_container *started, const struct engine_container *other) {
  uint8_t member = *member_of(started->c.service, started->c.number);
  if (!member || started == other)
    return;
  if (member == *member_of(other->c.service, other->c.number))
    house_fault("%s starts while %s, which is member %u too, still runs", started->c.name, other->c.name, member);
  else if (started->engine == other->engine)
    house_fault("%s starts on the node of %s", started->c.name, other->c.name);
}

void members_started(const struct engine_container *c) {
  uint8_t member = *member_of(c->c.service, c->c.number);
  const struct engine_volume *copy = member ? engine_find_volume(c->engine, c->volume) : NULL;
  const char *slot = copy ? strchr(copy->volume, '@') : NULL;
  if (copy && (!slot || member_parse(slot + 1) != member))
    house_fault("%s is member %u, and starts on %s", c->c.name, member, copy->volume);
}

static void on_answer(void *arg, int status, const char *body) {
  (void)arg;
  house_say("  answer: %d %.300s", status, body);
  if (status == 400 || status == 500)
    house_fault("a replacement was answered with %d %.300s", status, body);
}

static void replace(unsigned service, uint32_t member) {
  char path[80], body[60];
  snprintf(path, sizeof path, "/api/v1/services/s%u/members/replace", service);
  snprintf(body, sizeof body, "{\"member\":%u,\"force\":true}", member);
  house_say("POST %s %s", path, body);
  house_apiserver_ask(cluster.nodes[0].processes[APISERVER].part, "POST", path, body, on_answer, NULL);
}

unsigned members_replace_on(const char *node) {
  bool wanted[SERVICES][MEMBERS_MAX + 1] = {{false}};
  struct err err;
  size_t count;
  const struct store_record *const *list = store_range(KEY_INSTANCES, &count);
  for (size_t i = 0; i < count; i++) {
    Model__Instance *m = (Model__Instance *)pb_unpack(&model__instance__descriptor, list[i]->value, list[i]->len, &err);
    wanted[(unsigned)(m->service[1] - '0') % SERVICES][m->member] |= strcmp(PB_STR(m->node), node) == 0;
    pb_free(m);
  }
  list = store_range(KEY_VOLUMES, &count);
  for (size_t i = 0; i < count; i++) {
    Model__VolumeRecord *m = (Model__VolumeRecord *)pb_unpack(&model__volume_record__descriptor, list[i]->value, list[i]->len, &err);
    wanted[(unsigned)(m->name[4] - '0') % SERVICES][m->member] |=
        volume_exists(m) && (strcmp(volume_home(m), node) == 0 || m->state == MODEL__VOLUME_STATE__VOLUME_LOST);
    pb_free(m);
  }

  unsigned services = 0;
  for (unsigned service = 0; service < SERVICES; service++)
    for (uint32_t member = 1; member <= MEMBERS_MAX; member++)
      if (wanted[service][member]) {
        replace(service, member);
        services |= 1u << service;
      }
  return services;
}
