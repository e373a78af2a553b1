FROM python:{{version}} AS dependencies
{{arguments}}
{{#tool}}
RUN python -m venv /opt/tools && /opt/tools/bin/pip install --no-cache-dir '{{tool}}'
{{/tool}}
RUN python -m venv /opt/venv
ENV PATH=/opt/venv/bin:/opt/tools/bin:$PATH VIRTUAL_ENV=/opt/venv
{{#uv}}
ENV UV_PROJECT_ENVIRONMENT=/opt/venv UV_PYTHON_DOWNLOADS=never UV_LINK_MODE=copy UV_COMPILE_BYTECODE=1
{{/uv}}
WORKDIR /app

{{manifests}}
{{#install_needs_sources}}
COPY . .
{{/install_needs_sources}}
RUN --mount=type=cache,id=python,target=/root/.cache {{secrets}}\
    {{install}}
{{#install_server}}
RUN --mount=type=cache,id=python,target=/root/.cache {{secrets}}\
    {{install_server}}
{{/install_server}}
{{#install_project}}
COPY . .
RUN --mount=type=cache,id=python,target=/root/.cache {{secrets}}\
    {{install_project}}
{{/install_project}}

FROM python:{{version}}{{variant}}
RUN useradd --create-home --uid 1000 app && mkdir /app && chown app:app /app
{{#runs_tool}}
COPY --from=dependencies /opt/tools /opt/tools
ENV PATH=/opt/tools/bin:$PATH UV_PROJECT_ENVIRONMENT=/opt/venv UV_NO_SYNC=1
{{/runs_tool}}
COPY --from=dependencies /opt/venv /opt/venv
ENV PATH=/opt/venv/bin:$PATH VIRTUAL_ENV=/opt/venv PYTHONUNBUFFERED=1
{{#src_layout}}
ENV PYTHONPATH=/app/src
{{/src_layout}}
USER app
WORKDIR /app
COPY --chown=app:app . .
{{#collectstatic}}
{{arguments}}
RUN {{secrets}}python manage.py collectstatic --noinput || \
    { echo 'warning: collectstatic failed. The default command retries it at startup; a custom command must run it itself.'; \
      touch .collectstatic-pending; }
{{/collectstatic}}

ENV FORWARDED_ALLOW_IPS=* PORT={{port}}
LABEL orca.generated=true
{{command}}
