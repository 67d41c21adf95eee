# One image with all daemons and the command line. The context is a folder with the file that `npm pack` writes:
#
#   npm pack --pack-destination deploy
#   docker build --tag slotcache deploy
#
# The prebuilt addons need glibc, so the base is Debian and not Alpine.
ARG NODE_IMAGE=node:26-bookworm-slim
FROM ${NODE_IMAGE}

COPY slotcache-*.tgz /tmp/package/
RUN set -- /tmp/package/*.tgz \
  && if [ $# -ne 1 ]; then echo "Keep only one slotcache-*.tgz in the context" >&2; exit 1; fi \
  && npm install --global --ignore-scripts --no-audit --no-fund --cache /tmp/package/cache "$1" \
  && rm -r /tmp/package \
  && install -d -o 1000 -g 0 -m 770 /data

# Kubernetes can check `runAsNonRoot` only for a number. Platforms that choose another user give it the group 0.
USER 1000:1000
WORKDIR /data
EXPOSE 6379 6380 6390
CMD ["cache-server", "--maxmemory", "auto"]
