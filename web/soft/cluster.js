// A development cluster. Its regions are west, east and asia, unless a test sets others.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { createServer } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const built = (name) => fileURLToPath(new URL(`../../bin/${name}`, import.meta.url));
const TOOLS = process.env.LOGGIA_TOOLS ?? join(homedir(), '.cache/loggia/tools/bin');

export async function freeAddress() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return `127.0.0.1:${port}`;
}

export class Cluster {
  dir = mkdtempSync(join(tmpdir(), 'loggia-console-'));
  env = { PATH: `${built('')}:${TOOLS}:${process.env.PATH}:/usr/sbin`, HOME: this.dir };
  regions = ['west', 'east', 'asia'];
  #children = [];
  #named = new Map();

  async start(...flags) {
    await this.#spawn(/web console/, 'loggia',
      'dev', '--regions', this.regions.join(','), '--port', '0', '--data', this.dir, '--env-file', 'env', ...flags);
    for (const [, name, value] of this.#read('env').matchAll(/^export (LOGGIA_\w+)='?(.*?)'?$/gm)) this.env[name] = value;
    [this.loginLink] = /https:\S+#login=\S+/.exec(await this.sh('loggia ui'));
  }

  /** Starts one node of the stopped cluster. */
  startAlone(region) {
    return this.#spawn(/./, 'loggia', 'server', '--region', region, '--data', join(this.dir, region, 'node'),
      '--store-path', join(this.dir, region, 'store'),
      '--listen', this.#read(`${region}/address`), '--gossip-listen', this.#read(`${region}/gossip`));
  }

  /** Starts a voter from a configuration file, in place of start. The first one bootstraps the cluster. */
  async startNode(name, settings) {
    const [listen, gossip] = [await freeAddress(), await freeAddress()];
    const first = this.env.LOGGIA_ADDRESS;
    const cluster = first
      ? { join: [new URL(first).host], token: await this.sh(`loggia members join-token --region ${settings.region} --seat voter`) }
      : { bootstrap: true };
    const file = this.write(`${name}.yaml`, JSON.stringify({ data: join(this.dir, name), listen, gossip: { listen: gossip }, cluster, ...settings }));
    await this.run(name, 'loggia', 'server', '--config', file);
    await this.until(`curl -fsk https://${listen}/readyz && test -s ${first ? file : `${name}/admin.token`}`);
    this.env[`LOGGIA_ADDRESS_${name.toUpperCase()}`] = `https://${listen}`;
    if (first) return;
    Object.assign(this.env,
      { LOGGIA_ADDRESS: `https://${listen}`, LOGGIA_CACERT: join(this.dir, name, 'ca.crt'), LOGGIA_TOKEN: this.#read(`${name}/admin.token`) });
  }

  /** Starts a program under a name for kill. Its output goes to NAME.log. */
  async run(name, program, ...args) {
    const child = spawn('sh', ['-c', `exec "$@" >>${name}.log 2>&1`, 'sh', program, ...args], { cwd: this.dir, env: this.env });
    this.#children.push(child);
    this.#named.set(name, child);
    await once(child, 'spawn');
  }

  /** Ends a program as a crash would. Without a name, it ends the one that started last. */
  async kill(name) {
    const child = name ? this.#named.get(name) : this.#children.at(-1);
    this.#children.splice(this.#children.indexOf(child), 1);
    this.#named.delete(name);
    child.kill('SIGKILL');
    await once(child, 'exit');
  }

  /** Repeats a script until it succeeds. It gives up after 5 minutes, or when a program of run has exited. */
  async until(script) {
    for (const deadline = Date.now() + 300_000; ; await sleep(250)) {
      try {
        return await this.sh(script);
      } catch (error) {
        const [exited] = [...this.#named].find(([, child]) => child.exitCode !== null) ?? [];
        if (exited) throw new Error(`${exited} exited: ${this.#read(`${exited}.log`)}`, { cause: error });
        if (Date.now() > deadline) throw error;
      }
    }
  }

  /** Writes a private file, and returns its path. */
  write(name, content) {
    writeFileSync(join(this.dir, name), content, { mode: 0o600 });
    return join(this.dir, name);
  }

  async addIssuer(consoleAddress) {
    const [url] = await this.#spawn(/https:\S+/, 'oidcop', '-ca', 'issuer.pem', '-console', `${consoleAddress}/ui/callback`);
    await this.sh(`loggia acl issuer add corp --url ${url} --client-id loggia-cli --issuer-ca issuer.pem --group-claim groups --auto-create`);
  }

  address(region = 'west') {
    return this.env[`LOGGIA_ADDRESS_${region.toUpperCase()}`];
  }

  async sh(script) {
    const { stdout } = await promisify(execFile)('sh', ['-ec', script], { cwd: this.dir, env: this.env });
    return stdout.trim();
  }

  /** Calls /v1 as the operator, unless a token is given. Like the CLI, it retries during an election. */
  async api(method, path, body, { id = crypto.randomUUID(), retries = 15, token = this.env.LOGGIA_TOKEN } = {}) {
    const headers = { 'Authorization': `Bearer ${token}`, 'Loggia-Request-Id': id };
    const options = { method, ca: readFileSync(this.env.LOGGIA_CACERT), headers };
    const [response] = await once(request(`${this.address()}/v1${path}`, options).end(JSON.stringify(body)), 'response');
    const content = await text(response);
    if (response.statusCode === 503 && retries > 0) {
      await sleep(1000);
      return this.api(method, path, body, { id, retries: retries - 1, token });
    }
    if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${response.statusCode} ${content}`);
    return JSON.parse(content || 'null');
  }

  async stop() {
    await Promise.all(this.#children.splice(0).map((child) => child.kill() && once(child, 'exit')));
  }

  async close() {
    await this.stop();
    rmSync(this.dir, { recursive: true });
  }

  #read(name) {
    return readFileSync(join(this.dir, name), 'utf8').trim();
  }

  /** Starts a program and waits until its output matches. */
  #spawn(ready, program, ...args) {
    const child = spawn(built(program), args, { cwd: this.dir, env: this.env });
    this.#children.push(child);
    return new Promise((resolve, reject) => {
      let output = '';
      const collect = (chunk) => ready.test(output += chunk) && resolve(ready.exec(output));
      child.stdout.on('data', collect);
      child.stderr.on('data', collect);
      child.on('error', reject).on('close', () => reject(new Error(`${program} exited: ${output}`)));
    });
  }
}
