/* What the keys of a service or job reach, and the one walk over them that policy, project scope and previews share.
 *
 * Each of these has a switch over all reaches without a default, so a new reach does not compile until each has decided about it. Threads: pure
 * functions. */
#ifndef ORCA_COMMON_SPEC_SPEC_REACH_H
#define ORCA_COMMON_SPEC_SPEC_REACH_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "common/spec/feature_level.h"

struct Model__ServiceSpec;

enum spec_reach {
  REACH_NOTHING = 1,
  REACH_PROJECT, /* its own */

  /* other projects */
  REACH_SERVICE,          /* NAME or PROJECT/NAME */
  REACH_SERVICE_BY_LABEL, /* a node's label, which may be orca.service/PROJECT/NAME */
  REACH_INTERNAL_NETWORK, /* `internal`, also where it is false */
  REACH_DOMAIN,
  REACH_IMAGE,
  REACH_STORED_FILE,  /* by its hash */
  REACH_AUTH_ADDRESS, /* a URL that the proxy asks, outside of the containers' firewall */

  /* the host */
  REACH_NETWORK_BY_NAME, /* its own, a shared one or the host's */
  REACH_PRIVILEGES,
  REACH_DEVICE,
  REACH_CAPABILITY,
  REACH_ISOLATION, /* an option of Docker that can weaken it: spec_option_need() says whether this value does */
  REACH_GPU,
  REACH_PATH, /* of the host, or in the infra directory */
  REACH_VOLUME_DRIVER,
  REACH_VOLUME_OPTIONS,
  REACH_DOCKER_VOLUME, /* any volume of the node's Docker */
  REACH_NODE_PORT,

  /* the network */
  REACH_URL,    /* that a node fetches */
  REACH_MODULE, /* a URL, or a path in the infra directory */

  /* a credential of the cluster */
  REACH_SECRET,
  REACH_BUILD_SECRET,
  REACH_SECRETS_IN_TEXT, /* ${secrets.NAME} */
  REACH_REPOSITORY,      /* which a git key reads */
};

/* "other projects", "the host", "the network" or "credentials"; NULL: it stays within the project. */
const char *spec_reach_text(enum spec_reach reach);

/* One value of a spec. Its parts are borrowed for the visit. */
struct spec_value {
  enum spec_reach reaches;
  enum feature_level level;
  const char *path;        /* "containers[0].mounts[1].source" */
  const char *key;         /* "source" */
  const char *label;       /* in a table of strings: the name of the entry; else "" */
  const char *text;        /* a string, also one of an array or of a table of strings; else "" */
  ProtobufCMessage *table; /* that has the key. Only visitors of spec_filter() may change it, and only its numbers and flags */
};

/* Visits each value that the spec has, in sidecars too; a table before its keys. */
void spec_walk(const struct Model__ServiceSpec *spec, void (*visit)(void *arg, const struct spec_value *value), void *arg);
/* The same walk over a copy, which keeps only the values that `keep` allows. A table goes with a key that it requires, and fields that no key
 * declares go, too. The caller frees the copy. */
struct Model__ServiceSpec *spec_filter(const struct Model__ServiceSpec *spec, bool (*keep)(void *arg, const struct spec_value *value), void *arg);

#endif
