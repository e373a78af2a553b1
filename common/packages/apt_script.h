/* For the scripts that install orca on a server by ssh or curl. deploy/release/install.sh has a copy. */
#ifndef ORCA_COMMON_PACKAGES_APT_SCRIPT_H
#define ORCA_COMMON_PACKAGES_APT_SCRIPT_H

/* Defines the shell function `apt_get ARGUMENT…`, which waits up to ten minutes for another apt, such as the first unattended upgrade of a new
 * server. DPkg::Lock::Timeout would cover only dpkg's lock, and not those of the package lists and the download cache. */
#define PACKAGES_APT_GET                                                                                                                             \
  "apt_get() {\n"                                                                                                                                    \
  "  apt_tries=0\n"                                                                                                                                  \
  "  until apt_output=$(LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get \"$@\" 2>&1 </dev/null); do\n"                                               \
  "    apt_tries=$((apt_tries + 1))\n"                                                                                                               \
  "    case $apt_output in *'Could not get lock'*) ;; *) apt_tries=200 ;; esac\n"                                                                    \
  "    [ \"$apt_tries\" -lt 200 ] || { printf '%s\\n' \"$apt_output\" >&2; return 1; }\n"                                                            \
  "    sleep 3\n"                                                                                                                                    \
  "  done\n"                                                                                                                                         \
  "}\n"

#endif
