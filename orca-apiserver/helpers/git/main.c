/* Does one task with the infra repository and ends. orca-apiserver starts it, so that neither git nor the repository's files can hold up its loop.
 *
 *   stdin    one JSON object, which is one of
 *            {"home", "repo", "branch", "last", "again", "key", "known_hosts", "environment", "env", "require_signed", "signers", "registries"}: read
 * the repository home: an empty folder of this task alone; last: the commit that was read before, and is read only with again; key: the private
 * key for SSH, or ""; registries: logins, each {"host", "project", "username", "password"}, project "" for all
 *            {"status": {"host", "repo", "commit", "token", "state", "description", "context", "url"}}: set a commit's status
 *            {"tags": {"registry", "path", "username", "password"}}: list the tags of an image
 *            {"module": {"image", "username", "password"}}: fetch a WebAssembly module from a registry
 *            {"build": {"home", "repo", "branch", "key", "known_hosts", "context", "dockerfile", "last", "fork", "submodules", "watch", "watched"}}:
 * pack the context of an image's build into descriptor 3, unless the digest of the files of "watch" is "watched". With "commit", that
 * commit is built, and descriptor 3 may already contain its pack. With "only_head", only the branch's commit is reported
 *            {"application": {...}}: read the services of an application's repository; see app_repo.h
 *            {"catalog": {...}}: read a template catalog; see catalog_repo.h
 *            {"change": {"home", "repo", "branch", "key", "known_hosts", "project", "name", "toml", "author", "message"}}: commit a changed service
 *              For If-Match also "base", the cluster's spec; "deployed", the commit that the cluster has; "environment" and "env"
 *            {"addition": {"home", "repo", "branch", "key", "known_hosts", "project", "author", "message", "environment", "env", "files", "compose",
 * "services", "secrets"}}: commit the files of new services; services: {"PROJECT/NAME": SPEC}, and secrets: {NAME: VALUE}, as they were planned
 *            {"outline": {"home", "repo", "branch", "key", "context"}}: how a folder would be built; branch "": the default one
 *            {"target": {"home", "repo", "branch", "key", "known_hosts", "author", "message", "backup"}}: commit the last target of that [backup]
 *            {"decrypt": {"home", "key", "text"}}: read a secrets.enc.toml, which was encrypted for the key
 *   stdout   {"commit", "subject", "forced", "known_hosts", "deploy", "encrypted", "faults", "error"}; deploy: the body of POST /deploy; without it
 * and "error": the commit is the last one. For a status {} or {"error"}, for tags {"tags"} or {"error"}, for a module {"module": BASE64} or
 * {"error"}, for a secrets.enc.toml {"secrets": {NAME: VALUE}} or {"error"}. Keys travel through these files only, never through arguments. With
 * arguments it is the program that git starts in place of ssh. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/packages/version.h"
#include "orca-apiserver/helpers/git/app_repo.h"
#include "orca-apiserver/helpers/git/build_context.h"
#include "orca-apiserver/helpers/git/catalog_repo.h"
#include "orca-apiserver/helpers/git/commit_status.h"
#include "orca-apiserver/helpers/git/encrypted_secrets.h"
#include "orca-apiserver/helpers/git/infra_repo.h"
#include "orca-apiserver/helpers/git/registry_module.h"
#include "orca-apiserver/helpers/git/registry_tags.h"
#include "orca-apiserver/helpers/git/repo_outline.h"
#include "orca-apiserver/helpers/git/service_addition.h"
#include "orca-apiserver/helpers/git/service_change.h"
#include "orca-apiserver/helpers/git/target_change.h"

#define REQUEST_MAX ((size_t)1 << 20)
#define SSH_ARGS_MAX 64

/* Paths are relative to the home, where git was started: as options of ssh they must have no spaces. */
static int run_ssh(int argc, char **argv) {
  static const char *const options[] = {"ssh",
                                        "-F",
                                        "/dev/null",
                                        "-i",
                                        "key",
                                        "-oIdentitiesOnly=yes",
                                        "-oIdentityAgent=none",
                                        "-oBatchMode=yes",
                                        "-oConnectTimeout=15",
                                        "-oStrictHostKeyChecking=accept-new",
                                        "-oUserKnownHostsFile=known_hosts",
                                        "-oGlobalKnownHostsFile=/dev/null"};
  const char *args[SSH_ARGS_MAX], *home = getenv("HOME");
  size_t n = sizeof options / sizeof *options;
  memcpy(args, options, sizeof options);
  for (int i = 1; i < argc && n < SSH_ARGS_MAX - 1; i++)
    args[n++] = argv[i];
  args[n] = NULL;
  if (home && chdir(home) == 0)
    execvp(args[0], (char *const *)(uintptr_t)args);
  fputs("fatal: ssh can't be started: apt-get install openssh-client\n", stderr);
  return 127;
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-git", argc, argv))
    return 0;

  if (argc > 1)
    return run_ssh(argc, argv);
  struct buf input = BUF_INIT(REQUEST_MAX);
  while (buf_read(&input, STDIN_FILENO, (size_t)64 << 10) > 0)
    ;
  json_t *request = json_loadb(buf_str(&input), input.len, 0, NULL);
  buf_wipe(&input);
  const json_t *status = json_object_get(request, "status"), *tags = json_object_get(request, "tags"),
               *encrypted = json_object_get(request, "decrypt"), *module = json_object_get(request, "module"),
               *build = json_object_get(request, "build"), *change = json_object_get(request, "change"),
               *addition = json_object_get(request, "addition"), *target = json_object_get(request, "target"),
               *outline = json_object_get(request, "outline"), *application = json_object_get(request, "application"),
               *catalog = json_object_get(request, "catalog");
  json_t *answer = !request      ? json_pack("{s:s}", "error", "orca-git received no request")
                   : status      ? commit_status_post(status)
                   : tags        ? registry_tags_read(tags)
                   : module      ? registry_module_read(module)
                   : build       ? build_context_read(build)
                   : change      ? service_change_push(change)
                   : addition    ? service_addition_push(addition)
                   : outline     ? repo_outline_read(outline)
                   : application ? app_repo_read(application)
                   : catalog     ? catalog_repo_read(catalog)
                   : target      ? target_change_push(target)
                   : encrypted   ? encrypted_secrets_read(encrypted)
                                 : infra_repo_read(request);
  int rc = answer && json_dumpf(answer, stdout, JSON_COMPACT) == 0 && fflush(stdout) == 0 ? 0 : 1;
  json_decref(answer);
  json_decref(request);
  return rc;
}
