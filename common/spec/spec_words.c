/* What single strings may look like, and which word was probably meant. */
#include "common/spec/image_update.h"
#include "common/spec/spec_table.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/cron/cron.h"
#include "common/cron/zone.h"
#include "common/image_ref.h"
#include "common/overlay/overlay.h"
#include "common/spec/ids.h"
#include "common/spec/spec.h"
#include "common/spec/spec_units.h"

#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

static bool only(const char *s, const char *chars) {
  return s[strspn(s, chars)] == 0;
}

/* No control character: such a path could not be shown, and nobody means one. */
static bool writable_down(const char *s) {
  for (; *s; s++)
    if ((uint8_t)*s < ' ' || *s == 0x7f)
      return false;
  return true;
}

static bool printable(const char *s) {
  for (; *s; s++)
    if ((uint8_t)*s <= ' ' || *s == 0x7f)
      return false;
  return true;
}

const char *spec_check_name(const char *s) {
  return spec_name_valid(s) ? NULL : "must be 1 to 63 lowercase letters, digits or hyphens, with no leading or trailing hyphen";
}

const char *spec_check_nonempty(const char *s) {
  return *s ? NULL : "must not be empty";
}

/* Docker takes any name without a =, and programs ask for names such as "discovery.type". */
const char *spec_check_env_name(const char *s) {
  bool ascii = *s;
  for (const char *c = s; *c; c++)
    ascii &= *c > ' ' && *c < 0x7f && *c != '=';
  return ascii ? NULL : "must be printable ASCII without spaces or =";
}

bool spec_dns_name(const char *s) {
  size_t len = strlen(s);
  if (len == 0 || len > 253)
    return false;
  for (const char *label = s;; label++) {
    size_t n = strcspn(label, ".");
    if (n == 0 || n > 63 || label[0] == '-' || label[n - 1] == '-')
      return false;
    label += n;
    if (!*label)
      break;
  }
  return only(s, LOWER DIGITS "-.");
}

static bool address(const char *s) {
  struct in6_addr buffer;
  return inet_pton(AF_INET, s, &buffer) == 1 || inet_pton(AF_INET6, s, &buffer) == 1;
}

const char *spec_check_host(const char *s) {
  return address(s) || spec_dns_name(s) ? NULL : "must be an IP address or a hostname";
}

const char *spec_check_route(const char *s) {
  const char *star = strchr(s, '*');
  if (*s != '/')
    return "must begin with /";
  if (star && star[1])
    return "may contain * only as the last character";
  return printable(s) && !strpbrk(s, "?#") ? NULL : "must be a path: no spaces, ? or #";
}

const char *spec_check_http_path(const char *s) {
  return *s == '/' && printable(s) ? NULL : "must be a path that begins with /, without spaces";
}

/* It becomes a part of a mailto: address. */
const char *spec_check_email(const char *s) {
  const char *at = strchr(s, '@');
  return at && at > s && at[1] && strlen(s) <= 254 && only(s, LOWER UPPER DIGITS "!#$&'*+-./=^_`{|}~@") && !strchr(at + 1, '@')
             ? NULL
             : "must be an email address";
}

const char *spec_check_https_url(const char *s) {
  return strncmp(s, "https://", 8) == 0 && s[8] && strlen(s) <= 1024 && printable(s) ? NULL : "must be an https:// URL";
}

/* RFC 9110, 5.6.2: a token. What frames a request is the keeper's to say. */
const char *spec_check_header_name(const char *s) {
  static const char *const own[] = {"connection", "content-length", "transfer-encoding", "upgrade"};
  size_t len = strlen(s);
  if (!len || len > 128 || !only(s, LOWER UPPER DIGITS "!#$%&'*+-.^_`|~"))
    return "must be the name of an HTTP header";
  for (size_t n = 0; n < sizeof own / sizeof *own; n++)
    if (strcasecmp(s, own[n]) == 0)
      return "is a header that the probe sets itself";
  return NULL;
}

const char *spec_check_header_value(const char *s) {
  for (const char *c = s; *c; c++)
    if ((unsigned char)*c < ' ' || *c == 0x7f)
      return "must not contain control characters";
  return strlen(s) <= 4096 ? NULL : "must not be longer than 4096 bytes";
}

const char *spec_check_absolute(const char *s) {
  if (*s != '/')
    return "must be an absolute path";
  if (!writable_down(s))
    return "must not contain control characters";
  for (const char *p = s; *p; p += strcspn(p, "/")) {
    p += strspn(p, "/");
    if (strcspn(p, "/") == 2 && p[0] == '.' && p[1] == '.')
      return "must not contain ..";
  }
  return NULL;
}

const char *spec_check_label_name(const char *s) {
  if (strncmp(s, "orca.", 5) == 0)
    return "must not start with the reserved prefix \"orca.\"";
  if (strncmp(s, "com.docker.", 11) == 0)
    return "must not start with the reserved prefix \"com.docker.\"";
  size_t len = strlen(s);
  return len && len <= 128 && only(s, LOWER UPPER DIGITS "-_./") ? NULL : "must be 1 to 128 letters, digits, - _ . and /";
}

/* In `placement`: also what orca itself says of a node. */
const char *spec_check_node_label(const char *s) {
  static const char of_service[] = "orca.service/";
  if (strncmp(s, of_service, sizeof of_service - 1) == 0)
    return spec_check_service_ref(s + sizeof of_service - 1);
  return spec_check_label_name(s);
}

const char *spec_check_service_ref(const char *s) {
  const char *slash = strchr(s, '/');
  char project[64];
  size_t len = slash ? (size_t)(slash - s) : 0;
  if (slash) {
    if (len >= sizeof project)
      return "must be NAME or PROJECT/NAME";
    memcpy(project, s, len);
    project[len] = 0;
  }
  return (!slash || spec_name_valid(project)) && spec_name_valid(slash ? slash + 1 : s) ? NULL : "must be NAME or PROJECT/NAME";
}

const char *spec_check_signal(const char *s) {
  static const char *const names[] = {"HUP",  "INT",  "QUIT", "ILL",  "TRAP",   "ABRT", "BUS",   "FPE",  "KILL", "USR1",
                                      "SEGV", "USR2", "PIPE", "ALRM", "TERM",   "CHLD", "CONT",  "STOP", "TSTP", "TTIN",
                                      "TTOU", "URG",  "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "IO",   "PWR",  "SYS"};
  const char *name = strncmp(s, "SIG", 3) == 0 ? s + 3 : s;
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strcmp(name, names[i]) == 0)
      return NULL;
  return "must be a signal name, like \"SIGTERM\"";
}

const char *spec_check_overlay(const char *s) {
  struct overlay_range range;
  return overlay_parse(s, &range, NULL) < 0 ? "is not a private IPv4 range of /8 to /14 (\"" OVERLAY_SUBNET "\")" : NULL;
}

const char *spec_check_cidr(const char *s) {
  char host[64];
  const char *slash = strchr(s, '/');
  size_t len = slash ? (size_t)(slash - s) : strlen(s);
  if (len >= sizeof host)
    return "must be an IP address or a CIDR range like \"10.0.0.0/8\"";
  memcpy(host, s, len);
  host[len] = 0;
  bool ok = address(host);
  if (ok && slash) {
    char *end;
    unsigned long bits = slash[1] >= '0' && slash[1] <= '9' ? strtoul(slash + 1, &end, 10) : 999;
    ok = bits <= (strchr(host, ':') ? 128u : 32u) && !*end;
  }
  return ok ? NULL : "must be an IP address or a CIDR range like \"10.0.0.0/8\"";
}

static bool is_wildcard(const char *host) {
  struct in_addr v4;
  struct in6_addr v6;
  return (inet_pton(AF_INET, host, &v4) == 1 && v4.s_addr == INADDR_ANY) || (inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6));
}

bool spec_listen_host(const char *listen, char *out, size_t size) {
  const char *colon = strrchr(listen, ':');
  size_t len = colon ? (size_t)(colon - listen) : 0, brackets = len > 2 && listen[0] == '[' && listen[len - 1] == ']';
  if (!len || len - 2 * brackets >= size)
    return false;
  memcpy(out, listen + brackets, len - 2 * brackets);
  out[len - 2 * brackets] = 0;
  return address(out);
}

bool spec_listen_is_loopback(const char *listen) {
  char host[64];
  struct in_addr v4;
  struct in6_addr v6;
  if (!spec_listen_host(listen, host, sizeof host))
    return false;
  return inet_pton(AF_INET, host, &v4) == 1 ? ntohl(v4.s_addr) >> 24 == 127 : inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
}

/* Called for texts without a reference. */
/* Schemes that git reads from other hosts; `file` and `ext` would read files and run programs of the master. */
const char *spec_check_git_url(const char *s) {
  bool url = strncmp(s, "https://", 8) == 0 || strncmp(s, "http://", 7) == 0 || strncmp(s, "ssh://", 6) == 0;
  const char *host = url ? strstr(s, "://") + 3 : s, *at = strchr(host, '@'), *colon = strchr(host, ':');
  if (strlen(s) > 1024 || !printable(s) || *s == '-' || *host == '-' || (at && at[1] == '-') || !*host)
    return "must be a Git URL: git@HOST:OWNER/NAME.git, ssh://… or https://…";
  if (!url && (!at || !colon || colon < at || !colon[1] || strcspn(s, "/") < (size_t)(colon - s)))
    return "must be a Git URL: git@HOST:OWNER/NAME.git, ssh://… or https://…";
  if (url && strncmp(s, "ssh", 3) != 0 && at && at < host + strcspn(host, "/"))
    return "must not contain credentials: use the SSH address with the deploy key from `orcactl git key`";
  return NULL;
}

/* git-check-ref-format(1) */
const char *spec_check_git_branch(const char *s) {
  size_t len = strlen(s);
  bool good = len && len <= 200 && printable(s) && !strpbrk(s, "~^:?*[\\") && !strstr(s, "..") && !strstr(s, "@{") && !strstr(s, "//") &&
              !strstr(s, "/.") && *s != '-' && *s != '.' && *s != '/' && s[len - 1] != '/' && s[len - 1] != '.' && !strstr(s, ".lock");
  return good ? NULL : "must be a valid branch name";
}

const char *spec_check_update_range(const char *s) {
  return image_update_range_valid(s) ? NULL : "must be a range like \"1.x\", \"1.4.x\" or \"x\"";
}

const char *spec_check_ssh_key(const char *s) {
  bool known = strncmp(s, "ssh-", 4) == 0 || strncmp(s, "sk-ssh-", 7) == 0 || strncmp(s, "ecdsa-", 6) == 0 || strncmp(s, "sk-ecdsa-", 9) == 0;
  for (const char *c = s; *c; c++)
    known &= (uint8_t)*c >= ' ' && *c != 0x7f;
  return known && strchr(s, ' ') && strlen(s) <= 4096 ? NULL : "must be an SSH public key: \"ssh-ed25519 AAAA…\"";
}

const char *spec_check_is_secret(const char *s) {
  (void)s;
  return "must be a secret reference like \"${secrets.NAME}\": create the secret with `orcactl secrets set NAME`";
}

const char *spec_check_resolver(const char *s) {
  char host[INET_ADDRSTRLEN];
  struct in_addr v4;
  size_t len = strcspn(s, ":");
  snprintf(host, sizeof host, "%.*s", len < sizeof host ? (int)len : 0, s);
  char *end = host;
  unsigned long port = !s[len] ? 53 : s[len + 1] >= '0' && s[len + 1] <= '9' ? strtoul(s + len + 1, &end, 10) : 0;
  return inet_pton(AF_INET, host, &v4) == 1 && port && port <= 65535 && (!s[len] || !*end)
             ? NULL
             : "must be an IPv4 address like \"192.0.2.1\" or \"192.0.2.1:53\"";
}

const char *spec_check_listen(const char *s) {
  char host[64];
  const char *colon = strrchr(s, ':');
  size_t len = colon ? (size_t)(colon - s) : 0;
  if (len == 0 || len >= sizeof host)
    return "must be ADDRESS:PORT";
  bool v6 = s[0] == '[' && s[len - 1] == ']' && len > 2;
  memcpy(host, v6 ? s + 1 : s, v6 ? len - 2 : len);
  host[v6 ? len - 2 : len] = 0;
  if (!address(host) || (strchr(host, ':') && !v6))
    return "must be ADDRESS:PORT, with IPv6 addresses in brackets";
  if (is_wildcard(host))
    return "must be a specific node address: each node listens on the listed addresses that it owns";
  size_t n = strlen(colon + 1);
  return n && n <= 5 && only(colon + 1, DIGITS) && atoi(colon + 1) > 0 && atoi(colon + 1) < 65536 ? NULL : "must end in a port between 1 and 65535";
}

const char *spec_check_curve_key(const char *s) {
  return !*s || (strlen(s) == 40 && printable(s) && !strpbrk(s, "\"'\\,;`|_~")) ? NULL : "must be a CURVE key of 40 characters (Z85)";
}

const char *spec_check_cap(const char *s) {
  return *s && only(s, LOWER UPPER DIGITS "_") ? NULL : "must be a Linux capability, like \"NET_ADMIN\"";
}

const char *spec_check_device(const char *s) {
  return strncmp(s, "/dev", 4) == 0 && strchr("/:", s[4]) && !strstr(s, "..") && printable(s)
             ? NULL
             : "must be a device under /dev, as HOST[:CONTAINER[:rwm]]";
}

const char *spec_check_image(const char *s) {
  struct image_ref ref;
  return image_ref_is_id(s) || image_ref_parse(s, &ref) == 0 ? NULL : "must be an image reference, like \"registry.example.com/shop/api:1.4\"";
}

/* USER, UID, either with :GROUP: what /etc/passwd can hold. For an empty side Docker takes root, or the user's group. */
const char *spec_check_user(const char *s) {
  const char *colon = strchr(s, ':');
  bool ok = *s && only(s, LOWER UPPER DIGITS "_.-:$@") && *s != '-' && (!colon || (colon[1] != '-' && !strchr(colon + 1, ':')));
  const char *dollar = strchr(s, '$'); /* of a machine's account, at the end of a name */
  return ok && strlen(s) <= 128 && (!dollar || !dollar[1] || dollar[1] == ':') ? NULL : "must be USER or UID, optionally followed by :GROUP";
}

const char *spec_check_driver(const char *s) {
  size_t len = strlen(s);
  return len && len <= 256 && only(s, LOWER UPPER DIGITS "-_./:") && !strchr("-./:", *s) && !strstr(s, "..")
             ? NULL
             : "must be the name of a volume driver, like \"local\" or \"example/driver:1\"";
}

const char *spec_check_cluster_id(const char *s) {
  size_t len = strlen(s);
  return len >= 8 && len <= 64 && only(s, LOWER DIGITS "-") ? NULL : "must be 8 to 64 lowercase letters, digits or hyphens";
}

const char *spec_check_volume_name(const char *s) {
  size_t len = strlen(s);
  if (*s == '/' || *s == '.')
    return "must be a volume name: use `mounts` for paths";
  return len && len <= 64 && only(s, LOWER UPPER DIGITS "-_.") && *s != '-' && *s != '_' ? NULL : "must be 1 to 64 letters, digits, - _ and .";
}

const char *spec_check_docker_volume(const char *s) {
  size_t len = strlen(s);
  return len && len <= 128 && only(s, LOWER UPPER DIGITS "-_.") && !strchr("-_.", *s) ? NULL : "must be a volume name listed by `docker volume ls`";
}

const char *spec_check_mount_target(const char *s) {
  const char *wrong = spec_check_absolute(s);
  if (wrong)
    return wrong;
  if (s[strspn(s, "/.")] == 0)
    return "must not be the container's root";
  return strchr(s, ':') ? "must not contain :" : NULL;
}

/* What the kernel shows there is what keeps a container in; mounted over, its protections are gone with it. */
const char *spec_check_target(const char *s) {
  const char *wrong = spec_check_mount_target(s);
  bool kernels = spec_path_below(s, "/proc") || spec_path_below(s, "/sys") || (spec_path_below(s, "/dev") && !spec_path_below(s, "/dev/shm"));
  return wrong ? wrong : kernels ? "must not be in /proc, /sys or /dev" : NULL;
}

/* One step over a path, past slashes and "."; 0 at its end. */
static size_t next_part(const char **s) {
  for (;;) {
    *s += strspn(*s, "/");
    size_t n = strcspn(*s, "/");
    if (n != 1 || **s != '.')
      return n;
    *s += 1;
  }
}

bool spec_path_below(const char *path, const char *dir) {
  if (*path != '/' || *dir != '/')
    return false;
  for (const char *p = path;;) {
    size_t n = next_part(&p);
    if (n == 0)
      break;
    if (n == 2 && p[0] == '.' && p[1] == '.')
      return false;
    p += n;
  }
  for (;;) {
    size_t n = next_part(&path), m = next_part(&dir);
    if (m == 0)
      return true;
    if (n != m || memcmp(path, dir, n) != 0)
      return false;
    path += n;
    dir += m;
  }
}

const char *spec_check_below(const char *s) {
  if (*s == '/')
    return "must be a relative path";
  while (*s) {
    size_t n = strcspn(s, "/");
    if (n == 0 || (n == 1 && s[0] == '.') || (n == 2 && s[0] == '.' && s[1] == '.'))
      return "must not contain empty, . or .. path segments";
    s += n;
    if (*s == '/' && !*++s)
      return "must not end in /";
  }
  return NULL;
}

/* Relative to the infra directory; "./" may stand before it. */
const char *spec_check_infra_file(const char *s) {
  while (strncmp(s, "./", 2) == 0)
    s += 2;
  return *s ? spec_check_below(s) : "must be a file in the infra directory";
}

const char *spec_check_sha256(const char *s) {
  return strlen(s) == 64 && only(s, "0123456789abcdef") ? NULL : "must be 64 lowercase hexadecimal digits";
}

const char *spec_check_secret_name(const char *s) {
  return spec_secret_name_valid(s, strlen(s)) ? NULL : "must be a secret name: a letter or _, followed by letters, digits, _ . or -";
}

const char *spec_check_mount_source(const char *s) {
  if (!*s)
    return "must not be empty";
  if (*s == '/')
    return spec_check_absolute(s);
  if (!writable_down(s))
    return "must not contain control characters";
  for (int depth = 0; *s; s += strspn(s, "/")) { /* relative to the infra directory, and never out of it */
    size_t n = strcspn(s, "/");
    depth += n == 2 && s[0] == '.' && s[1] == '.' ? -1 : !(n == 1 && s[0] == '.');
    if (depth < 0)
      return "must not point outside the infra directory";
    s += n;
  }
  return NULL;
}

const char *spec_check_schedule(const char *s) {
  struct cron cron;
  struct err err;
  int64_t next;
  if (cron_parse(s, &cron, &err) < 0)
    return "must be a cron expression with six fields (second minute hour day month weekday) or five (without seconds), like \"0 30 2 * * *\" or "
           "\"@daily\"";
  return cron_next(&cron, 0, NULL, NULL, &next) ? NULL : "never runs: the day does not exist in the specified months";
}

const char *spec_check_zone(const char *s) {
  if (!zone_name_valid(s))
    return "must be a time zone name, like \"Europe/Berlin\"";
  return zone_exists(s) ? NULL : "is not in this machine's time zone database: use a name like \"Europe/Berlin\"";
}

const char *spec_check_alias(const char *s) {
  size_t len = strlen(s);
  bool ok = len && len <= 253 && only(s, LOWER UPPER DIGITS "-_.") && s[len - 1] != '.';
  for (const char *label = s; ok && *label; label += *label == '.') {
    size_t n = strcspn(label, ".");
    ok = n && n <= 63 && label[0] != '-' && label[n - 1] != '-';
    label += n;
  }
  return ok ? NULL : "must be a DNS name: dot-separated labels of up to 63 letters, digits, - and _, with no leading or trailing hyphen";
}
