services:
  db:
    image: mariadb:10.11
    restart: always
    volumes: ["/srv/db:/var/lib/mysql"]
  web:
    image: nginx:1.27
    restart: always
    volumes: ["/srv/uploads:/uploads"]
