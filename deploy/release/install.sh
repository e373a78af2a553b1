#!/bin/sh
# shellcheck disable=SC2016 # commands in messages stand in backticks
# Installs orca from its package repository: curl -fsS @URL@/install.sh | sudo sh
# With arguments, `sh -s PACKAGE…`, others than orca-master: orca-worker, or orcactl alone.
set -eu

url='@URL@'
channel='@CHANNEL@'
architectures='@ARCHITECTURES@'
fingerprint='@FINGERPRINT@'

fail() { # CAUSE REMEDY
  printf 'orca was not installed: %s\n%s\n' "$1" "$2" >&2
  exit 1
}

# Waits up to ten minutes for another apt, such as the first unattended upgrade of a new server.
apt_get() {
  apt_tries=0
  until apt_output=$(LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get "$@" 2>&1 </dev/null); do
    apt_tries=$((apt_tries + 1))
    case $apt_output in *'Could not get lock'*) ;; *) apt_tries=200 ;; esac
    [ "$apt_tries" -lt 200 ] || { printf '%s\n' "$apt_output" >&2; return 1; }
    sleep 3
  done
}

check_machine() { # DAEMONS: empty when only orcactl is installed
  [ "$(id -u)" = 0 ] || fail 'root privileges are required' "Run it as root: curl -fsS $url/install.sh | sudo sh"
  command -v apt-get >/dev/null ||
    fail "$(sed -n 's/^PRETTY_NAME="\{0,1\}\([^"]*\).*/\1/p' /etc/os-release 2>/dev/null || uname -s) does not use Debian packages" \
      "Install the archive for other distributions: $url/archive/"
  architecture=$(dpkg --print-architecture)
  case " $architectures " in
  *" $architecture "*) ;;
  *) fail "there are no packages for $architecture, only for $architectures" 'Use a supported architecture, or build orca from source: make deb' ;;
  esac
  [ -n "$1" ] || return 0
  [ -d /run/systemd/system ] || fail 'this machine does not run systemd' 'Use a server or virtual machine with Debian 12 or newer, or Ubuntu 24.04 or newer. A container has no systemd.'
  [ -e /sys/fs/cgroup/cgroup.controllers ] ||
    echo 'Warning: this machine uses cgroup v1, which Docker has deprecated. Remove systemd.unified_cgroup_hierarchy=0 from the kernel command line.' >&2
  check_docker
}

check_docker() {
  command -v docker >/dev/null || return 0 # the packages bring docker.io
  case $(docker --version 2>/dev/null) in
  *[Pp]odman*) fail '`docker` is Podman here, which orca does not support' 'Remove it: apt-get remove podman-docker. Docker is installed with orca.' ;;
  esac
  version=$(docker version -f '{{.Server.Version}}' 2>/dev/null) ||
    fail 'Docker is installed but is not responding' 'Start it: systemctl enable --now docker. If it fails to start, see `journalctl -u docker`.'
  major=${version%%.*} minor=${version#*.}
  minor=${minor%%.*}
  [ "$major" -gt 20 ] || { [ "$major" = 20 ] && [ "$minor" -ge 10 ]; } || fail "Docker is too old: $version" 'Install Docker 20.10 or newer: apt-get install docker.io'
}

add_source() {
  keyring=/usr/share/keyrings/orca-$fingerprint.asc
  cat >"$keyring" <<'END'
@KEY@
END
  cat >/etc/apt/sources.list.d/orca.sources <<END
Types: deb
URIs: $url
Suites: $channel
Components: main
Signed-By: $keyring
END
  # Below 100, a version is installed when it is asked for by number, and not by `apt-get upgrade`: `orcactl update` goes from node to node.
  cat >/etc/apt/preferences.d/orca <<END
Package: orca-* orcactl
Pin: release o=orca
Pin-Priority: 90
END
  chmod 644 "$keyring" /etc/apt/sources.list.d/orca.sources /etc/apt/preferences.d/orca
}

main() {
  [ $# -gt 0 ] || set -- orca-master
  daemons=
  for package; do
    case $package in
    orca-master | orca-worker | orca-wasm) daemons=1 ;;
    orcactl) ;;
    *) fail "unknown package $package" 'Specify one or more of orca-master, orca-worker, orca-wasm, orcactl.' ;;
    esac
  done
  check_machine "$daemons"
  add_source
  log=$(mktemp)
  echo "installing $*" >&2
  { apt_get update -q && apt_get install -y -q "$@"; } >"$log" 2>&1 || {
    tail -n 20 "$log" >&2
    fail 'apt-get failed, see above' "The full output is in $log."
  }
  rm -f "$log"
  case " $* " in
  *' orca-master '*) printf 'orca is installed. To create a cluster:\n  orcactl init --address ADDRESS    # the IP address that other servers connect to\n  systemctl enable --now orca-master.target\n  orcactl web                       # prints a login link for the web UI\n' ;;
  *' orca-worker '*) echo 'orca is installed. To join a cluster, run `orcactl token create --join` on its master.' ;;
  *) echo 'orcactl is installed. To use a cluster: orcactl login HOST' ;;
  esac
}

main "$@" # last: a download that was cut off does nothing
