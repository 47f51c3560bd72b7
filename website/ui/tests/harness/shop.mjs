// A small cluster with something of everything: healthy jobs, a job that doesn't fit, and one that keeps crashing.
import { eventually, startCluster } from './cluster.mjs';
import { helloImage } from './programs.mjs';

export async function startShop() {
  const image = await helloImage();
  const cluster = await startCluster({ clients: 3 });
  const service = (name, count, memory, more = '') => `task "${name}" {
  image = "${image}"
  count = ${count}

  resources {
    cpu    = 0.4
    memory = ${memory}
  }

  port "http" { to = 8080 }
${more}}
`;
  try {
    await cluster.run(service('web', 3, 256) + service('search', 1, 512));
    await cluster.submit(service('analytics', 1, '"4TiB"'));
    await cluster.submit(service('mailer', 1, 64, '  args = ["-exit-after", "100ms", "-exit-code", "3"]\n'));
    await eventually('both problems are known', async () => (await cluster.api('/v1/status')).Problems.length === 2);
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return cluster;
}
