#!/bin/sh
# shellcheck disable=SC2016 # commands in messages stand in backticks
# Installs orca, creates a cluster and prints a login link:  curl -fsS @URL@/@SCRIPT@ | sudo sh
#   … | sudo sh -s -- --public-address IP   the same, for a server behind NAT (also: --network CIDR)
#   … | sudo sh -s PACKAGE…                 only installs orca-master, orca-worker, orca-wasm, orca-nixpacks or orcactl
#   … | sh -s orcactl                       installs the client on any Linux, or its Docker wrapper on macOS
# The script is safe to rerun. It never upgrades a node: `orcactl update` does that.
set -eu

url='@URL@'
channel='@CHANNEL@'
architectures='@ARCHITECTURES@'
fingerprint='@FINGERPRINT@'
bundles='@BUNDLES@' # ARCHITECTURE:VERSION:SHA256 of each standalone orcactl
wrapper_hash='@WRAPPER_HASH@'
command="curl -fsS $url/@SCRIPT@ | sudo sh${1:+ -s -- $*}"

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

# ---- the client, without packages ----

download() { # PATH SHA256: saves it as $work/download
  curl -fsSL -o "$work/download" "$url/$1" --connect-timeout 10 </dev/null || fail "cannot download $url/$1" 'Check the connection, then run the same command again.'
  if command -v sha256sum >/dev/null; then actual=$(sha256sum <"$work/download"); else actual=$(shasum -a 256 <"$work/download"); fi
  [ "${actual%% *}" = "$2" ] || fail "$url/$1 has the wrong checksum" 'Run the same command again. If the error remains, tell the owner of that server.'
}

install_wrapper() {
  download @WRAPPER@ "$wrapper_hash"
  chmod 755 "$work/download"
  mv -f "$work/download" "$prefix/bin/orcactl"
}

install_bundle() {
  architecture=$(uname -m | sed 's/^x86_64$/amd64/; s/^aarch64$/arm64/')
  bundle=$(echo "$bundles" | tr ' ' '\n' | sed -n "s/^$architecture://p")
  [ -n "$bundle" ] || fail "this release has no orcactl for $architecture" 'Build orcactl from source: make orcactl'
  version=${bundle%:*}
  target=$prefix/lib/orcactl/$version

  if [ ! -e "$target" ]; then
    download "archive/$version/$architecture/orcactl.tar.gz" "${bundle#*:}"
    tar -C "$work" -xzf "$work/download"
    "$work/orcactl/bin/orcactl" --version >/dev/null </dev/null || fail 'orcactl does not run on this machine' "Use the Docker wrapper: $url/@WRAPPER@"
    mv "$work/orcactl" "$target"
  fi
  echo '@PACKAGES@' >"$target/repository"
  ln -sf "$target/bin/orcactl" "$prefix/bin/orcactl"
}

install_client() {
  [ -n "$bundles" ] || fail 'this repository has only Debian packages' "Run this as root on Debian 12 or newer: $command"
  prefix=/usr/local
  [ "$(id -u)" = 0 ] || prefix=$HOME/.local
  mkdir -p "$prefix/bin" "$prefix/lib/orcactl"
  work=$(mktemp -d "$prefix/lib/orcactl/.new.XXXXXX")
  trap 'rm -rf "$work"' EXIT

  if [ "$(uname -s)" = Linux ]; then install_bundle; else install_wrapper; fi
  echo "orcactl is installed as $prefix/bin/orcactl. To use a cluster: orcactl login HOST"
  case :$PATH: in *":$prefix/bin:"*) ;; *) echo "Add $prefix/bin to your PATH." ;; esac
}

# ---- packages ----

installed_version() { # PACKAGE: prints nothing unless it is completely installed
  dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^installed //p'
}

removed_version() { # PACKAGE: prints nothing unless it was removed without a purge
  dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^config-files //p'
}

is_node() { [ -e /etc/orca/node.toml ]; }

supports_packages() {
  command -v apt-get >/dev/null && dpkg --compare-versions "$(dpkg-query -W -f '${Version}' "libc6:$(dpkg --print-architecture)" 2>/dev/null)" ge 2.36
}

check_machine() { # DAEMONS: empty when only orcactl is installed
  [ "$(id -u)" = 0 ] || fail 'root privileges are required' "Run it as root: $command"
  remedy='Use Debian 12 or newer, or Ubuntu 24.04 or newer.'
  [ -z "$bundles" ] || remedy="$remedy Other distributions with glibc 2.36 can use orca.tar.gz from $url/archive/index.html"
  supports_packages ||
    fail "the packages do not support $(sed -n 's/^PRETTY_NAME="\{0,1\}\([^"]*\).*/\1/p' /etc/os-release 2>/dev/null || uname -s)" "$remedy"

  architecture=$(dpkg --print-architecture)
  case " $architectures " in
  *" $architecture "*) ;;
  *) fail "there are no packages for $architecture, only for $architectures" 'Use a supported architecture, or build orca from source: make deb' ;;
  esac

  [ -n "$1" ] || return 0
  [ -d /run/systemd/system ] || fail 'this machine does not run systemd' 'Use a server or virtual machine with Debian 12 or newer, or Ubuntu 24.04 or newer. A container has no systemd.'
  [ -e /sys/fs/cgroup/cgroup.controllers ] ||
    echo 'Warning: this machine uses cgroup v1, which Docker has deprecated. Remove systemd.unified_cgroup_hierarchy=0 from the kernel command line.' >&2
  is_node || was_interrupted || check_docker
}

was_interrupted() {
  [ -n "$(ls /var/lib/dpkg/updates 2>/dev/null)" ] || [ -n "$(dpkg --audit 2>/dev/null)" ]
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

report_change() { # FIELD DESCRIPTION NEW_VALUE
  previous=$(sed -n "s/^$1: *//p" /etc/apt/sources.list.d/orca.sources 2>/dev/null) || return 0
  [ "$previous" = "$3" ] || echo "Changing this server's $2 from $previous to $3."
}

add_source() {
  keyring=/usr/share/keyrings/orca-$fingerprint.asc
  report_change URIs 'package repository' "$url"
  report_change Suites 'release channel' "$channel"
  report_change Signed-By 'package signing key' "$keyring"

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
  # A pin that named the packages would also lower the priority of the installed version.
  cat >/etc/apt/preferences.d/orca <<END
Package: *
Pin: release o=orca
Pin-Priority: 90
END
  chmod 644 "$keyring" /etc/apt/sources.list.d/orca.sources /etc/apt/preferences.d/orca
}

with_dependencies() { # PACKAGE…
  for package; do
    echo "$package"
    case $package in
    orca-master) with_dependencies orca-worker orcactl ;;
    orca-worker) echo orca-common ;;
    esac
  done | sort -u
}

# Prints PACKAGE=VERSION for apt. The pin keeps apt from choosing versions, and all of orca's packages must have the same one.
select_newest() { # PACKAGE…
  version=$(apt-cache madison orcactl | awk 'NR == 1 { print $3 }')
  [ -n "$version" ] || { echo "$url has no packages for this machine" >&2; return 1; }
  present=$(dpkg-query -W -f '${Package} ${db:Status-Status}\n' orca-common orca-master orca-worker orca-wasm orcactl 2>/dev/null |
    awk '$2 !~ /not-installed|config-files/ { print $1 }')
  # shellcheck disable=SC2086 # a list of words
  with_dependencies "$@" $present | sed "s/\$/=$version/"
}

# A node keeps its version, and only gets the packages that it lacks.
select_missing() { # PACKAGE…
  version=$(installed_version orca-common)$(removed_version orca-common)
  for package in $(with_dependencies "$@"); do
    [ -n "$(installed_version "$package")" ] || echo "$package${version:+=$version}"
  done
}

run_apt() { # PACKAGE…
  if was_interrupted && ! is_node; then
    DEBIAN_FRONTEND=noninteractive dpkg --configure -a </dev/null || true # apt installs what this still lacks
  fi
  apt_get update -q || return

  # With its recommendations, wireguard-tools installs another kernel on servers whose kernel is not a Debian package.
  case " $* " in *' orca-master '* | *' orca-worker '*) apt_get install -y -q --no-install-recommends wireguard-tools || true ;; esac

  if is_node; then selected=$(select_missing "$@"); else selected="--fix-broken $(select_newest "$@")" || return; fi
  # shellcheck disable=SC2086 # lists of words
  apt_get install -y -q --no-remove $selected $tools
}

install_packages() { # PACKAGE…
  add_source
  if is_node && [ -z "$(select_missing "$@")" ]; then return; fi

  echo "Installing $*. This can take a few minutes." >&2
  log=$(mktemp)
  run_apt "$@" >"$log" 2>&1 || {
    tail -n 20 "$log" >&2
    fail 'apt-get failed, see above' "The full output is in $log. Fix the cause, then run the same command again."
  }
  rm -f "$log"
}

install_only() { # PACKAGE…
  daemons='' tools=''
  for package; do
    case $package in
    orca-master | orca-worker | orca-wasm | orca-nixpacks) daemons=1 ;;
    orcactl) ;;
    *) fail "unknown package $package" 'Specify one or more of orca-master, orca-worker, orca-wasm, orca-nixpacks, orcactl.' ;;
    esac
  done
  if [ -z "$daemons" ] && ! { [ "$(id -u)" = 0 ] && supports_packages; }; then
    install_client
    return
  fi

  check_machine "$daemons"
  install_packages "$@"
  if is_node; then
    echo 'The packages are installed. This server is a node and keeps its version. To upgrade the cluster, run `orcactl update`.'
    return
  fi
  case " $* " in
  *' orca-master '*) echo 'orca is installed. To create a cluster, run `orcactl setup --local`. To join one, run `orcactl token create --join` on its master.' ;;
  *' orca-worker '*) echo 'orca is installed. To join a cluster, run `orcactl token create --join` on its master.' ;;
  *' orcactl '*) echo 'orcactl is installed. To use a cluster: orcactl login HOST' ;;
  *) echo "$* is installed." ;;
  esac
}

# ---- a cluster ----

has_local_setup() {
  orcactl setup --help 2>/dev/null </dev/null | grep -q -- --local
}

# Prints the package of this node's role if `apt-get remove` has removed it.
removed_role() {
  role=orca-worker
  ! grep -q '^role *= *"master"' /etc/orca/node.toml || role=orca-master
  [ -z "$(removed_version "$role")" ] || echo "$role"
}

reinstall_node() { # PACKAGE
  tools=''
  check_machine 1
  install_packages "$1" orcactl
  echo "This server is a node whose packages were removed. Version $(installed_version orca-common) is installed again."
  echo "To start the node, run: systemctl enable --now $1.target"
}

create_cluster() { # OPTIONS of `orcactl setup --local`
  if is_node; then
    [ "$(id -u)" = 0 ] || fail 'root privileges are required' "Run it as root: $command"
    removed=$(removed_role)
    if [ -n "$removed" ]; then
      reinstall_node "$removed"
      return
    fi

    [ -z "$(installed_version orca-common 2>/dev/null)" ] || add_source
    if has_local_setup; then exec orcactl setup --local "$@" </dev/null; fi
    echo 'This server is already a node, and keeps its version. To upgrade the cluster, run `orcactl update`. For a login link, run `orcactl web`.'
    return
  fi

  tools=iproute2
  check_machine 1
  install_packages orca-master

  orcactl setup --local "$@" </dev/null && return
  echo 'The packages are installed, but the setup did not finish. Fix the error above, then run the same command again.' >&2
  is_node || echo 'To use other ports than 80 and 443, create the cluster manually: see `orcactl init --help`.' >&2
  exit 1
}

main() {
  umask 022
  case ${1:-} in
  '' | --public-address* | --network*) create_cluster "$@" ;;
  -*) fail "unknown option $1" 'Use --public-address IP or --network CIDR, or specify packages.' ;;
  *) install_only "$@" ;;
  esac
}

main "$@" # last: a download that was cut off does nothing
