FROM scratch
COPY scheduler /scheduler
USER 65534
ENTRYPOINT ["/scheduler"]
