# Like the official image, this starts as root, drops its privileges and has a VOLUME.
ARG BASE
FROM $BASE
RUN install -d -o redis -g redis /data
COPY entrypoint /usr/local/bin/
VOLUME /data
WORKDIR /data
ENTRYPOINT ["entrypoint"]
CMD ["redis-server"]
