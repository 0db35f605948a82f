# Builds the example `orders` of this repository:
#
#     docker build -f deploy/Dockerfile -t registry.example/orders:1 .
#
# For a program of your own, replace the build command and the name of the program.
FROM rust:1.88 AS build
WORKDIR /app
COPY . .
RUN cargo build --locked --release --example orders --features gateway,postgres,tls

FROM debian:trixie-slim
COPY --from=build /app/target/release/examples/orders /usr/local/bin/
USER 1000
# Other nodes, and clients.
EXPOSE 5301 8080
# The program itself has to receive SIGTERM, so no shell stands in between.
ENTRYPOINT ["orders"]
