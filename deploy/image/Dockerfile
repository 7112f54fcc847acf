# The image of Stentor, built from the project's root:
#   docker buildx build --file deploy/image/Dockerfile --platform linux/amd64,linux/arm64 --tag stentor:0.3.0 .
FROM rust:1.90-bookworm AS build
RUN apt-get update && \
    apt-get install --yes --no-install-recommends clang libclang-dev python3 && \
    rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
# The scripts find the project's root by its repository.
RUN git init --quiet && binary=$(make build | tail -1) && deploy/image/build.py "$binary" --folder /image

FROM scratch
COPY --from=build /image /
# A new volume gets the owner of the folder that it is mounted on.
COPY --from=build --chown=65532:65532 /image/var/lib/stentor /var/lib/stentor
USER 65532:65532
WORKDIR /var/lib/stentor
ENTRYPOINT ["/usr/local/bin/stentor"]
