#include "orca-apiserver/helpers/acme/lego.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/file.h"
#include "common/json.h"
#include "common/subprocess.h"
#include "common/tls/cert.h"
#include "orca-apiserver/helpers/acme/lego_error.h"

#define HELP_LIMIT_MS 20000
#define LIMIT_MS 540000 /* less than the apiserver gives an order */
#define OUTPUT_MAX ((size_t)1 << 20)
#define ARGUMENTS_MAX 24
#define HOST_MAX 300u
#define ACCOUNT "orca@orca.invalid" /* lego names the account's files by an address. It is not sent: the account exists */
#define CSR "request.csr"

/* ret_status: as subprocess_wait() returns it. */
static int run(const char *const *argv, int limit_ms, struct buf *output, int *ret_status, struct err *err) {
  const struct subprocess_options options = {.argv = argv, .output_max = OUTPUT_MAX - 1, .errors_too = true};
  struct subprocess process;
  if (subprocess_start(&process, &options, err) < 0)
    return -1;
  *ret_status = subprocess_wait(&process, limit_ms, output);
  return 0;
}

/* Debian's lego does not know its version. Before 5, the options of an order are the program's own, and come before the command. */
static int is_version_4(const char *program, bool *ret, struct err *err) {
  struct buf help = BUF_INIT(OUTPUT_MAX);
  int status, rc = run((const char *const[]){program, "--help", NULL}, HELP_LIMIT_MS, &help, &status, err);
  if (rc == 0 && status != 0)
    rc = err_set(err, ERR_INTERNAL, "`%s --help` failed: %.*s", program, (int)strcspn(buf_str(&help), "\n"), buf_str(&help));
  *ret = strstr(buf_str(&help), "--dns.resolvers") != NULL;
  buf_free(&help);
  return rc;
}

/* ---- its files, in the working directory ---- */

static int write_in(const char *folder, const char *name, const char *text, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.1000s/%.100s", folder, name);
  return file_mkdir_p(folder, 0700, err) == 0 ? file_write_unsynced(path, text, strlen(text), 0600, err) : -1;
}

/* Version 4 reads only the traditional form, "EC PRIVATE KEY". */
static int write_account_key(const struct jws_key *account, const char *folder, struct err *err) {
  struct buf pem = BUF_INIT(TLS_PEM_MAX);
  int rc = jws_key_traditional_pem(account, &pem, err) == 0 ? write_in(folder, ACCOUNT ".key", buf_str(&pem), err) : -1;
  buf_wipe(&pem);
  return rc;
}

static int write_account(const struct lego_order *o, bool version_4, struct err *err) {
  char folder[400], keys[420];
  const char *host = strstr(o->server, "://");
  host = host ? host + 3 : o->server;
  size_t len = strcspn(host, "/?#");
  snprintf(folder, sizeof folder, "accounts/%.*s/" ACCOUNT, (int)(len < HOST_MAX ? len : HOST_MAX), host);
  for (char *colon = folder; (colon = strchr(colon, ':'));)
    *colon = '_';
  snprintf(keys, sizeof keys, "%s%s", folder, version_4 ? "/keys" : "");
  json_t *registration = version_4 ? json_pack("{s:{s:s}, s:s}", "body", "status", "valid", "uri", o->account_url)
                                   : json_pack("{s:s, s:s}", "status", "valid", "accountURL", o->account_url);
  json_t *account = json_pack("{s:s, s:s, s:o}", "id", ACCOUNT, "email", ACCOUNT, "registration", registration);
  char *text = account ? json_dumps(account, JSON_COMPACT) : NULL;
  int rc = text ? write_in(folder, "account.json", text, err) : err_set(err, ERR_UNPROCESSABLE, "account: the address is not valid UTF-8");
  free(text);
  json_decref(account);
  return rc == 0 ? write_account_key(o->account, keys, err) : -1;
}

static int write_request(const struct acme_request *request, struct buf *key_pem, struct err *err) {
  struct buf der = BUF_INIT(TLS_REQUEST_MAX);
  int rc = tls_key_and_request(request->names, request->name_count, key_pem, &der, err);
  if (rc == 0)
    rc = file_write_unsynced(CSR, der.data, der.len, 0600, err);
  buf_free(&der);
  return rc;
}

static int read_chain(struct buf *chain_pem, struct err *err) {
  glob_t found = {0};
  const char *path = NULL;
  bool has_files = glob("certificates/*.crt", 0, NULL, &found) == 0;
  for (size_t i = 0; has_files && i < found.gl_pathc; i++) /* beside NAME.crt there is NAME.issuer.crt */
    if (!path || strlen(found.gl_pathv[i]) < strlen(path))
      path = found.gl_pathv[i];
  int rc = path ? file_read(path, 0, chain_pem, err) : err_set(err, ERR_INTERNAL, "lego exited without a certificate");
  globfree(&found);
  return rc;
}

/* ---- the program ---- */

static int set_environment(const struct lego_order *o, const char *folder, struct err *err) {
  const char *name;
  json_t *value;
  bool failed = setenv("HOME", folder, 1) < 0 || setenv("LEGO_LOG_FORMAT", "text", 1) < 0;
  failed |= setenv("GOMAXPROCS", "2", 1) < 0; /* a thread for each core could exceed the unit's TasksMax */
  failed |= *o->ca_file && setenv("LEGO_CA_CERTIFICATES", o->ca_file, 1) < 0;
  json_object_foreach(json_object_get(o->settings, "env"), name, value) failed |= setenv(name, json_as_text(value), 1) < 0;
  return failed ? err_errno(err, errno, "set the environment for lego") : 0;
}

static void make_arguments(const struct lego_order *o, bool version_4, const char *argv[ARGUMENTS_MAX]) {
  const char *const common[] = {
      "--accept-tos", "--path", ".", "--server", o->server, "--email", ACCOUNT, "--csr", CSR, "--dns", json_text(o->settings, "provider")};
  size_t n = 0;
  argv[n++] = json_text(o->settings, "program");
  if (!version_4)
    argv[n++] = "run";
  for (size_t i = 0; i < sizeof common / sizeof *common; i++)
    argv[n++] = common[i];
  if (*json_text(o->settings, "resolver")) {
    argv[n++] = "--dns.resolvers";
    argv[n++] = json_text(o->settings, "resolver");
  }
  if (!version_4) /* its lookup before the record was set may have left "no such name" in the resolver's cache */
    argv[n++] = "--dns.propagation.disable-rns";
  if (!json_flag(o->settings, "check_propagation"))
    argv[n++] = version_4 ? "--dns.disable-cp" : "--dns.propagation.disable-ans";
  if (version_4 && json_flag(json_object_get(o->request->directory, "meta"), "externalAccountRequired"))
    argv[n++] = "--eab"; /* it insists on this option even for an account that exists */
  if (version_4)
    argv[n++] = "run";
  argv[n] = NULL;
}

static int run_order(const struct lego_order *o, bool version_4, struct err *err) {
  const char *argv[ARGUMENTS_MAX];
  struct buf output = BUF_INIT(OUTPUT_MAX);
  make_arguments(o, version_4, argv);
  int status, rc = run(argv, LIMIT_MS, &output, &status, err);
  if (rc == 0 && status < 0)
    rc = err_set(err, ERR_TIMEOUT, "lego did not finish within %d minutes: the DNS record may not have propagated to all name servers",
                 LIMIT_MS / 60000);
  else if (rc == 0 && !WIFEXITED(status))
    rc = err_set(err, ERR_INTERNAL, "lego was killed by signal %d", WTERMSIG(status));
  else if (rc == 0 && status != 0)
    rc = lego_error(buf_str(&output), json_text(o->settings, "provider"), json_object_get(o->settings, "secrets"), err);
  buf_wipe(&output);
  return rc;
}

static int order_in(const char *folder, const struct lego_order *o, struct acme_certificate *ret, struct err *err) {
  bool version_4;
  if (chdir(folder) < 0)
    return err_errno(err, errno, "%s", folder);
  if (is_version_4(json_text(o->settings, "program"), &version_4, err) < 0 || set_environment(o, folder, err) < 0)
    return -1;
  if (write_account(o, version_4, err) < 0 || write_request(o->request, &ret->key_pem, err) < 0 || run_order(o, version_4, err) < 0)
    return -1;
  return read_chain(&ret->chain_pem, err);
}

int lego_order(const struct lego_order *o, struct acme_certificate *ret, struct err *err) {
  char in_memory[] = HELPER_HOME "/lego-XXXXXX", elsewhere[] = "/tmp/orca-lego-XXXXXX";
  const char *folder = mkdtemp(in_memory) ? in_memory : mkdtemp(elsewhere);
  if (!folder)
    return err_errno(err, errno, "create a directory for lego");
  int rc = order_in(folder, o, ret, err);
  if (file_remove_tree(folder) < 0)
    fprintf(stderr, "failed to remove %s, which contains the ACME account key: %s\n", folder, strerror(errno));
  return rc;
}
