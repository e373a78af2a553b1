/* Docker's options of a container: the one form of those with several spellings, and what they need of [policy]. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SPEC_OPTIONS_H
#define ORCA_COMMON_SPEC_SPEC_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/spec/spec_reach.h"
#include "proto/model.pb-c.h"

#define SPEC_OPTION_MAX 256
#define SPEC_HOST_GATEWAY "host-gateway"

/* Never NULL: empty options for a spec that has none. Borrowed. */
const Model__ContainerOptions *spec_options(const Model__ServiceSpec *spec);
/* Removes flags that say what holds anyway, and frees options that are empty then. Accepts a pointer to NULL. */
void spec_options_tidy(Model__ContainerOptions **options);

/* "cap_net_raw" → "NET_RAW". Returns `out`. */
const char *spec_cap_form(const char *cap, char out[SPEC_OPTION_MAX]);
/* "seccomp:unconfined" → "seccomp=unconfined", "no-new-privileges" → "no-new-privileges=true". Returns `out`. */
const char *spec_security_opt_form(const char *option, char out[SPEC_OPTION_MAX]);
/* "v6=[::1]" → "v6:::1", as Docker takes it. false: it is no entry of extra_hosts. */
bool spec_extra_host_form(const char *entry, char out[2 * SPEC_OPTION_MAX]);
/* The limits in a value of ContainerOptions.ulimits. false: it is none. */
bool spec_ulimit_parse(const char *value, int64_t *ret_soft, int64_t *ret_hard);
/* The bit of a platform like "linux/arm64/v8", as in architecture.h. 0: it is none, or NULL. */
uint32_t spec_platform_architecture(const char *platform);

/* The first key of the spec that an agent without NodeStatus.takes_options would leave out; NULL: none. Static. */
const char *spec_first_option(const Model__ServiceSpec *spec);

struct spec_need {
  const char *policy_key;      /* "allow_caps" */
  char entry[SPEC_OPTION_MAX]; /* what that list must have; "": the key is a flag */
};
/* Whether a value with REACH_ISOLATION weakens isolation, and what [policy] must say for it. */
bool spec_option_need(const struct spec_value *value, struct spec_need *ret);

#endif
