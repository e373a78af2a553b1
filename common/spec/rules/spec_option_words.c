/* What the strings of Docker's options may look like, and their one form. */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/spec/architecture.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/rules/spec_options.h"

#define DIGITS "0123456789"
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS "_-"

const struct spec_choice spec_host_only[] = {{"host", 0, false, false}, END};
const struct spec_choice spec_cgroup_modes[] = {{"host", 0, false, false}, {"private", 0, false, false}, END};
const struct spec_choice spec_ipc_modes[] = {
    {"host", 0, false, false}, {"private", 0, false, false}, {"shareable", 0, false, false}, {"none", 0, false, false}, END};

/* Not empty, of these characters alone, and short enough for the buffers of spec_options.h. */
static bool made_of(const char *s, const char *chars) {
  return *s && !s[strspn(s, chars)] && strlen(s) < SPEC_OPTION_MAX - 8;
}

/* words: separated by single spaces. */
static bool is_among(const char *s, size_t len, const char *words) {
  for (const char *word = words; *word; word += *word == ' ') {
    size_t n = strcspn(word, " ");
    if (n == len && memcmp(word, s, len) == 0)
      return true;
    word += n;
  }
  return false;
}

static bool is_one_of(const char *s, const char *words) {
  return is_among(s, strlen(s), words);
}

static const char *after(const char *s, const char *prefix) {
  return strncmp(s, prefix, strlen(prefix)) == 0 ? s + strlen(prefix) : NULL;
}

static bool is_address(const char *s) {
  struct in6_addr buffer;
  return inet_pton(AF_INET, s, &buffer) == 1 || inet_pton(AF_INET6, s, &buffer) == 1;
}

static void to_upper(const char *s, char out[SPEC_OPTION_MAX]) {
  snprintf(out, SPEC_OPTION_MAX, "%s", s);
  for (char *c = out; *c; c++)
    *c = (char)toupper((unsigned char)*c);
}

/* ---- rights ---- */

const char *spec_cap_form(const char *cap, char out[SPEC_OPTION_MAX]) {
  to_upper(strncasecmp(cap, "CAP_", 4) == 0 ? cap + 4 : cap, out);
  return out;
}

const char *spec_check_known_cap(const char *s) {
  static const char caps[] =
      "ALL AUDIT_CONTROL AUDIT_READ AUDIT_WRITE BLOCK_SUSPEND BPF CHECKPOINT_RESTORE CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID IPC_LOCK "
      "IPC_OWNER KILL LEASE LINUX_IMMUTABLE MAC_ADMIN MAC_OVERRIDE MKNOD NET_ADMIN NET_BIND_SERVICE NET_BROADCAST NET_RAW PERFMON SETFCAP SETGID "
      "SETPCAP SETUID SYSLOG SYS_ADMIN SYS_BOOT SYS_CHROOT SYS_MODULE SYS_NICE SYS_PACCT SYS_PTRACE SYS_RAWIO SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG "
      "WAKE_ALARM";
  char form[SPEC_OPTION_MAX];
  return is_one_of(spec_cap_form(s, form), caps) ? NULL : "must be a Linux capability, like \"NET_ADMIN\"";
}

const char *spec_security_opt_form(const char *option, char out[SPEC_OPTION_MAX]) {
  size_t len = strcspn(option, ":=");
  snprintf(out, SPEC_OPTION_MAX, "%.*s=%.200s", (int)(len < 40 ? len : 40), option, option[len] ? option + len + 1 : "true");
  return out;
}

const char *spec_check_security_opt(const char *s) {
  char form[SPEC_OPTION_MAX];
  const char *label = after(spec_security_opt_form(s, form), "label=");
  bool valued = strpbrk(s, ":=") && strlen(s) <= 200 && made_of(s, WORD ":=.,/");
  if (is_one_of(form, "no-new-privileges=true no-new-privileges=false seccomp=unconfined systempaths=unconfined label=disable"))
    return NULL;
  if (after(form, "seccomp="))
    return "custom seccomp profiles are not supported: omit the option for Docker's default, or use \"seccomp=unconfined\"";
  if (valued && after(form, "apparmor=") && form[strlen("apparmor=")])
    return NULL;
  if (valued && label && strchr(label, ':') && is_among(label, strcspn(label, ":"), "user role type level filetype"))
    return NULL;
  return "must be no-new-privileges, seccomp=unconfined, apparmor=PROFILE, label=disable, label=KIND:VALUE or systempaths=unconfined";
}

const char *spec_check_namespace(const char *s) {
  return is_one_of(s, "pid ipc uts cgroup userns") ? NULL : "must be \"pid\", \"ipc\", \"uts\", \"cgroup\" or \"userns\"";
}

const char *spec_check_group(const char *s) {
  return spec_check_user(s) || strchr(s, ':') ? "must be a group name or GID" : NULL;
}

static const char *device_number(const char *s, char end) {
  size_t len = *s == '*' ? 1 : strspn(s, DIGITS);
  return len && len <= 9 && s[len] == end ? s + len + 1 : NULL;
}

const char *spec_check_device_rule(const char *s) {
  const char *at = *s && strchr("abc", *s) && s[1] == ' ' ? device_number(s + 2, ':') : NULL;
  at = at ? device_number(at, ' ') : NULL;
  return at && made_of(at, "rwm") && strlen(at) <= 3 ? NULL : "must be TYPE MAJOR:MINOR ACCESS, like \"c 189:* rmw\"";
}

const char *spec_check_oci_runtime(const char *s) {
  return made_of(s, WORD ".") ? NULL : "must be a runtime listed by `docker info`";
}

/* The same list as runc's. */
const char *spec_check_sysctl(const char *s) {
  bool namespaced = after(s, "net.") || after(s, "fs.mqueue.") ||
                    is_one_of(s, "kernel.msgmax kernel.msgmnb kernel.msgmni kernel.sem kernel.shmall kernel.shmmax kernel.shmmni "
                                 "kernel.shm_rmid_forced kernel.domainname");
  if (!made_of(s, WORD ".") || strstr(s, "..") || s[strlen(s) - 1] == '.')
    return "must be a kernel parameter, like \"net.core.somaxconn\"";
  return namespaced ? NULL : "refers to a host-wide parameter: set it in /etc/sysctl.d on the nodes";
}

/* ---- files, processors and processes ---- */

const char *spec_check_tmpfs(const char *s) {
  char path[4096];
  size_t len = strcspn(s, ":");
  if (len >= sizeof path)
    return "is too long for a path";
  snprintf(path, sizeof path, "%.*s", (int)len, s);
  const char *wrong = spec_check_target(path);
  for (const char *at = s + len; !wrong && *at && at[1]; at += len) {
    size_t key = strcspn(++at, "=,");
    len = strcspn(at, ",");
    bool known = key == len ? is_among(at, len,
                                       "defaults rw ro exec noexec suid nosuid dev nodev sync async dirsync atime noatime diratime "
                                       "nodiratime relatime norelatime strictatime nostrictatime mand nomand")
                            : is_among(at, key, "size mode uid gid nr_inodes nr_blocks") && isdigit((unsigned char)at[key + 1]) &&
                                  key + 1 + strspn(at + key + 1, DIGITS "kKmMgGtT%") == len;
    if (!known)
      wrong = "must be PATH or PATH:OPTIONS with tmpfs options, like \"/run:size=64m,mode=1777,exec\"";
  }
  return wrong;
}

const char *spec_check_cpuset(const char *s) {
  static const char wrong[] = "must be a list of CPUs, like \"0-3,6\"";
  if (!made_of(s, DIGITS ",-"))
    return wrong;
  for (char *end; isdigit((unsigned char)*s); s = end + 1) {
    unsigned long first = strtoul(s, &end, 10), last = *end == '-' && isdigit((unsigned char)end[1]) ? strtoul(end + 1, &end, 10) : first;
    if (last < first || last > 8191 || *end == '-')
      break;
    if (!*end)
      return NULL;
  }
  return wrong;
}

uint32_t spec_platform_architecture(const char *platform) {
  char name[32];
  const char *at = platform ? after(platform, "linux/") : NULL;
  if (!at)
    return 0;
  size_t len = strcspn(at, "/");
  snprintf(name, sizeof name, "%.*s", (int)(len < 31 ? len : 31), at);
  return !at[len] || made_of(at + len + 1, WORD ".") ? architecture_parse(name) : 0;
}

const char *spec_check_platform(const char *s) {
  return spec_platform_architecture(s) ? NULL : "must be a Linux platform, like \"linux/amd64\" or \"linux/arm/v7\"";
}

static bool is_number_in(const char *s, long max) {
  return s && made_of(s, DIGITS) && *s != '0' && strtol(s, NULL, 10) <= max;
}

/* As Docker takes it: in any case, by number, and the real-time ones. */
const char *spec_check_stop_signal(const char *s) {
  char form[SPEC_OPTION_MAX];
  to_upper(s, form);
  const char *bare = after(form, "SIG") ? form + 3 : form;
  bool known = is_number_in(form, 64) || is_one_of(bare, "RTMIN RTMAX CLD IOT POLL STKFLT") || is_number_in(after(bare, "RTMIN+"), 15) ||
               is_number_in(after(bare, "RTMAX-"), 14);
  return known ? NULL : spec_check_signal(form);
}

/* Compose and Swarm would take a container with their labels for one of their own. */
const char *spec_check_container_label(const char *s) {
  if (after(s, "orca."))
    return "must not start with the reserved prefix \"orca.\"";
  if (after(s, "com.docker.compose.") || after(s, "com.docker.swarm.") || after(s, "com.docker.stack."))
    return "is reserved for Docker Compose and Swarm";
  return *s && strlen(s) <= 512 && !spec_check_header_value(s) && !strchr(s, '=') ? NULL : "must be 1 to 512 bytes, without = or control characters";
}

/* ---- the network ---- */

const char *spec_check_hostname(const char *s) {
  return strlen(s) > 64 ? "must not be longer than 64 characters" : spec_check_alias(s);
}

bool spec_extra_host_form(const char *entry, char out[2 * SPEC_OPTION_MAX]) {
  char host[SPEC_OPTION_MAX], address[64];
  size_t len = strcspn(entry, ":=");
  const char *rest = entry[len] ? entry + len + 1 : "";
  size_t rest_len = strlen(rest), brackets = rest_len > 2 && *rest == '[' && rest[rest_len - 1] == ']';
  if (len >= sizeof host || rest_len >= sizeof address)
    return false;
  snprintf(host, sizeof host, "%.*s", (int)len, entry);
  snprintf(address, sizeof address, "%.*s", (int)(rest_len - 2 * brackets), rest + brackets);
  snprintf(out, (size_t)2 * SPEC_OPTION_MAX, "%s:%s", host, address);
  return made_of(host, WORD ".*") && (is_address(address) || strcmp(address, SPEC_HOST_GATEWAY) == 0);
}

const char *spec_check_extra_host(const char *s) {
  char form[2 * SPEC_OPTION_MAX];
  return spec_extra_host_form(s, form) ? NULL : "must be NAME:ADDRESS or NAME=ADDRESS, with an IP address or host-gateway";
}

const char *spec_check_dns_server(const char *s) {
  return is_address(s) ? NULL : "must be an IP address";
}

const char *spec_check_search_domain(const char *s) {
  return made_of(s, WORD ".") && !strstr(s, "..") ? NULL : "must be a domain, or \".\" for none";
}

const char *spec_check_dns_option(const char *s) {
  const char *dots = after(s, "ndots:");
  return made_of(s, WORD ":") && (!dots || made_of(dots, DIGITS)) ? NULL : "must be a resolv.conf option, like \"use-vc\" or \"timeout:2\"";
}

const char *spec_check_mac(const char *s) {
  bool ok = strlen(s) == 17;
  for (size_t i = 0; ok && i < 17; i++)
    ok = i % 3 == 2 ? s[i] == s[2] && strchr(":-", s[i]) : isxdigit((unsigned char)s[i]) != 0;
  if (!ok || made_of(s, "0:-"))
    return "must be a MAC address, like \"02:42:ac:11:00:02\"";
  return strtoul(s, NULL, 16) & 1 ? "must not be a multicast address: its first byte must be even" : NULL;
}
