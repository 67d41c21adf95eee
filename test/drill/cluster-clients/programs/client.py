import sys
from socketserver import StreamRequestHandler, ThreadingTCPServer

from redis import Redis
from redis.cluster import LoadBalancingStrategy, RedisCluster

own_port, authority = sys.argv[1:]


def connect(route, **options):
    if authority:
        options.update(ssl=True, ssl_ca_certs=authority)
    if route == "replicas":
        options.update(load_balancing_strategy=LoadBalancingStrategy.ROUND_ROBIN_REPLICAS)
    return (Redis if route == "proxy" else RedisCluster)(decode_responses=True, **options)


class Handler(StreamRequestHandler):
    def handle(self):
        client = None
        for line in self.rfile:
            _, route, host, port, verb, key = line.decode().split()
            try:
                client = client or connect(route, host=host, port=int(port))
                reply = getattr(client, verb)(key)
            except Exception as error:
                reply = f"-{type(error).__name__} {error}".replace("\n", " ")
            self.wfile.write(f"{reply}\n".encode())


ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer.request_queue_size = 64
server = ThreadingTCPServer(("127.0.0.1", int(own_port)), Handler)
print("listening", flush=True)
server.serve_forever()
