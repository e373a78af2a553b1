/* What BuildKit answers, as text for people, and how the build has ended. Threads: pure functions of their arguments. */
#ifndef ORCA_AGENT_BUILDS_BUILD_OUTPUT_H
#define ORCA_AGENT_BUILDS_BUILD_OUTPUT_H

#include <jansson.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "proto/node.pb-c.h"

#define BUILD_STEPS_MAX 1024u

struct build_output {
  const Node__BuildImage *order;   /* NULL: the scope is not checked */
  bool out_of_scope;               /* the build must be aborted */
  char image[80];                  /* "sha256:…", once it is there */
  char error[512];                 /* "": none so far */
  char failed_step[200];           /* its name; "": none so far */
  uint64_t steps[BUILD_STEPS_MAX]; /* those that were named, by their digests */
  size_t step_count;
};

/* One object of the answer: appends its text to `text`. */
void build_output_read(struct build_output *o, const json_t *line, struct buf *text);

struct build_setting {
  const char *version; /* of Docker */
  unsigned api;        /* the minor version of its API */
  uint64_t memory;     /* the limit, in bytes */
  const char *dockerfile;
  size_t dockerfile_len;
};
/* Adds the cause and the remedy to an error of which Docker names only the symptom: the memory limit, syntax that is newer than the engine, or the
 * step. */
void build_output_explain(struct build_output *o, const struct build_setting *setting);

#endif
