/* For the scripts that install orca on a server by ssh or curl. */
#ifndef ORCA_COMMON_PACKAGES_RECOMMENDED_H
#define ORCA_COMMON_PACKAGES_RECOMMENDED_H

#include "common/packages/apt_script.h"

/* A shell command that precedes the installation of orca-worker. With its recommendations, wireguard-tools installs another kernel on servers whose
 * kernel is not a Debian package. */
#define PACKAGES_ADD_WIREGUARD_TOOLS "apt_get install -y -q --no-install-recommends wireguard-tools >/dev/null 2>&1 || true; "

/* Defines the shell function `add_recommended WIREGUARD`, which installs what orca's installed packages recommend and the machine lacks: apt leaves
 * it out without a word when its lists are old, or when the server's image is set up so. WIREGUARD not empty: the cluster encrypts, for which a
 * kernel without WireGuard needs wireguard-go. A failure is a warning: a node works without backups and git. */
#define PACKAGES_ADD_RECOMMENDED                                                                                                                     \
  PACKAGES_APT_GET                                                                                                                                   \
  "add_recommended() {\n"                                                                                                                            \
  "  wanted=$(dpkg-query -W -f '${db:Status-Status} ${Recommends}\\n' orca-worker orca-master 2>/dev/null | sed -n 's/^installed //p' |\n"           \
  "    tr , '\\n' | awk '{ print $1 }')\n"                                                                                                           \
  "  [ -z \"$1\" ] || [ -d /sys/module/wireguard ] || modprobe -qn wireguard 2>/dev/null || wanted=\"$wanted wireguard-go\"\n"                       \
  "  missing=\n"                                                                                                                                     \
  "  for one in $wanted; do\n"                                                                                                                       \
  "    [ \"$(dpkg-query -W -f '${db:Status-Status}' \"$one\" 2>/dev/null)\" = installed ] || missing=\"$missing $one\"\n"                            \
  "  done\n"                                                                                                                                         \
  "  add_missing() { apt_get install -y -q --no-install-recommends $missing; }\n"                                                                    \
  "  [ -z \"$missing\" ] || { add_missing || { apt_get update -q; add_missing; }; } </dev/null >/dev/null 2>&1 ||\n"                                 \
  "    echo \"Warning: tools for backups, Git deploys or encryption failed to install. Run: apt-get install$missing\" >&2\n"                         \
  "}\n"

#endif
