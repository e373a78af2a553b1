/* Parses Docker's responses. The input is untrusted: a wrong type, an excessive length or a missing field leaves the value unset or fails the whole
 * response. Threads: pure functions. */
#ifndef ORCA_AGENT_DOCKER_DOCKER_PARSE_H
#define ORCA_AGENT_DOCKER_DOCKER_PARSE_H

#include <jansson.h>

#include "common/err.h"
#include "orca-agent/core/container.h"
#include "orca-agent/core/core.h"

struct docker_self { /* identifies this agent's containers */
  const char *cluster_id, *node;
};

/* Returns the error for the HTTP status of a failed request, or `otherwise` if the status has no specific meaning. */
enum err_code docker_error_code(int status, enum err_code otherwise);
/* Parses Docker's JSON. NUL characters are accepted (the output of a health check may contain them); control bytes become spaces, invalid UTF-8
 * becomes '?'. Returns NULL when it is not JSON. */
json_t *docker_parse_json(const char *text, size_t len);
/* GET /containers/json: the caller frees *ret. */
int docker_parse_list(const json_t *json, const struct docker_self *self, struct agent_container **ret, size_t *ret_count, struct err *err);
/* GET /containers/ID/json */
int docker_parse_inspect(const json_t *json, const struct docker_self *self, struct agent_container *ret, struct err *err);
/* GET /networks */
int docker_parse_networks(const json_t *json, const struct docker_self *self, struct agent_found_network **ret, size_t *ret_count, struct err *err);
/* GET /images/REF/json: the id, and NAME@sha256:… for the repository of ref ("" when the image never came from a registry). */
int docker_parse_image(const json_t *json, const char *ref, char id[AGENT_IMAGE_MAX], char digest[AGENT_IMAGE_MAX], struct err *err);
/* One event of GET /events. Returns false for other agents' containers and irrelevant events. container_id points into json. */
bool docker_parse_event(const json_t *json, const struct docker_self *self, struct agent_event *ret);
/* 2026-11-21T12:00:00.123456789Z → Unix ns; 0 for Docker's "never" (year 1) and for anything else. */
int64_t docker_parse_time(const char *text);

/* Progress of a pull, summed over its layers. */
#define DOCKER_PULL_LAYERS 128
struct docker_pull {
  struct {
    char id[32];
    int64_t current, total;
    bool done;
  } layers[DOCKER_PULL_LAYERS];
  size_t count;
  char error[256]; /* "" without an error */
};
/* Parses one line. Returns true when docker_pull_text() may have changed. */
bool docker_pull_line(struct docker_pull *pull, const json_t *line);
void docker_pull_text(const struct docker_pull *pull, char out[64]); /* "3 of 7 layers, 41 %" */

#endif
