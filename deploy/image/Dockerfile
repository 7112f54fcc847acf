# The image of Stentor, built from the project's root:
#   docker buildx build --file deploy/image/Dockerfile --platform linux/amd64,linux/arm64 --tag stentor:0.4.0 .
ARG BASE=rust:1.100-bookworm
FROM ${BASE} AS build
# A folder in the build context that `build.py BINARY --folder` has written. Nothing is compiled then, and BASE needs only
# sh, cp, mkdir and mv.
ARG PREBUILT=
RUN [ -n "$PREBUILT" ] || { apt-get update && \
    apt-get install --yes --no-install-recommends clang libclang-dev python3 && \
    rm -rf /var/lib/apt/lists/*; }
WORKDIR /source
COPY . .
# The scripts find the project's root by its repository.
RUN if [ -n "$PREBUILT" ]; then cp -a "$PREBUILT" /image; else \
    git init --quiet && binary=$(make build | tail -1) && deploy/image/build.py "$binary" --folder /image; fi
RUN mkdir /writable && mv /image/var/lib/stentor* /writable/

FROM scratch
COPY --from=build /image /
# A new volume gets the owner of the folder that it is mounted on. --chown does not change a folder that exists already.
COPY --from=build --chown=65532:65532 /writable /var/lib
USER 65532:65532
WORKDIR /var/lib/stentor
ENTRYPOINT ["/usr/local/bin/stentor"]
