#include "orca-apiserver/views/certificate_view.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/site_certs.h"

void certificate_view_summary(const struct api_cache *cache, int64_t now_ms, const char *domain, struct api_json *json) {
  char ascii[SPEC_DOMAIN_MAX];
  const char *name = spec_domain_ascii(domain, ascii) ? ascii : domain;
  char served_by[SITE_NAME_MAX];
  const Model__Certificate *cert = site_cert_get(cache, name, NULL), *wildcard = cert ? NULL : site_cert_serving(cache, name, served_by);
  if (wildcard && wildcard->not_after_ms > now_ms) {
    cert = wildcard;
    name = served_by;
  }
  const char *not_ordered = site_cert_not_ordered(cache, name), *error = cert ? PB_STR(cert->last_error) : "";
  bool there = cert && cert->chain_pem.len, over = there && cert->not_after_ms <= now_ms;
  api_json_str(json, "state", over ? "expired" : there ? "valid" : *error ? "failed" : not_ordered ? "none" : "ordered");
  api_json_bool(json, "own", cert && cert->own);
  api_json_time(json, "issued", there ? cert->issued_ms : 0);
  api_json_time(json, "expires", there ? cert->not_after_ms : 0);
  api_json_time(json, "renews", there && !not_ordered ? site_cert_renew_at(cert, name) : 0);
  api_json_str(json, "error", *error ? error : !there && not_ordered ? not_ordered : "");
  api_json_time(json, "next_try", cert && *error ? cert->next_try_ms : 0);
}

/* The error contains the type of RFC 8555 section 6.7, or names what failed on the master. */
/* What a user can do about the error of an order; NULL: nothing, it is tried again. */
static const char *certificate_view_advice(const char *error) {
  static const struct {
    const char *part, *advice;
  } known[] = {
      {"acme:error:caa", "Add the certificate authority to the domain's CAA record, or remove that record."},
      {"acme:error:rateLimited",
       "The certificate authority's rate limit was reached. Wait for the next attempt, or choose another CA with [acme] directory."},
      {"lego: ", "Check [acme] dns_provider and dns_env against `lego dnshelp -c PROVIDER` on a master, then run `orcactl cert retry`."},
      {"acme:error:connection",
       "Open port 80 (443 for tls-alpn-01) to the internet in your firewall and router, for every IP address that the domain resolves to."},
      {"acme:error:dns", "Create a DNS record that points the domain to a node."},
      {"acme:error:unauthorized", "Another server is responding for this domain. Point all of its DNS records (A and AAAA) to this cluster."},
      {"acme:error:incorrectResponse", "Another server is responding for this domain. Point all of its DNS records (A and AAAA) to this cluster."},
      {"acme:error:tls", "Port 443 must reach the nodes without a proxy that terminates TLS. Otherwise, use the http-01 challenge."},
      {"acme:error:rejectedIdentifier",
       "The certificate authority does not issue certificates for this domain. Use another domain or a custom certificate (tls_cert)."},
      {"acme:error:externalAccountRequired", "The certificate authority requires external account binding. Set [acme] eab_key_id."},
      {"acme:error:invalidContact", "Correct [acme] email in cluster.toml."},
      {"acme:error:unsupportedContact", "Correct [acme] email in cluster.toml."},
      {"eab_hmac_key", "Set the secret referenced by [acme] eab_hmac_key with `orcactl secrets set NAME --cluster`."},
      {"dns_hook", "Run the [acme] dns_hook program on the master as user orca-acme, with the same arguments, and fix the errors that it reports."},
      {"not the directory of an ACME server", "Correct [acme] directory in cluster.toml."},
      {"SSL certificate problem", "Set [acme] ca_file to the root certificate of the ACME server."},
      {"resolve host", "The master cannot resolve the ACME server's hostname. Check its DNS settings."},
  };
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    if (strstr(error, known[i].part))
      return known[i].advice;
  return NULL;
}

static const char *advice(const struct api_cache *cache, int64_t now_ms, const char *name, const Model__Certificate *cert) {
  if (cert && cert->held_back_ms && !cert->failures)
    return "Correct the DNS record or port reported by the check. The check runs every 30 seconds.";
  const char *known = cert && *PB_STR(cert->last_error) ? certificate_view_advice(cert->last_error) : NULL;
  if (known)
    return known;
  if (cert && *PB_STR(cert->last_error))
    return "The order is retried automatically. To retry now, run `orcactl cert retry`.";
  if (cert && cert->own)
    return cert->not_after_ms <= now_ms ? "Replace the certificate files and run `orcactl deploy`."
                                        : "Before the certificate expires, replace its files and run `orcactl deploy`.";
  char served_by[SITE_NAME_MAX];
  const Model__Certificate *serving = site_cert_serving(cache, name, served_by);
  if (serving && (serving == cert || serving->not_after_ms > now_ms))
    return "";
  return site_cert_not_ordered(cache, name) ? "See docs/services/https.md for how to obtain a certificate."
                                            : "No action is needed: the certificate is being ordered.";
}

void certificate_view_detail(const struct api_cache *cache, int64_t now_ms, const char *name, struct api_json *json) {
  static const char *const challenges[] = {"http-01", "dns-01", "tls-alpn-01"};
  char served_by[SITE_NAME_MAX];
  const Model__Certificate *cert = site_cert_get(cache, name, NULL), *serving = site_cert_serving(cache, name, served_by);
  size_t challenge = site_cert_challenge(cache, name);
  struct tls_certificate read;
  struct err err;
  bool readable = serving && tls_certificate_read((const char *)serving->chain_pem.data, serving->chain_pem.len, &read, &err) == 0;
  api_json_str(json, "served_by", serving ? served_by : "");
  api_json_str(json, "issuer", readable ? read.issuer : "");
  api_json_str(json, "challenge",
               site_cert_not_ordered(cache, name) || challenge >= sizeof challenges / sizeof *challenges ? "" : challenges[challenge]);
  api_json_array(json, "checks");
  for (size_t i = 0; cert && i < cert->n_checks; i++) {
    static const char *const levels[] = {"ok", "warning", "wrong"};
    uint32_t level = cert->checks[i]->level;
    api_json_object(json, NULL);
    api_json_str(json, "check", PB_STR(cert->checks[i]->check));
    api_json_str(json, "level", levels[level < 3 ? level : 2]);
    api_json_str(json, "text", PB_STR(cert->checks[i]->text));
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_str(json, "renewal_reason", serving ? PB_STR(serving->renewal_reason) : "");
  api_json_u64(json, "failures", cert ? cert->failures : 0);
  api_json_str(json, "advice", advice(cache, now_ms, name, cert));
}
