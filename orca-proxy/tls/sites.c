#include "orca-proxy/tls/sites.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"

struct sites {
  atomic_uint count;
  uint64_t version;
  struct tls_server *tls;
  char *token, *answer;
  struct site_secret *secrets;
  size_t secret_count;
};

struct site_secret {
  char *project, *name, *value;
};

static struct tls_server *tls_of(const struct sites *before, const Node__Sites *message, size_t *skipped, struct err *err) {
  struct tls_site *list = calloc(message->n_sites + 1, sizeof *list);
  if (!list) {
    err_set(err, ERR_MEMORY, "out of memory for certificates");
    return NULL;
  }
  for (size_t i = 0; i < message->n_sites; i++) {
    const Node__Site *site = message->sites[i];
    list[i] = (struct tls_site){.names = (const char *const *)site->names,
                                .name_count = site->n_names,
                                .chain_pem = (const char *)site->chain_pem.data,
                                .chain_len = site->chain_pem.len,
                                .key_pem = (const char *)site->key_pem.data,
                                .key_len = site->key_pem.len,
                                .client_ca_pem = site->client_ca_pem};
  }
  struct tls_server *tls = tls_server_of_sites(before ? before->tls : NULL, list, message->n_sites, skipped, err);
  free(list);
  return tls;
}

static int keep_secrets(struct sites *s, const Node__Sites *message) {
  if (!(s->secrets = calloc(message->n_secrets + 1, sizeof *s->secrets)))
    return -1;
  for (size_t i = 0; i < message->n_secrets; i++) {
    const Node__RuleSecret *from = message->secrets[i];
    struct site_secret *to = &s->secrets[s->secret_count++];
    to->project = strdup(PB_STR(from->project));
    to->name = strdup(PB_STR(from->name));
    to->value = strndup(from->value.data ? (const char *)from->value.data : "", from->value.len);
    if (!to->project || !to->name || !to->value)
      return -1;
  }
  return 0;
}

const char *sites_secret(const struct sites *s, const char *service, const char *name) {
  size_t project_len = strcspn(service, "/"), len = strcspn(name, "}");
  for (size_t i = 0; i < s->secret_count; i++) {
    const struct site_secret *one = &s->secrets[i];
    if (strlen(one->project) == project_len && memcmp(one->project, service, project_len) == 0 && strlen(one->name) == len &&
        memcmp(one->name, name, len) == 0)
      return one->value;
  }
  return NULL;
}

struct sites *sites_new(const struct sites *before, const Node__Sites *message, size_t *skipped, struct err *err) {
  struct sites *s = calloc(1, sizeof *s);
  *skipped = 0;
  if (!s) {
    err_set(err, ERR_MEMORY, "out of memory for certificates");
    return NULL;
  }
  atomic_init(&s->count, 1);
  s->version = PB_GET(message, version, 0);
  if (keep_secrets(s, message) < 0) {
    err_set(err, ERR_MEMORY, "out of memory for secrets");
    sites_free(s);
    return NULL;
  }
  const Node__Challenge *challenge = message->n_challenges ? message->challenges[0] : NULL;
  const char *alpn_name = challenge ? PB_STR(challenge->alpn_name) : "";
  if ((message->n_sites || *alpn_name) && !(s->tls = tls_of(before, message, skipped, err))) {
    sites_free(s);
    return NULL;
  }
  if (*alpn_name && tls_server_answer_acme(s->tls, alpn_name, PB_STR(challenge->key_authorization), err) < 0) {
    sites_free(s);
    return NULL;
  }
  if (challenge) {
    s->token = strdup(PB_STR(challenge->token));
    s->answer = strdup(PB_STR(challenge->key_authorization));
  }
  return s;
}

struct sites *sites_ref(struct sites *s) {
  atomic_fetch_add_explicit(&s->count, 1, memory_order_relaxed);
  return s;
}

void sites_free(struct sites *s) {
  if (!s || atomic_fetch_sub_explicit(&s->count, 1, memory_order_acq_rel) != 1)
    return;
  tls_server_free(s->tls);
  for (size_t i = 0; i < s->secret_count; i++) {
    free(s->secrets[i].project);
    free(s->secrets[i].name);
    if (s->secrets[i].value)
      crypto_wipe(s->secrets[i].value, strlen(s->secrets[i].value));
    free(s->secrets[i].value);
  }
  free(s->secrets);
  free(s->token);
  free(s->answer);
  free(s);
}

uint64_t sites_version(const struct sites *s) {
  return s->version;
}

struct tls_server *sites_tls(const struct sites *s) {
  return s->tls;
}

bool sites_answer(const struct sites *s) {
  return s->tls || s->token;
}

bool sites_has(const struct sites *s, const char *host) {
  return s->tls && tls_server_has(s->tls, host);
}

const char *sites_challenge(const struct sites *s, struct span path) {
  size_t prefix = strlen(SITES_CHALLENGE_PATH), len = s->token ? strlen(s->token) : 0;
  bool same = len && s->answer && path.len == prefix + len && memcmp(path.at, SITES_CHALLENGE_PATH, prefix) == 0 &&
              memcmp(path.at + prefix, s->token, len) == 0;
  return same ? s->answer : NULL;
}
