# Stands in for python:3.13-slim. Every deployment of the docs' app uploads it, so it only has Python and a shell.
ARG BASE
FROM $BASE AS programs
COPY extract /
RUN /extract /small /usr/bin/python3* /usr/lib/python3.* /usr/lib/python3/dist-packages/psycopg2 && \
    ln -s python3 /small/usr/bin/python

FROM scratch
COPY --from=programs /small /
COPY pip /usr/local/bin/
ENV LANG=C.UTF-8
CMD ["python3"]
