/* GET /cluster/install: the script that installs orca on a new machine and lets it join; GET /cluster/packages/{name}: what it installs. The line
 * that `orcactl token create --join` prints fetches the script over a connection whose key it pins; the script trusts the cluster's CA from then on.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file.h"
#include "common/packages/apt_source.h"
#include "common/packages/recommended.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/handlers/cluster/packages.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

static const char *const folders[] = {PACKAGE_CARRIED_DIR, PACKAGE_JOINED_DIR};

static const char script_begin[] = "#!/bin/sh\n"
                                   "# Installs orca on this machine and makes it a node: sh -s TOKEN@HOST [--master | --witness]\n"
                                   "set -eu\n"
                                   "fail() { echo \"$1\" >&2; exit 1; }\n"
                                   "[ $# -ge 1 ] || fail 'want TOKEN@HOST, as `orcactl token create --join` prints it'\n"
                                   "[ \"$(id -u)\" = 0 ] || fail 'run this as root: … | sudo sh -s …'\n"
                                   "command -v apt-get >/dev/null || fail 'this script installs Debian packages: install orca-worker and orcactl "
                                   "yourself, then run `orcactl join`'\n"
                                   "host=${1##*@} token=${1%%.*} dir=$(mktemp -d)\n"
                                   "trap 'rm -rf \"$dir\"' EXIT\n"
                                   "cat >\"$dir/ca.pem\" <<'END'\n";

/* The token is checked first; a machine that has keys may repeat its join with a used one. */
static const char script_check[] =
    "master= witness=\n"
    "for option; do case $option in --master) master=1 ;; --witness) master=1 witness=1 ;; esac; done\n"
    "get() { printf 'Authorization: Bearer %s\\n' \"$token\" | curl -sS --connect-timeout 10 --cacert \"$dir/ca.pem\" -H @- \"$@\"; }\n"
    "new=true\n"
    "[ ! -e /etc/orca/keys/agent.pub ] || new=false\n"
    "status=$(get -o \"$dir/answer\" -w '%{http_code}' \"https://$host/api/v1/cluster/join-requirements?new=$new&master=${master:-0}\")\n"
    "[ \"$status\" = 200 ] || fail \"nothing was installed: $(sed -n 's/.*\"error\": *\"\\([^\"]*\\)\".*/\\1/p' \"$dir/answer\")\"\n"
    "encrypt=$(grep -o '\"wireguard\": *true' \"$dir/answer\" || true)\n";

static const char script_end[] = PACKAGES_ADD_RECOMMENDED
    "architecture=$(dpkg --print-architecture)\n"
    "case \"$packages\" in *\"_$architecture.deb\"*) ;; *)\n"
    "  [ -e " APT_SOURCE_FILE " ] ||\n"
    "    fail \"this master has no packages for $architecture: install orca-worker and orcactl yourself, then run 'orcactl join'\"\n"
    "  version=${packages#*_} packages=\n"
    "  version=${version%%_*}\n"
    "  set_of=\"orca-common=$version orca-worker=$version orcactl=$version${master:+ orca-master=$version}\" ;;\n"
    "esac\n"
    "for package in $packages; do\n"
    "  case $package in orca-master_*) [ -n \"$master\" ] || continue ;; esac\n"
    "  get -f -o \"$dir/$package\" \"https://$host/api/v1/cluster/packages/$package\"\n"
    "done\n"
    "chmod 755 \"$dir\"\n"
    "echo 'installing orca' >&2\n"
    "[ -n \"$packages\" ] && set_of=$(echo \"$dir\"/*.deb)\n"
    "add_packages() { " PACKAGES_ADD_WIREGUARD_TOOLS "apt_get install -y -q $set_of >\"$dir/log\" 2>&1; }\n"
    "add_packages || { apt_get update -q 2>>\"$dir/log\" && add_packages; } || { tail -n 20 \"$dir/log\" >&2; fail 'the "
    "packages could not be installed'; }\n"
    "[ -z \"$packages\" ] || install -D -m 644 -t " PACKAGE_JOINED_DIR " \"$dir\"/*.deb\n"
    "[ -n \"$witness\" ] || add_recommended \"$encrypt\"\n"
    "orcactl join \"$@\"\n";

static bool is_package(const char *name) {
  size_t len = strlen(name);
  return len > 4 && strcmp(name + len - 4, ".deb") == 0 && strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.+-_~") == len && name[0] != '.';
}

static size_t list_folder(const char *folder, struct buf *out) {
  DIR *dir = opendir(folder);
  size_t count = 0;
  for (const struct dirent *entry; dir && (entry = readdir(dir));) {
    if (!is_package(entry->d_name))
      continue;
    if (out)
      buf_printf(out, "%s%s", count ? " " : "", entry->d_name);
    count++;
  }
  if (dir)
    closedir(dir);
  return count;
}

size_t packages_list(struct buf *out) {
  size_t count = 0;
  for (size_t i = 0; i < 2 && !count; i++)
    count = list_folder(folders[i], out);
  return count;
}

/* Lets the new machine have a file of this one. */
static bool add_file(struct buf *out, const char *path) {
  char text[8192];
  ssize_t len = file_read_start(path, text, sizeof text);
  if (len <= 0 || len == sizeof text - 1 || text[len - 1] != '\n' || strstr(text, "\nEND\n"))
    return false;
  buf_printf(out, "cat >'%s' <<'END'\n%sEND\nchmod 644 '%s'\n", path, text, path);
  return true;
}

/* The package repository that this master was installed from, if it was: updates of the new machine come from there. */
static void add_repository(struct buf *out) {
  static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-/";
  char source[APT_SOURCE_MAX], key[256];
  if (!apt_source_read(source) || !apt_source_field(source, "Signed-By", key, sizeof key))
    return;
  if (*key != '/' || strspn(key, allowed) < strlen(key) || !add_file(out, key))
    return;
  add_file(out, APT_SOURCE_FILE);
  add_file(out, "/etc/apt/preferences.d/orca");
}

void api_get_install(struct api_request *r) {
  char pem[API_CA_MAX];
  struct err err;
  struct buf packages = BUF_INIT(1 << 16);
  if (cluster_ca_certificate(r->api, pem, &err) < 0) {
    api_fail(r, &err);
  } else if (!packages_list(&packages)) {
    api_fail_with(r, ERR_NOT_FOUND,
                  "this master has no packages in " PACKAGE_CARRIED_DIR
                  ": install orca-worker and orcactl on the new server, then run `orcactl join`");
  } else {
    buf_add_str(&r->out, script_begin);
    buf_add_str(&r->out, pem);
    buf_printf(&r->out, "END\npackages='%s'\n", buf_str(&packages));
    buf_add_str(&r->out, script_check);
    add_repository(&r->out);
    buf_add_str(&r->out, script_end);
    api_reply_text(r, 200, "text/x-shellscript; charset=utf-8");
  }
  buf_free(&packages);
}

void api_get_package(struct api_request *r) {
  char path[512];
  struct stat info;
  int fd = -1;
  for (size_t i = 0; i < 2 && fd < 0 && is_package(r->param); i++) {
    snprintf(path, sizeof path, "%s/%s", folders[i], r->param);
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  }
  if (fd < 0 || fstat(fd, &info) < 0 || !S_ISREG(info.st_mode)) {
    if (fd >= 0)
      close(fd);
    api_fail_with(r, ERR_NOT_FOUND, "no such package: %.100s", r->param);
    return;
  }
  char chunk[65536];
  ssize_t n;

  while ((n = read(fd, chunk, sizeof chunk)) > 0 && buf_add(&r->out, chunk, (size_t)n) == 0)
    ;
  int why = errno;
  close(fd);
  if (n < 0)
    api_fail_with(r, ERR_IO, "%s: %s", path, strerror(why));
  else if (buf_failed(&r->out))
    api_fail_with(r, ERR_MEMORY, "not enough memory for %s", r->param);
  else
    api_reply_text(r, 200, "application/vnd.debian.binary-package");
}
