FROM golang:{{version}} AS build
{{arguments}}
ENV GOTOOLCHAIN=auto
WORKDIR /app
{{^install_needs_sources}}

{{manifests}}
RUN {{secrets}}go mod download
{{/install_needs_sources}}

COPY . .
ARG ORCA_COMMIT
RUN --mount=type=cache,id=go,target=/root/.cache/go-build {{secrets}}\
    go build -trimpath -o /out/ {{packages}}

FROM debian:13-slim
RUN useradd --create-home --uid 1000 app && mkdir /app && chown app:app /app
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
USER app
WORKDIR /app
COPY --chown=app:app . .
COPY --from=build /out/ bin/

ENV PATH=/app/bin:$PATH PORT={{port}}
LABEL orca.generated=true
{{command}}
