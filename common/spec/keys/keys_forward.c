/* Keys of cluster.toml for what leaves the cluster: [[logs.forward]], and the collector of [observability]. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static const struct spec_choice types[] = {{"loki", MODEL__LOG_TARGET_TYPE__LOG_TARGET_LOKI, false, false},
                                           {"otlp", MODEL__LOG_TARGET_TYPE__LOG_TARGET_OTLP, false, false},
                                           {"syslog", MODEL__LOG_TARGET_TYPE__LOG_TARGET_SYSLOG, false, false},
                                           END};

/* Nodes look up no names, and speak no TLS there. */
static const char *check_node_url(const char *s) {
  const char *at = strncmp(s, "http://", 7) == 0 ? s + 7 : strncmp(s, "tcp://", 6) == 0 ? s + 6 : "";
  bool v6 = *at == '[';
  size_t len = strcspn(at + v6, v6 ? "]" : ":/");
  char host[64];
  uint8_t address[16];
  snprintf(host, sizeof host, "%.*s", (int)(len < 63 ? len : 63), at + v6);
  for (const char *c = s; *c; c++)
    if (*c <= ' ' || *c >= 0x7f)
      return "must not contain spaces";
  return strlen(s) <= 1000 && inet_pton(v6 ? AF_INET6 : AF_INET, host, address) == 1
             ? NULL
             : "must be a URL with an IP address, like \"http://10.0.0.5:3100\", or \"tcp://10.0.0.5:514\" for syslog";
}

const char *spec_check_collector(const char *s) {
  const char *host = strncmp(s, "https://", 8) == 0 ? s + 8 : strncmp(s, "http://", 7) == 0 ? s + 7 : "";
  for (const char *c = s; *c; c++)
    if (*c <= ' ' || *c >= 0x7f)
      return "must not contain spaces";
  return strlen(s) <= 1000 && *host && *host != '/' && !strpbrk(host, "?#@") ? NULL : "must be a URL like \"https://logs.example.com\"";
}

/* Over TLS also by name: another program sends there. */
static const char *check_target(const char *s) {
  return strncmp(s, "https://", 8) == 0 ? spec_check_collector(s) : check_node_url(s);
}

static const struct spec_key forward_keys[] = {
    {.name = "type", .kind = SPEC_CHOICE, .flags = SPEC_REQUIRED, .choices = types, .help = "Protocol of the log receiver."},
    {.name = "url",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = check_target,
     .help = "Receiver URL, reachable from every node: `https://logs.example.com`, `http://10.0.0.5:3100`, or `tcp://10.0.0.5:514` for syslog."},
    {.name = "user", .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_nonempty, .help = "Username for basic authentication."},
    {.name = "password",
     .kind = SPEC_STRING,
     .flags = SPEC_SECRETS,
     .check = spec_check_is_secret,
     .help = "Password, as a cluster secret: `${secrets.NAME}`. Without `user`, it is sent as a bearer token."},
};

static void finish(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__LogTarget *t = target;
  bool is_tcp = t->url && strncmp(t->url, "tcp://", 6) == 0;
  if (t->url && t->has_type && is_tcp != (t->type == MODEL__LOG_TARGET_TYPE__LOG_TARGET_SYSLOG))
    KEY_FAULT(r, table, "url", is_tcp ? "must begin with http:// or https://" : "must begin with tcp://");
  if (t->url && strncmp(t->url, "https://", 8) != 0 && (t->user || t->password))
    KEY_FAULT(r, table, t->user ? "user" : "password", "requires an https:// URL");
  else if (t->user && !t->password)
    KEY_FAULT(r, table, "user", "requires a `password`");
}

void spec_finish_observability(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__ClusterSpec *c = target;
  if ((c->otlp_user || c->otlp_password) && (!c->otlp_endpoint || strncmp(c->otlp_endpoint, "https://", 8) != 0))
    KEY_FAULT(r, table, c->otlp_user ? "otlp_user" : "otlp_password", "requires an `otlp_endpoint` with https://");
  else if (c->otlp_user && !c->otlp_password)
    KEY_FAULT(r, table, "otlp_user", "requires an `otlp_password`");
}

const struct spec_table spec_forward_table = {"[[logs.forward]]",
                                              "Log forwarding (log drains). Each node sends its instances' logs to these receivers.",
                                              &model__log_target__descriptor, KEYS(forward_keys), .finish = finish};
