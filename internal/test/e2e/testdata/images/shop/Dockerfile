# A small Django project that stands for the reader's own.
ARG BASE
FROM $BASE
ENV DJANGO_SETTINGS_MODULE=shop.settings PYTHONUNBUFFERED=1
WORKDIR /app
COPY . .
RUN ln -s python3 /usr/bin/python && python -m compileall -q . && \
    printf '#!/bin/sh\nexec python -m celery "$@"\n' | install /dev/stdin /usr/local/bin/celery
USER nobody
