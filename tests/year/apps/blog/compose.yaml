name: blog
services:
  web:
    build: app
    expose: [8000]
    environment:
      MYSQL_PWD: ${DB_PASSWORD}
      THEME: ${THEME}
    volumes: ["uploads:/uploads"]
    depends_on:
      db: { condition: service_healthy }
    x-orca:
      domain: blog.test
      health: /
      deploy: { checkpoint: true }
  db:
    image: mariadb:10.11
    environment:
      MARIADB_ROOT_PASSWORD: ${DB_PASSWORD}
      MARIADB_DATABASE: blog
      MARIADB_USER: blog
      MARIADB_PASSWORD: ${DB_PASSWORD}
    volumes: ["data:/var/lib/mysql"]
    healthcheck: { test: [CMD, healthcheck.sh, --connect, --innodb_initialized], interval: 10s, start_period: 2m }
volumes:
  data:
  uploads:
