// Clusters of real agents. Each cluster has its own loopback addresses, so that several can run at once.
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { exec, program } from './programs.mjs';

/** How long tests wait for anything, in milliseconds. */
export const patience = 60_000;

/** Calls check until it returns a truthy value without throwing, and returns that value. */
export async function eventually(what, check, timeout = patience) {
  const deadline = Date.now() + timeout;
  for (let cause; ; await pause(100)) {
    try {
      const result = await check();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
    if (Date.now() > deadline) throw new Error(`timed out waiting until ${what}`, { cause });
  }
}

class Agent {
  log = '';

  constructor(name, address, args, env) {
    Object.assign(this, { name, address, args, env, url: `http://${address}:5555` });
  }

  get running() {
    return this.process?.exitCode === null && this.process.signalCode === null;
  }

  async start() {
    const args = ['agent', '-name', this.name, '-bind', this.address, ...this.args];
    this.process = spawn(await program('.'), args, { env: this.env, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const output of [this.process.stdout, this.process.stderr]) output.on('data', (text) => (this.log += text));
  }

  /** Sends a signal and waits for the agent to exit. */
  async kill(signal = 'SIGKILL') {
    if (!this.running) return;
    this.process.kill(signal);
    await once(this.process, 'exit', { signal: AbortSignal.timeout(patience) });
  }
}

class Cluster {
  servers = [];
  clients = [];
  #network = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`;
  #tokens = 0;

  constructor(dir) {
    this.dir = dir;
    // The tests must not use the developer's own login.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('CUBE_'));
    this.env = { ...Object.fromEntries(inherited), XDG_CONFIG_HOME: dir };
  }

  get agents() {
    return [...this.servers, ...this.clients];
  }

  /** A server that is running. */
  get server() {
    return this.servers.find((s) => s.running) ?? this.servers[0];
  }

  async addDevAgent() {
    await this.#add(this.servers, 'dev', ['-dev']);
  }

  async addServer(expected, config = '', flags = []) {
    const args = ['-server', ...flags];
    if (expected > 1) args.push('-bootstrap-expect', `${expected}`, '-join', `${this.#network}.1`);
    return this.#add(this.servers, `s${this.servers.length + 1}`, args, [config]);
  }

  /** Starts a client that allows raw_exec. The optional config is the content of another configuration file. */
  async addClient(config = '', args = []) {
    const name = `n${this.clients.length + 1}`;
    const client = `client {\n raw_exec = true\n}\n`;
    return this.#add(this.clients, name, ['-client', '-join', this.server.address, ...args], [client, config]);
  }

  async #add(list, name, args, configs) {
    if (configs) args.push('-data-dir', path.join(this.dir, name));
    const agent = new Agent(name, `${this.#network}.${this.agents.length + 1}`, args, this.env);
    list.push(agent);
    for (const [i, config] of (configs ?? []).entries()) {
      if (config) args.push('-config', await this.write(`${name}-${i}.hcl`, config));
    }
    await agent.start();
    return agent;
  }

  async write(name, text) {
    await fs.writeFile(path.join(this.dir, name), text);
    return path.join(this.dir, name);
  }

  /** Runs the CLI as an administrator and returns its output. It throws unless the exit code is 0. */
  async cube(...args) {
    const env = { ...this.env, CUBE_ADDR: this.server.url };
    return (await exec(await program('.'), args, { cwd: this.dir, env, timeout: 3 * patience })).stdout;
  }

  /** Replaces the cluster's settings with the text of a file. */
  async applySettings(text, ...flags) {
    await this.cube('settings', 'apply', ...flags, await this.write('cluster.hcl', text));
  }

  /** Calls the API as an administrator. With a body, the method is POST. */
  async api(route, body, token = this.adminToken) {
    const response = await fetch(this.server.url + route, {
      method: body === undefined ? 'GET' : 'POST',
      headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(patience),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${route}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  }

  /** Submits a task file without waiting for its instances. */
  submit(source) {
    return this.api('/v1/jobs', { Source: source, FileName: 'test.hcl' });
  }

  /** Submits a task file and waits until all of its instances are running. */
  async run(source) {
    await this.write('test.hcl', source);
    await this.cube('task', 'run', 'test.hcl');
  }

  async token(role, namespace) {
    const scope = namespace ? ['-namespace', namespace] : [];
    return (await this.cube('token', 'create', `${role}-${++this.#tokens}`, '-role', role, ...scope)).trim();
  }

  /** Returns a browser token for the holder of another token, by the same requests as `cube ui` and the UI. */
  async browserToken(token) {
    const code = await this.api('/v1/access/codes', {}, token);
    return (await this.api('/v1/access/sign-in', {}, code.Secret)).Secret;
  }

  async leader() {
    const { Name } = await this.api('/v1/leader');
    return this.servers.find((s) => s.name === Name);
  }

  nodesReady(count) {
    return eventually(`${count} nodes are ready`, async () => (await this.api('/v1/status')).Nodes.Ready === count);
  }

  /** Stops all agents and everything that they have started. */
  async stop() {
    // Only a development agent cleans up after itself.
    await Promise.all(this.agents.map((agent) => agent.kill(agent.name === 'dev' ? 'SIGINT' : 'SIGKILL')));
    await this.#killInstances();
    for (const [list, remove] of [
      ['ps -aq', 'rm -f'],
      ['network ls -q', 'network rm'],
    ]) {
      const { stdout } = await exec('docker', [...list.split(' '), '--filter', `label=cube.cluster=${this.id}`]);
      const ids = stdout.split('\n').filter(Boolean);
      // Docker may already be removing some of them on behalf of an agent.
      if (ids.length > 0) await exec('docker', [...remove.split(' '), ...ids]).catch(() => {});
    }
    // The edge processes exit when their directories are gone.
    await fs.rm(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Kills the raw_exec instances, which outlive their agents. They run in the cluster's directory. */
  async #killInstances() {
    for (const pid of (await fs.readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
      try {
        const cwd = await fs.readlink(`/proc/${pid}/cwd`);
        if (cwd.startsWith(`${this.dir}/`) && cwd.includes('/alloc/')) process.kill(Number(pid), 'SIGKILL');
      } catch {
        // The process has exited, or belongs to another user.
      }
    }
  }
}

/**
 * Starts servers s1, s2, ... and clients n1, n2, ..., or `cube agent -dev`, and waits until all nodes are ready.
 * With `both`, the servers are nodes too.
 */
export async function startCluster({
  servers = 1,
  clients = 0,
  dev = false,
  both = false,
  settings,
  clientConfig,
} = {}) {
  await program('.');
  const cluster = new Cluster(await fs.mkdtemp(path.join(os.tmpdir(), 'cube-ui-')));
  try {
    if (dev) await cluster.addDevAgent();
    for (let i = 0; !dev && i < servers; i++) await cluster.addServer(servers, '', both ? ['-client'] : []);
    cluster.adminToken = await eventually('there is a leader', () => cluster.token('admin'));
    cluster.id = (await eventually('the token is valid', () => cluster.api('/v1/status'))).Cluster;
    if (settings) await cluster.applySettings(settings);
    for (let i = 0; i < clients; i++) await cluster.addClient(clientConfig);
    await cluster.nodesReady(clients + Number(dev) + (both ? servers : 0));
    return cluster;
  } catch (error) {
    for (const agent of cluster.agents) console.error(`log of ${agent.name}:\n${agent.log}`);
    await cluster.stop();
    throw error;
  }
}
