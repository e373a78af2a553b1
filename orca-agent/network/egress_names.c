#include "orca-agent/network/egress_names.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"

#define FIRST_RETRY (250 * NS_PER_MS)
#define BLOCKING_RETRIES 3
#define QUICK_RETRIES 7

struct egress_name *egress_names_use(struct egress_names *names, const char *text, bool denied, int64_t now) {
  struct egress_name *slot = NULL;
  size_t taken = 0;

  for (size_t i = 0; i < names->count; i++) {
    struct egress_name *name = &names->list[i];
    if (name->denied != denied)
      continue;
    if (strcmp(name->text, text) == 0) {
      if (name->used + EGRESS_ADDRESS_VALID < now) { /* its addresses may have expired */
        name->answered = false;
        name->due = 0;
      }
      name->used = now;
      return name;
    }

    taken++;
    if (!name->resolving && name->used + EGRESS_ADDRESS_VALID < now)
      slot = name;
  }

  if (!slot && taken == EGRESS_NAMES_MAX)
    return NULL;
  if (!slot)
    slot = &names->list[names->count++];

  *slot = (struct egress_name){.denied = denied, .used = now};
  snprintf(slot->text, sizeof slot->text, "%s", text);
  return slot;
}

struct egress_name *egress_names_next(struct egress_names *names) {
  struct egress_name *next = NULL;

  for (size_t i = 0; i < names->count; i++)
    if (!next || names->list[i].due < next->due)
      next = &names->list[i];
  return next;
}

/* In a full list, a new address replaces the least recently seen. */
static size_t address_slot(struct egress_name *name, uint32_t address) {
  size_t oldest = 0;

  for (size_t i = 0; i < name->count; i++) {
    if (name->list[i].address == address)
      return i;
    if (name->list[i].found < name->list[oldest].found)
      oldest = i;
  }
  return name->count < EGRESS_ADDRESSES_MAX ? name->count++ : oldest;
}

void egress_name_resolved(struct egress_name *name, const char *output, int64_t now) {
  AUTO_FREE char *lines = xstrdup(output ? output : "");
  bool found = false;

  for (char *rest = lines, *line; (line = strsep(&rest, "\n"));) {
    struct in_addr in;
    if (inet_pton(AF_INET, line, &in) != 1)
      continue;

    size_t slot = address_slot(name, ntohl(in.s_addr));
    name->list[slot].address = ntohl(in.s_addr);
    name->list[slot].found = now;
    found = true;
  }

  /* systemd-resolved responds with SERVFAIL to every unknown single-label name. */
  name->failed = !output && strchr(name->text, '.');

  name->due = now + EGRESS_LOOKUP_EVERY;
  if (found)
    name->empty_results = 0;
  else if (name->empty_results < QUICK_RETRIES)
    name->due = now + (FIRST_RETRY << name->empty_results++);
  name->answered |= found || name->empty_results > BLOCKING_RETRIES;
}

bool egress_name_is_unknown(const struct egress_name *name, int64_t now) {
  for (size_t i = 0; i < name->count; i++)
    if (name->list[i].found + EGRESS_ADDRESS_VALID > now)
      return false;
  return name->answered && name->failed;
}
