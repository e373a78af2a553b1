#!/bin/sh
# Starts the standalone orcactl with its own dynamic loader and libraries. The system's certificates, terminals and locale take precedence.
ORCACTL_LAUNCHER=$(readlink -f -- "$0") || exit
export ORCACTL_LAUNCHER
orca_root=${ORCACTL_LAUNCHER%/bin/*}

if [ -z "${SSL_CERT_FILE:-}" ]; then
  for SSL_CERT_FILE in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem \
    "$orca_root/share/ca-certificates.crt"; do
    [ ! -r "$SSL_CERT_FILE" ] || break
  done
  export SSL_CERT_FILE
fi

export TERMINFO_DIRS="${TERMINFO_DIRS:+$TERMINFO_DIRS:}/etc/terminfo:/lib/terminfo:/usr/share/terminfo:$orca_root/share/terminfo"
[ -d /usr/lib/locale/C.utf8 ] || export LOCPATH="${LOCPATH:+$LOCPATH:}$orca_root/share/locale:/usr/lib/locale"

# install.sh records the repository, which `orcactl setup` then uses for new servers.
if [ -z "${ORCA_PACKAGES:-}" ] && [ -r "$orca_root/repository" ]; then
  read -r ORCA_PACKAGES <"$orca_root/repository"
  export ORCA_PACKAGES
fi

# The loader is named orcactl, so that process lists show that name.
exec "$orca_root/libexec/orcactl" --inhibit-cache --library-path "$orca_root/lib" --argv0 orcactl "$orca_root/lib/orcactl" "$@"
