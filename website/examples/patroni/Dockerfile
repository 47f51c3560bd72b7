# Patroni has no official image, so this adds it to PostgreSQL's.
ARG POSTGRES_IMAGE=postgres:18
FROM $POSTGRES_IMAGE
RUN command -v patroni || { apt-get update && apt-get install -y --no-install-recommends patroni python3-etcd; }
USER postgres
ENTRYPOINT ["patroni"]
CMD ["/etc/patroni.yml"]
