# Like the official image, this starts as root, drops its privileges, has a VOLUME and reads POSTGRES_PASSWORD_FILE.
ARG BASE
FROM $BASE
ENV PATH=/usr/lib/postgresql/15/bin:/usr/local/bin:/usr/bin:/bin PGDATA=/var/lib/postgresql/15/docker LANG=C.UTF-8
COPY entrypoint /usr/local/bin/
VOLUME /var/lib/postgresql
STOPSIGNAL SIGINT
ENTRYPOINT ["entrypoint"]
CMD ["postgres"]
