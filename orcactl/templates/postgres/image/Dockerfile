# PostgreSQL with Patroni, etcd and pgBackRest. orca_postgres/ configures and starts them.
FROM debian:13
ARG MAJOR=17
# The same owner of files as in Docker's image of PostgreSQL, on every node and after every build.
RUN groupadd --gid 999 postgres && useradd --uid 999 --gid 999 --home-dir /var/lib/postgresql --shell /bin/sh postgres
# A new value bypasses the build cache for the steps below, which installs the latest minor version.
ARG BUILT=
# Debian has one major version. Others come from the PostgreSQL project's repository.
RUN export DEBIAN_FRONTEND=noninteractive && apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates openssl postgresql-common \
 && echo 'create_main_cluster = false' >>/etc/postgresql-common/createcluster.conf \
 && { apt-get install -s "postgresql-$MAJOR" >/dev/null || /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y; } \
 && apt-get install -y --no-install-recommends "postgresql-$MAJOR" patroni python3-etcd etcd-server pgbackrest \
 && localedef -i en_US -f UTF-8 en_US.UTF-8 \
 && rm -rf /var/lib/apt/lists/*
COPY orca_postgres /usr/lib/python3/dist-packages/orca_postgres
RUN printf '#!/bin/sh\nexec python3 -m orca_postgres "$@"\n' >/usr/local/bin/orca-postgres && chmod 755 /usr/local/bin/orca-postgres \
 && chmod -R a+rX /usr/lib/python3/dist-packages/orca_postgres \
 && python3 -m compileall -q /usr/lib/python3/dist-packages/orca_postgres
ENV PATH=/usr/lib/postgresql/$MAJOR/bin:$PATH LANG=en_US.UTF-8 PG_MAJOR=$MAJOR PGDATA=/var/lib/postgresql/data \
    PGBACKREST_PG1_PATH=/var/lib/postgresql/data PGBACKREST_SPOOL_PATH=/tmp/spool PGBACKREST_ARCHIVE_ASYNC=y \
    PGBACKREST_COMPRESS_TYPE=zst PGBACKREST_REPO1_BUNDLE=y PGBACKREST_START_FAST=y PGBACKREST_LOG_LEVEL_FILE=off \
    PGBACKREST_REPO1_RETENTION_FULL_TYPE=time
USER 999:999
CMD ["orca-postgres", "run"]
