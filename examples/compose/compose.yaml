name: shop
services:
  web:
    image: orca-example/hello:1 # built by `make up`
    expose: [8080]
    scale: 2
    restart: unless-stopped
    x-orca: { domain: shop.localhost }
