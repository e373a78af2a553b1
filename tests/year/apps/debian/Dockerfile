ARG BASE
FROM $BASE
COPY apt.conf /etc/apt/apt.conf.d/docker-clean
COPY dpkg.cfg /etc/dpkg/dpkg.cfg.d/unused
