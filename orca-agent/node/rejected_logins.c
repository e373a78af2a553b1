#include "orca-agent/node/rejected_logins.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

static bool mentions(const char *text, const char *const *phrases) {
  for (; *phrases; phrases++)
    if (strcasestr(text, *phrases))
      return true;
  return false;
}

enum pull_refusal pull_refusal_of(const char *docker_error) {
  if (mentions(docker_error, (const char *const[]){"unauthorized", "incorrect username or password", "token has expired", NULL}))
    return PULL_UNAUTHORIZED;
  if (mentions(docker_error, (const char *const[]){"denied", "forbidden", "no basic auth credentials", NULL}))
    return PULL_DENIED;
  return PULL_NOT_REFUSED;
}

static void remove_at(Model__NodeStatus *status, size_t at) {
  pb_free(status->rejected_logins[at]);
  status->n_rejected_logins--;
  memmove(status->rejected_logins + at, status->rejected_logins + at + 1, (status->n_rejected_logins - at) * sizeof(Model__RejectedLogin *));
}

bool rejected_logins_set(Model__NodeStatus *status, const char *host, int64_t updated_ms, bool rejected) {
  for (size_t i = 0; i < status->n_rejected_logins; i++) {
    if (status->rejected_logins[i]->updated_ms != updated_ms || strcmp(status->rejected_logins[i]->host, host) != 0)
      continue;
    if (!rejected)
      remove_at(status, i);
    return !rejected;
  }
  if (!rejected)
    return false;

  if (status->n_rejected_logins == REJECTED_LOGINS_MAX)
    remove_at(status, 0);

  Model__RejectedLogin *login = pb_new(&model__rejected_login__descriptor);
  login->host = xstrdup(host);
  PB_SET(login, updated_ms, updated_ms);
  status->rejected_logins = xreallocarray(status->rejected_logins, status->n_rejected_logins + 1, sizeof(Model__RejectedLogin *));
  status->rejected_logins[status->n_rejected_logins++] = login;
  return true;
}

void rejected_logins_clear(Model__NodeStatus *status) {
  while (status->n_rejected_logins)
    remove_at(status, status->n_rejected_logins - 1);

  free(status->rejected_logins);
  status->rejected_logins = NULL;
}
