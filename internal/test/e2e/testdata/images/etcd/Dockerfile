# Like the official image, this runs etcd directly, and reads its settings from ETCD_* variables.
ARG BASE
FROM $BASE
CMD ["etcd"]
