/* What the agent asks its master for. No callback is called before the function has returned. Threads: the loop's. */
#ifndef ORCA_AGENT_GATEWAY_QUERIES_H
#define ORCA_AGENT_GATEWAY_QUERIES_H

#include "orca-agent/gateway/gateway_rpc.h"
#include "orca-agent/gc/cleaner.h"

/* content is NULL on failure. */
typedef void gateway_file_fn(void *arg, const uint8_t *content, size_t len, const struct err *err);
void gateway_get_file(struct gateway *g, const char *sha256, gateway_file_fn *done, void *arg);

/* The callback owns values and frees them with secret_values_free(); NULL on failure. */
typedef void gateway_secrets_fn(void *arg, Node__Secrets *values, const struct err *err);
void gateway_get_secrets(struct gateway *g, const char *instance, uint64_t revision, gateway_secrets_fn *done, void *arg);

/* The cluster's login for an image that is about to be pulled. NULL: it has none, or no master answers. The password is wiped after the callback. */
typedef void gateway_login_fn(void *arg, const Node__RegistryLogin *login);
void gateway_get_login(struct gateway *g, const char *image, gateway_login_fn *done, void *arg);

/* The same for a target of [logs] forward. */
void gateway_get_target_login(struct gateway *g, const char *url, agent_login_fn *done, void *arg);

/* Asks which images and volumes the cluster still needs. directory: files_dir(). */
void gateway_find_needed(struct gateway *g, const char *directory, Node__FindNeeded *what, cleaner_needed_fn *done, void *arg);

#endif
