# This has the official image's paths, VOLUME, user and stop signal. The defaults are the paths of version 18 and later.
# Earlier versions have both DATA and KEPT at /var/lib/postgresql/data.
ARG BASE
FROM $BASE
ARG MAJOR=15
ARG DATA=/var/lib/postgresql/$MAJOR/docker
ARG KEPT=/var/lib/postgresql
ENV PATH=/usr/lib/postgresql/$MAJOR/bin:/usr/local/bin:/usr/bin:/bin PG_MAJOR=$MAJOR PGDATA=$DATA LANG=C.UTF-8
RUN sed -i -E 's/^postgres:x:[0-9]+:[0-9]+:/postgres:x:999:999:/' /etc/passwd && \
    sed -i -E 's/^postgres:x:[0-9]+:/postgres:x:999:/' /etc/group && \
    install -d -m 1777 -o postgres -g postgres /var/lib/postgresql $KEPT /var/run/postgresql && \
    mkdir /docker-entrypoint-initdb.d
COPY docker-entrypoint.sh /usr/local/bin/
VOLUME $KEPT
EXPOSE 5432
STOPSIGNAL SIGINT
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["postgres"]
