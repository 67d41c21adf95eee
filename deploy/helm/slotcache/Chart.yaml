apiVersion: v2
name: slotcache
description: A sharded, Redis-compatible cache with failover behind one address, or a single node
type: application
version: 0.6.0
appVersion: 0.6.0
# A pause before a stop needs no shell in the image from this version on.
kubeVersion: '>=1.30.0-0'
keywords: [cache, redis, valkey]
