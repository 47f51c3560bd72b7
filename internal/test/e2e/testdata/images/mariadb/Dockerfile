# Like the official image, this starts as root, drops its privileges, has a VOLUME and reads MARIADB_PASSWORD_FILE.
ARG BASE
FROM $BASE
RUN sed -i /^bind-address/d /etc/mysql/mariadb.conf.d/50-server.cnf && install -d -o mysql -g mysql /run/mysqld
COPY entrypoint /usr/local/bin/
VOLUME /var/lib/mysql
ENTRYPOINT ["entrypoint"]
CMD ["mariadbd"]
