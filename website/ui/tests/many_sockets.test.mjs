// What a hundred open tabs cost a real server while the cluster keeps changing.
import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { open } from './harness/browser.mjs';
import { startCluster } from './harness/cluster.mjs';

const sockets = 100;
const changes = 250;
const changeEveryMs = 20;

/** Returns the resident memory of a process in MB, and its CPU time in milliseconds. */
async function usage(pid) {
  const fields = (await fs.readFile(`/proc/${pid}/stat`, 'utf8')).split(') ')[1].split(' ');
  const status = await fs.readFile(`/proc/${pid}/status`, 'utf8');
  return { memory: /VmRSS:\s+(\d+)/.exec(status)[1] / 1000, cpu: 10 * (Number(fields[11]) + Number(fields[12])) };
}

test('100 sockets follow 50 changes a second', async (t) => {
  const cluster = await startCluster();
  t.after(() => cluster.stop());
  const { pid } = cluster.server.process;
  let version = 0;
  async function churn() {
    const [start, before] = [Date.now(), await usage(pid)];
    for (let i = 1; i <= changes; i++) {
      await cluster.submit(`task "busy" {\n image = "busy:${++version}"\n count = 0\n}`);
      await pause(start + i * changeEveryMs - Date.now());
    }
    const after = await usage(pid);
    return { memory: after.memory, cpu: after.cpu - before.cpu };
  }

  const page = await open(t, cluster, '/ui/');
  const alone = await churn();
  await page.evaluate((count) => {
    window.versions = Array(count).fill(0);
    for (let i = 0; i < count; i++) {
      const socket = new WebSocket(`ws://${location.host}/v1/watch`);
      const send = (message) => socket.send(JSON.stringify(message));
      socket.onopen = () => {
        send({ Token: sessionStorage.getItem('cube.token') });
        send({ Sub: 1, Path: '/v1/jobs' });
        send({ Sub: 2, Path: '/v1/status' });
        send({ Sub: 3, Path: '/v1/events?follow&tail=0&topic=job', Stream: true });
      };
      socket.onmessage = ({ data }) => {
        if (typeof data === 'string' && data.startsWith('{"Sub":1,')) versions[i] = JSON.parse(data).Body[0].Version;
      };
    }
  }, sockets);
  const allSee = (version) => page.waitForFunction((version) => versions.every((v) => v === version), version);
  await allSee(version);

  const watched = await churn();
  const finished = Date.now();
  await allSee(version);
  const delay = Date.now() - finished;
  const memory = Math.round(watched.memory - alone.memory);
  t.diagnostic(`up to date after ${delay} ms, ${memory} MB more, ${watched.cpu} ms of CPU instead of ${alone.cpu}`);
  assert.ok(delay < 20_000, `${delay} ms`); // ten times the goal
  assert.ok(memory < 60, `${memory} MB`);
  assert.ok(watched.cpu < 5 * alone.cpu, `${watched.cpu} ms instead of ${alone.cpu}`);
});
