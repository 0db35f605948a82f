# Builds the example `orders` of this repository:
#
#     docker build -f deploy/Dockerfile -t registry.example/orders:1 .
#
# The arguments `EXAMPLE` and `FEATURES` choose another example. For a program of your own, replace the build command and
# the name of the program.
ARG EXAMPLE=orders

FROM rust:1.100 AS build
ARG EXAMPLE
ARG FEATURES=gateway,postgres,tls
WORKDIR /app
COPY . .
RUN cargo build --locked --release --example "$EXAMPLE" --features "$FEATURES"

FROM debian:trixie-slim
# Root certificates, for a managed database or other services with public certificates.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates && rm -r /var/lib/apt/lists
ARG EXAMPLE
ENV PROGRAM=$EXAMPLE
COPY --from=build /app/target/release/examples/$EXAMPLE /usr/local/bin/
USER 1000
# Other nodes, and clients.
EXPOSE 5301 8080
# Each connection is an open file, and the usual soft limit is 1,024. With `exec`, the program itself receives SIGTERM.
ENTRYPOINT ["sh", "-c", "ulimit -n \"$(ulimit -H -n)\"; exec \"$PROGRAM\" \"$@\"", "sh"]
