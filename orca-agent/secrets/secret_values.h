/* Inserts the values of secrets into a container's spec, and handles the label with the versions that a container was created with.
 *
 *   orca.secrets = "DB_URL:3 KEY:1:f TOKEN:7:g TLS:2:gf"     version; g: of the global scope; f: also a file
 * Secrets that do not fit into the label are left out and not reported.
 * Threads: pure. */
#ifndef ORCA_AGENT_SECRETS_SECRET_VALUES_H
#define ORCA_AGENT_SECRETS_SECRET_VALUES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "orca-agent/core/container.h"
#include "proto/node.pb-c.h"

struct secret_label {
  char name[132];
  uint64_t version;
  bool global, file;
};
void secret_label_write(const Node__Secrets *secrets, const Model__ServiceSpec *spec, char out[AGENT_SECRETS_LABEL_MAX]);
/* Parses the next entry of a label (untrusted input) and moves *at behind it. Returns false at the end. */
bool secret_label_next(const char **at, struct secret_label *ret);
bool secret_label_has_files(const char *label);

const Node__SecretValue *secret_value_of(const Node__Secrets *secrets, const char *name);
/* Replaces the references in a value of `env`. Errors contain the secret's name, never its value. */
int secret_resolve(const char *value, const Node__Secrets *secrets, struct buf *to, struct err *err);
void secret_values_free(Node__Secrets *secrets); /* wipes and frees the values; accepts NULL */

/* Returns whether its containers have files with secrets: secret_files, or templates. */
bool secret_files_wanted(const Model__ServiceSpec *spec);
/* The callback for spec_resolve_secrets() and spec_fill_template(); arg: a Node__Secrets. */
bool secret_lookup(void *arg, const char *name, const uint8_t **value, size_t *len);

#endif
