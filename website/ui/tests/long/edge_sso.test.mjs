// Sign-in through a real edge: to a route behind bin/oauth2-proxy, which 'make test-long' builds, and to the UI's host.
import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import { after, before, test } from 'node:test';
import { newContext } from '../harness/browser.mjs';
import { eventually, startCluster } from '../harness/cluster.mjs';
import { exec, program, repository } from '../harness/programs.mjs';
import { clientSecret, logIn, startProvider } from '../harness/provider.mjs';

const site = 'http://wiki.localhost:18187';
const ui = 'https://cube.localhost:18188';
let provider, cluster, settings;

before(async () => {
  provider = await startProvider();
  provider.redirects = [`${site}/oauth2/callback`, `${ui}/ui/sso/work`];
  provider.rotateKey();
  settings = `oidc "work" {\n issuer = "${provider.issuer}"\n client_id = "cube"\n client_secret = "${clientSecret}"\n}`;
  cluster = await startCluster({ settings });
  await cluster.addClient('edge {\n bind = "127.0.0.1"\n http_port = 18187\n https_port = 18188\n}');
  await cluster.nodesReady(1);
  await cluster.cube('node', 'edge', 'n1');
  await fs.copyFile(`${repository}/bin/oauth2-proxy`, `${cluster.dir}/oauth2-proxy`);
});

after(async () => {
  provider?.stop();
  await cluster?.stop();
});

// Tells visitors who they are, in a page or in a WebSocket.
const wiki = `
  const who = (request) => 'Hello ' + request.headers['x-auth-request-email'];
  require('http').createServer((request, response) => response.end(who(request))).on('upgrade', (request, socket) => {
    const key = request.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
    socket.on('error', () => {}).write('HTTP/1.1 101 OK\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\n' +
      'Sec-WebSocket-Accept: ' + require('crypto').createHash('sha1').update(key).digest('base64') + '\\r\\n\\r\\n');
    socket.write(Buffer.from([0x81, who(request).length, ...Buffer.from(who(request))]));
  }).listen(process.env.CUBE_PORT_http, process.env.CUBE_IP_http);`;

test('oauth2-proxy decides who may enter a route', async (t) => {
  await cluster.run(`
    task "sso" {
      driver  = "raw_exec"
      command = "${cluster.dir}/oauth2-proxy"
      args = [
        "--http-address=\${CUBE_ADDR_http}", "--reverse-proxy", "--upstream=static://202", "--set-xauthrequest",
        "--skip-provider-button", "--provider=oidc", "--code-challenge-method=S256", "--email-domain=example.com",
        "--oidc-issuer-url=${provider.issuer}", "--client-id=cube", "--client-secret=${clientSecret}",
        "--cookie-secret=0123456789abcdef0123456789abcdef", "--cookie-secure=false",
      ]
      port "http" { at = 4180 }
      route "wiki.localhost/oauth2" { tls = "off" }
    }
    task "wiki" {
      driver  = "raw_exec"
      command = "${process.execPath}"
      args    = ["${await cluster.write('wiki.cjs', wiki)}"]
      port "http" {}
      route "wiki.localhost" {
        tls          = "off"
        auth         = "sso:4180/"
        auth_headers = ["X-Auth-Request-Email"]
      }
    }`);
  const context = await newContext(t, { extraHTTPHeaders: { 'X-Auth-Request-Email': 'boss@example.com' } });
  const page = await context.newPage();
  await page.goto(`${site}/page?a=1`);
  await logIn(page, 'alice');
  await page.getByText('Hello alice@example.com').waitFor();
  assert.equal(page.url(), `${site}/page?a=1`);
  const greeting = () =>
    page.evaluate(
      () =>
        new Promise((done) => {
          Object.assign(new WebSocket('/socket'), { onmessage: (m) => done(m.data), onerror: () => done('refused') });
        }),
    );
  assert.equal(await greeting(), 'Hello alice@example.com');
  const cookies = await context.cookies();
  await context.clearCookies();
  assert.equal(await greeting(), 'refused');

  await context.addCookies(cookies);
  await cluster.cube('task', 'stop', 'sso');
  await eventually('the route answers 503', async () => (await page.reload()).status() === 503);
  assert.match(await cluster.cube('route', 'wiki.localhost'), /gateway sso:4180/);
});

test("single sign-on works on the UI's host", async (t) => {
  const request = 'req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=cube.localhost';
  await exec('openssl', [...request.split(' '), '-addext', 'subjectAltName=DNS:cube.localhost'], { cwd: cluster.dir });
  await cluster.cube('certificate', 'set', 'ui', '-cert', 'cert.pem', '-key', 'key.pem');
  await cluster.applySettings(`${settings}\nui {\n host = "cube.localhost"\n tls = "ui"\n}`);
  await cluster.cube('access', 'grant', 'work:groups=dev', 'viewer');
  const page = await (await newContext(t, { ignoreHTTPSErrors: true })).newPage();
  await eventually('the edge serves the UI', async () => (await page.goto(ui)).ok());
  await page.getByRole('button', { name: 'Sign in with work' }).click();
  await logIn(page, 'alice');
  await page.getByRole('banner').getByText('live').waitFor();
});

test("the CLI's sign-in returns to the UI's host", async (t) => {
  const root = (await cluster.cube('operator', 'trust', 'status', '-t', '{{.RootPin}}')).trim();
  const env = { XDG_CONFIG_HOME: `${cluster.dir}/alice` };
  const login = exec(await program('.'), ['login', '-sso', '-root', root, cluster.server.address], { env });
  t.after(() => login.child.kill());
  let printed = '';
  login.child.stderr.on('data', (more) => (printed += more));
  const page = await (await newContext(t, { ignoreHTTPSErrors: true })).newPage();
  await page.goto(await eventually('the command prints a link', () => printed.match(/http\S+\n/)?.[0]));
  await logIn(page, 'alice');
  login.child.stdin.end(await page.getByText(`${ui}/ui/sso/work?`).textContent());
  assert.match((await login).stdout, /as work:alice@example.com/);
});
