/**
 * A map that three Raft nodes replicate over TCP, each with its log on disk. It survives the loss of the leader, and a
 * restart of all nodes.
 */
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { realWorld } from 'slotcache';
import { decodeMessage, DiskLog, encodeMessage, membershipOf, RaftNode } from 'slotcache/raft';

const IDS = [1, 2, 3];
// Port 0 lets the system choose. Nodes in separate processes need fixed ports.
const addresses = new Map(IDS.map((id) => [id, { host: '127.0.0.1', port: 0 }]));

// 1. Your state. Every node applies the same commands in the same order.
class Store {
  values = new Map();

  apply(entry) {
    const { key, value } = JSON.parse(Buffer.from(entry.data).toString());
    this.values.set(key, value);
  }

  snapshot() {
    return Buffer.from(JSON.stringify([...this.values]));
  }

  restore(data) {
    this.values = new Map(JSON.parse(Buffer.from(data).toString()));
  }
}

// 2. Your network. It may drop messages, because Raft repeats what is missing.
class TcpTransport {
  onMessage = () => {}; // The node replaces these two.
  onGone = () => {};
  outgoing = new Map();
  incoming = new Set();
  server = createServer((socket) => this.receive(socket));

  send(message) {
    let socket = this.outgoing.get(message.to);
    if (!socket?.writable) {
      socket = connect({ ...addresses.get(message.to), noDelay: true }).on('error', () => {});
      this.outgoing.set(message.to, socket);
    }
    if (socket.writableLength > 16_000_000) return; // The peer does not read.
    const body = encodeMessage(message);
    const length = Buffer.alloc(4);
    length.writeUInt32BE(body.length);
    socket.write(Buffer.concat([length, body]));
  }

  receive(socket) {
    let unread = Buffer.alloc(0);
    this.incoming.add(socket);
    socket.on('close', () => this.incoming.delete(socket)).on('error', () => {});
    socket.on('data', (chunk) => {
      unread = Buffer.concat([unread, chunk]);
      while (unread.length >= 4) {
        const end = 4 + unread.readUInt32BE();
        if (unread.length < end) return;
        this.onMessage(decodeMessage(unread.subarray(4, end)));
        unread = unread.subarray(end);
      }
    });
  }

  close() {
    this.server.close();
    for (const socket of [...this.incoming, ...this.outgoing.values()]) socket.destroy();
  }
}

// 3. One node. The first start and a restart are the same call.
async function startMember(id, directory) {
  const transport = new TcpTransport();
  await once(transport.server.listen(addresses.get(id)), 'listening');
  addresses.get(id).port = transport.server.address().port;

  const world = realWorld();
  const storage = new DiskLog(world.files, directory, { id, random: world.random });
  const machine = new Store();
  const node = new RaftNode(world, { storage, transport, machine }, { id, membership: membershipOf(IDS) });
  node.onFailed = (error) => {
    console.error(error);
    process.exit(1);
  };
  node.start();
  return { node, machine, transport };
}

function stopMember({ node, transport }) {
  node.stop();
  transport.close();
  addresses.get(node.id).port = 0; // Leave this out with fixed ports.
}

// 4. Only the leader takes writes and reads. A client tries the nodes until one succeeds.
async function set(members, key, value) {
  const command = Buffer.from(JSON.stringify({ key, value }));
  for (;;) {
    for (const member of members) {
      const outcome = await new Promise((done) => member.node.propose(command, done));
      if (outcome.kind === 'applied') return member;
    }
    await sleep(20);
  }
}

async function get(members, key) {
  for (;;) {
    for (const { node, machine } of members) {
      const isCurrent = await new Promise((done) => node.read(done));
      if (isCurrent) return machine.values.get(key);
    }
    await sleep(20);
  }
}

const root = await mkdtemp(join(tmpdir(), 'raft-'));
const startAll = () => Promise.all(IDS.map((id) => startMember(id, join(root, `node-${id}`))));

const members = await startAll();
const leader = await set(members, 'colour', 'blue');
stopMember(leader);

const survivors = members.filter((member) => member !== leader);
await set(survivors, 'size', 'large');
console.log('without the first leader:', await get(survivors, 'colour'));
survivors.forEach(stopMember);

const restarted = await startAll();
console.log('after a restart of all:', await get(restarted, 'colour'), await get(restarted, 'size'));
restarted.forEach(stopMember);
await rm(root, { recursive: true });

// prints:
// without the first leader: blue
// after a restart of all: blue large
