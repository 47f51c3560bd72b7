name: blog

services:
  db:
    image: ${MARIADB_IMAGE:-mariadb:11}
    restart: unless-stopped
    environment:
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD_FILE: /run/secrets/blog-password
      MARIADB_RANDOM_ROOT_PASSWORD: "yes"
    secrets: [blog-password]
    volumes: [db-data:/var/lib/mysql]
    healthcheck:
      test: [CMD, mariadb-admin, ping, --host=127.0.0.1] # The first start takes a while.
      start_period: 5m

  wordpress:
    image: ${WORDPRESS_IMAGE:-wordpress:6}
    restart: unless-stopped
    depends_on:
      db: {condition: service_healthy}
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: wordpress
      WORDPRESS_DB_USER: wordpress
      WORDPRESS_DB_PASSWORD_FILE: /run/secrets/blog-password
    secrets: [blog-password]
    volumes: [html:/var/www/html]
    x-cube:
      routes:
        - host: ${DOMAIN:-blog.localhost}
          port: 80

secrets:
  blog-password:
    external: true

volumes:
  db-data:
  html:
