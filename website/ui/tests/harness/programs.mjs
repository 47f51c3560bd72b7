// Builds the Go programs that the tests run.
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';

export const exec = promisify(execFile);
export const repository = path.resolve(import.meta.dirname, '../../../..');

const built = new Map();

/** Builds a package such as ./internal/tools/bench and returns the path of its executable. */
export function program(pkg) {
  if (!built.has(pkg)) built.set(pkg, build(pkg));
  return built.get(pkg);
}

async function build(pkg) {
  const name = pkg === '.' ? 'cube' : path.basename(pkg);
  const prebuilt = process.env[`UI_TEST_${name.toUpperCase()}`];
  if (prebuilt) return prebuilt;
  const output = path.join(repository, 'bin', name);
  const flags = ['-trimpath', '-ldflags', '-s -w'];
  await exec('go', ['build', ...flags, '-o', output, pkg], {
    cwd: repository,
    env: { ...process.env, CGO_ENABLED: '0' },
  });
  return output;
}

/** Loads the test image from internal/test/hello into Docker and returns its name. */
export async function helloImage(tag = 'cube/hello:1') {
  await exec(await program('./internal/test/hello/image'), ['-tag', tag], { cwd: repository });
  return tag;
}

/** Uploads the hello image for users without the host capability, and returns its name in the namespace. */
export async function pushHello(cluster, namespace) {
  const said = await cluster.cube('image', 'push', '-namespace', namespace, await helloImage());
  return said.match(/cube\.internal\/[^\s"]+/)[0];
}
