FROM node:{{version}}{{variant}} AS application
{{arguments}}
{{#manager_package}}
RUN npm install --global --force '{{manager_package}}'
{{/manager_package}}
RUN mkdir /app && chown node:node /app
USER node
WORKDIR /app
ENV PATH=/app/node_modules/.bin:$PATH
{{#yarn_berry}}
ENV YARN_NODE_LINKER=node-modules
{{/yarn_berry}}

{{manifests}}
{{#install_needs_sources}}
COPY --chown=node:node . .
{{/install_needs_sources}}
RUN --mount=type=cache,id=node,target=/cache,uid=1000,gid=1000 {{secrets}}\
    {{install}}

{{^install_needs_sources}}
COPY --chown=node:node . .
{{/install_needs_sources}}
ENV NODE_ENV=production
{{#build}}
ARG ORCA_COMMIT
RUN {{secrets}}{{build}}
{{/build}}
{{^site}}

ENV HOST=0.0.0.0 PORT={{port}}
LABEL orca.generated=true
{{command}}
{{/site}}
{{#site}}
RUN test -f {{site}}/index.html || \
    { echo 'The build did not create {{site}}/index.html: add a start script or a Procfile.'; exit 1; }

FROM nginx:stable-alpine
RUN printf '%s\n' 'daemon off; pid /tmp/nginx.pid; events {}' \
    'http { include /etc/nginx/mime.types; types { text/javascript mjs; } default_type application/octet-stream;' \
    'client_body_temp_path /tmp/body; proxy_temp_path /tmp/proxy; fastcgi_temp_path /tmp/fastcgi;' \
    'uwsgi_temp_path /tmp/uwsgi; scgi_temp_path /tmp/scgi; access_log off; sendfile on;' \
    'server { listen @PORT@; root /site; absolute_redirect off;' \
    'location ~ /\.(?!well-known/) { return 404; }' \
    'location ~ \.(m?js|css|map|png|jpe?g|svg|webp|ico|woff2?)$ { try_files $uri =404; }' \
    'location / { expires -1; try_files $uri $uri.html $uri/index.html /index.html; } } }' >/etc/nginx/site.conf
COPY --from=application --chown=65534:65534 /app/{{site}} /site
USER 65534:65534
ENV PORT={{port}}
LABEL orca.generated=true
CMD ["/bin/sh", "-c", "sed s/@PORT@/$PORT/ /etc/nginx/site.conf >/tmp/nginx.conf && exec nginx -e stderr -c /tmp/nginx.conf"]
{{/site}}
