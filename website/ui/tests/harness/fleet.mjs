// Simulated nodes from internal/tools/bench/fleet. They are real clients, but their driver only pretends to run containers.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { eventually, patience } from './cluster.mjs';
import { program } from './programs.mjs';

/**
 * Adds nodes to a cluster and waits until they are ready. They are named node-00000, node-00001 and so on, starting at
 * `first`, have meta.class values from class_0 up, and run tasks with `driver = "fake"`. The result has their `names`,
 * and `kill` takes all of them down at once. Otherwise, they end with the test process.
 */
export async function addSimulatedNodes(cluster, count, options = {}) {
  const { first = 0, classes = 1, datacenter = '', CPU = 4000, Memory = 8192, Disk = 100_000 } = options;
  const bench = await program('./internal/tools/bench');
  const ready = (await cluster.api('/v1/status')).Nodes.Ready;
  const peers = await cluster.api('/v1/operator/raft/peers');
  const { Invitation } = await cluster.api('/v1/trust/invitations', { Count: count });
  const [, Pin, Secret] = Invitation.split('-');
  const config = {
    Servers: peers.map((peer) => peer.Address),
    Invitation: { Pin, Secret },
    Nodes: count,
    First: first,
    Datacenter: datacenter,
    Classes: classes,
    Node: { CPU, Memory, Disk },
  };

  let log = '';
  const fleet = spawn(bench, ['fleet'], { stdio: ['pipe', 'ignore', 'pipe'] });
  fleet.stderr.on('data', (text) => (log = (log + text).slice(-4000)));
  fleet.stdin.write(`${JSON.stringify(config)}\n`);
  // The fleet exits when its input is closed, so it doesn't have to keep this process alive.
  for (const handle of [fleet, fleet.stdin, fleet.stderr]) handle.unref();

  async function kill() {
    if (fleet.exitCode !== null || fleet.signalCode !== null) return;
    fleet.ref();
    fleet.kill('SIGKILL');
    await once(fleet, 'exit');
  }

  const joined = async () => (await cluster.api('/v1/status')).Nodes.Ready >= ready + count;
  try {
    await eventually(`${count} simulated nodes are ready`, joined, patience + 100 * count);
  } catch (cause) {
    await kill();
    throw new Error(`the simulated nodes did not join:\n${log}`, { cause });
  }
  return { names: Array.from({ length: count }, (_, i) => `node-${String(first + i).padStart(5, '0')}`), kill };
}
