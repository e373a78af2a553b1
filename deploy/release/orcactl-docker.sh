#!/bin/sh
# Runs orcactl in a container, for macOS, WSL and CI. Save this script as `orcactl` in your PATH. To upgrade, download it again: @URL@/@WRAPPER@
# The container sees the current project, ~/.orca and the ORCA_* variables. ORCA_PASS_ENV="NAME…" passes further variables.
set -eu

orca_url='@URL@'
orca_images='@IMAGES@' # ARCHITECTURE:VERSION:SHA256
newline='
'

fail() {
  printf 'orcactl: %s\n' "$1" >&2
  exit 1
}

# Sets orca_image, orca_download, orca_hash and orca_user.
inspect_engine() {
  command -v docker >/dev/null || fail 'this wrapper requires Docker: install it, then retry'
  orca_engine=$(docker info -f '{{.Architecture}} {{.SecurityOptions}}' 2>/dev/null </dev/null) || orca_engine=
  case ${orca_engine%% *} in
  x86_64 | amd64) orca_architecture=amd64 ;;
  aarch64 | arm64) orca_architecture=arm64 ;;
  '') fail 'Docker is not responding: start it, and check that "docker info" works for your user' ;;
  *) orca_architecture=${orca_engine%% *} ;;
  esac

  # In rootless Docker, the container's root is the calling user.
  case $orca_engine in
  *rootless*) orca_user=0:0 ;;
  *) orca_user=$(id -u):$(id -g) ;;
  esac

  for orca_entry in $orca_images; do
    [ "${orca_entry%%:*}" = "$orca_architecture" ] || continue
    orca_hash=${orca_entry##*:}
    orca_version=$(echo "$orca_entry" | cut -d: -f2)
    orca_image=orcactl:$(echo "$orca_version" | tr '+~' '__')-$orca_architecture
    orca_download=$orca_url/archive/$orca_version/$orca_architecture/orcactl-image.tar.gz
    return
  done
  fail "this release has no image for $orca_architecture"
}

load_image() (
  file=$(mktemp "${TMPDIR:-/tmp}/orcactl.XXXXXX")
  trap 'rm -f "$file"' EXIT
  trap 'exit 130' HUP INT TERM
  echo "Downloading $orca_download" >&2
  curl -fsSL -o "$file" "$orca_download" || fail 'the download failed'

  if command -v sha256sum >/dev/null; then actual=$(sha256sum <"$file"); else actual=$(shasum -a 256 <"$file"); fi
  [ "${actual%% *}" = "$orca_hash" ] || fail "the image has the wrong checksum and was not loaded: retry, or download $orca_url/@WRAPPER@ again"
  docker load -q -i "$file" >/dev/null
)

# Prints the outermost Git repository or infra directory that contains a directory, or else the directory itself.
project_of() (
  cd -P -- "$1"
  project=$PWD
  while [ "$PWD" != / ]; do
    if [ -e .git ] || [ -e cluster.toml ]; then project=$PWD; fi
    cd -P .. 2>/dev/null || break
  done
  printf '%s\n' "$project"
)

# Adds a path to orca_mounts. The container sees it under the same name.
share() {
  case $1 in
  / | /bin | /etc | /lib | /usr | /usr/bin | /usr/lib | /usr/share) fail "cannot mount $1 into the container: run orcactl in a project directory" ;;
  *"$newline"* | *\"*) fail "cannot mount $1 into the container: its name contains a quote or newline" ;;
  esac
  case $newline$orca_mounts in
  *"$newline$1$newline"*) ;;
  *) orca_mounts=$orca_mounts$1$newline ;;
  esac
}

share_input() { # PATH: a file or directory, if it exists
  [ -e "$1" ] || return 0
  case $1 in /dev/*) return 0 ;; esac
  orca_directory=$1
  [ -d "$1" ] || orca_directory=$(dirname -- "$1")
  share "$(project_of "$orca_directory")"
  case $orca_directory in /*) share "$(cd -- "$orca_directory" && pwd)" ;; esac # the name may go through a symbolic link, as /tmp does on macOS
}

share_arguments() {
  orca_previous=
  for orca_argument; do
    case $orca_previous in -C | --directory | -f | --file | --archive | --packages) share_input "$orca_argument" ;; esac
    case $orca_argument in
    --) break ;;
    --directory=* | --file=* | --archive=* | --packages=*) share_input "${orca_argument#*=}" ;;
    setup | add) share_ssh ;;
    esac
    orca_previous=$orca_argument
  done
}

share_ssh() {
  [ ! -d "$HOME/.ssh" ] || share "$HOME/.ssh"
  if [ -S "${SSH_AUTH_SOCK:-}" ] && [ "$(uname -s)" = Linux ]; then share "$SSH_AUTH_SOCK"; fi
}

main() {
  unset CDPATH
  inspect_engine
  docker image inspect "$orca_image" >/dev/null 2>&1 </dev/null || load_image </dev/null

  ORCA_HOME=${ORCA_HOME:-$HOME/.orca}
  (umask 077 && mkdir -p "$ORCA_HOME")
  ORCA_HOME=$(cd -- "$ORCA_HOME" && pwd)
  export ORCA_HOME ORCA_PACKAGES="${ORCA_PACKAGES:-@PACKAGES@}"

  # ssh requires a user entry.
  orca_passwd=$ORCA_HOME/container-passwd
  printf '%s:x:%s::%s:/bin/sh\n' "$(id -un 2>/dev/null || echo user)" "$orca_user" "$HOME" >"$orca_passwd.$$"
  if [ "$(cat "$orca_passwd" 2>/dev/null)" = "$(cat "$orca_passwd.$$")" ]; then rm -f "$orca_passwd.$$"; else mv -f "$orca_passwd.$$" "$orca_passwd"; fi

  orca_mounts=
  share "$ORCA_HOME"
  share_input .
  share_input "${ORCA_DIR:-}"
  share_arguments "$@"

  set -- "$orca_image" "$@"
  while IFS= read -r orca_path; do
    [ -z "$orca_path" ] || set -- --mount "type=bind,\"source=$orca_path\",\"target=$orca_path\"" "$@"
  done <<END
$orca_mounts
END
  [ ! -f "${SSL_CERT_FILE:-}" ] || set -- -v "$SSL_CERT_FILE:/run/ca.pem:ro" -e SSL_CERT_FILE=/run/ca.pem "$@"

  # Only names are passed, because other users can read a command's arguments.
  for orca_name in $(awk 'BEGIN { for (name in ENVIRON) if (name ~ /^ORCA_[A-Za-z0-9_]*$/) print name }') ${ORCA_PASS_ENV:-} \
    HOME TERM NO_COLOR TZ SSH_AUTH_SOCK http_proxy https_proxy HTTPS_PROXY no_proxy NO_PROXY; do
    set -- -e "$orca_name" "$@"
  done
  if [ -t 0 ] && [ -t 1 ] && [ -t 2 ]; then set -- -t "$@"; fi

  # With a read-only root, writing outside the mounts fails instead of losing the file. Without a log, Docker stores no printed secrets.
  exec docker run --rm -i --init --pull never --read-only --log-driver none --network host --security-opt label=disable --user "$orca_user" \
    -v /scratch -e TMPDIR=/scratch -v "$orca_passwd:/etc/passwd:ro" -w "$(pwd -P)" "$@"
}

main "$@"
