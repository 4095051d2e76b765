# docs/guides/containers.md explains how to build and run this image.
ARG NODE_IMAGE=node:26-trixie-slim

FROM ${NODE_IMAGE} AS build
# node-gyp builds the addon, because Debian's CMake is too old.
RUN apt-get update \
  && apt-get install -y --no-install-recommends g++ make python3 \
  && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
ARG KVASIR_COMMIT
# The image has the optional S3 client, in the version of the lock file.
RUN npm run build \
  && strip --strip-debug build/Release/kvasir.node \
  && npm pkg set 'dependencies.@aws-sdk/client-s3=*' \
  && npm pkg delete devDependencies.@aws-sdk/client-s3 peerDependencies.@aws-sdk/client-s3 \
  && npm prune --omit=dev --ignore-scripts --no-audit --no-fund

FROM ${NODE_IMAGE}
WORKDIR /opt/kvasir
COPY --from=build /src/package.json package.json
COPY --from=build /src/LICENSE LICENSE
COPY --from=build /src/NOTICE NOTICE
COPY --from=build /src/bin bin
COPY --from=build /src/deploy/container bin
COPY --from=build /src/dist/build-info.json dist/build-info.json
COPY --from=build /src/dist/bundle dist/bundle
COPY --from=build /src/build/Release/kvasir.node build/Release/kvasir.node
COPY --from=build /src/node_modules node_modules
RUN install -d -o 1000 -g 1000 -m 750 /data

# The plans of "kvasir cluster reshard" and "rebalance" are kept on the volume.
ENV PATH=/opt/kvasir/bin:$PATH XDG_STATE_HOME=/data/.state
# Spares the server a second start of Node to set this flag.
ENV NODE_OPTIONS=--max-semi-space-size=8
# The base image's user "node". Kubernetes can verify runAsNonRoot only for a number.
USER 1000:1000
WORKDIR /data
VOLUME /data
# Clients, and the console with metrics and probes.
EXPOSE 6379 9121
# Failures do not count during the start period, which ends with the first success.
HEALTHCHECK --interval=10s --timeout=10s --start-period=1h CMD ["kvasir", "ready"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["kvasir", "container"]
