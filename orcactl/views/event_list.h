/* Lists entries with a time, and follows new ones: `events` and `audit`. Threads: none. */
#ifndef ORCA_ORCACTL_EVENT_LIST_H
#define ORCA_ORCACTL_EVENT_LIST_H

#include <jansson.h>

#include "orcactl/core/ctl.h"

struct entries {
  const char *path;                                          /* path of the API; all strings are borrowed */
  const char *list;                                          /* key of the entries in the response */
  const char *event;                                         /* name of an entry's event in the stream */
  const char *const *filters;                                /* options that are parameters of the API with the same names; ends with NULL */
  void (*print)(const struct ctl *ctl, const json_t *entry); /* to stdout, for people */
  const char *service;                                       /* a filter that no option gives; may be NULL */
};

/* Runs the verb with --since, --tail, --follow and the filters. Returns the exit code. */
int event_list_show(struct ctl *ctl, const struct entries *of);
/* The entry's time in the local time zone: "2026-11-21 12:00:00"; "-" if it has none. */
void event_list_time(const json_t *entry, char out[32]);

#endif
