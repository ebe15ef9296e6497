# One node of Warren. Built from the checkout's root: docker build -f node/Dockerfile -t warren .
# Settings come as WARREN_* environment variables; `docker run --rm warren node --help all` lists them.
#
# BASE: what the node runs on, Node.js 26 or later, with a user "node". BUILDER: what it is built on, npm too; another image
# where npm needs certificates or a registry of its own, of which nothing comes into the result. Plain instructions only, for builders of any age.

ARG BASE=node:26-slim
ARG BUILDER=${BASE}

FROM ${BUILDER} AS build
WORKDIR /warren
COPY package.json package-lock.json .npmrc ./
COPY cluster/raft-ts/package.json cluster/raft-ts/
COPY node/client/package.json node/client/
# The compiler runs below, once the sources are there.
RUN npm ci --ignore-scripts
COPY tsconfig.json ./
COPY cluster cluster
COPY node node
# The client package is for programs. TypeScript is an optional peer of valibot.
RUN npx tsc -b && npm prune --omit=dev --omit=optional --ignore-scripts && rm -rf node_modules/warren-client

FROM ${BASE}
ENV NODE_ENV=production \
    WARREN_DATA_FOLDER=/data \
    WARREN_AMQP_HOST=0.0.0.0 \
    WARREN_HTTP_HOST=0.0.0.0 \
    WARREN_PEER_HOST=0.0.0.0
WORKDIR /warren
COPY --from=build /warren/package.json ./
COPY --from=build /warren/node_modules node_modules
COPY --from=build /warren/cluster/raft-ts/package.json cluster/raft-ts/
COPY --from=build /warren/cluster/raft-ts/dist cluster/raft-ts/dist
COPY --from=build /warren/dist dist
COPY --from=build /warren/node/warren.js /warren/node/requirements.js node/
COPY --from=build /warren/node/doors/http/ui/static node/doors/http/ui/static
RUN chmod +x node/warren.js && ln -s /warren/node/warren.js /usr/local/bin/warren \
    && mkdir /data && chown node:node /data
USER node
VOLUME /data
# AMQP, Kafka's protocol, HTTP, peers.
EXPOSE 5672 9092 15672 25672
# It runs every few seconds: `http` loads faster than `fetch`.
HEALTHCHECK --interval=5s --timeout=10s --start-period=20s --retries=3 \
  CMD ["node", "-e", "process.env.WARREN_HTTP_PORT === '0' ? import('/warren/dist/node/probe.js') : http.get('http://127.0.0.1:' + (process.env.WARREN_HTTP_PORT ?? 15672) + '/health', (answer) => process.exit(answer.statusCode === 200 ? 0 : 1)).on('error', () => process.exit(1))"]
ENTRYPOINT ["warren"]
CMD ["node"]
