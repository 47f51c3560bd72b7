# Like the official image, this copies WordPress into its VOLUME on the first start. Apache's workers drop privileges.
ARG BASE
FROM $BASE
RUN rm /var/www/html/index.html /usr/share/wordpress/wp-config.php && chown www-data: /var/www/html && \
    ln -sf /dev/stderr /var/log/apache2/error.log && ln -sf /dev/stdout /var/log/apache2/access.log
COPY entrypoint /usr/local/bin/
COPY wp-config.php /usr/share/wordpress/
VOLUME /var/www/html
WORKDIR /var/www/html
STOPSIGNAL SIGWINCH
ENTRYPOINT ["entrypoint"]
CMD ["apache2", "-DFOREGROUND"]
