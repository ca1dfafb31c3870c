// Runs the feed snippets in a shell whose programs are stand-ins that print their arguments.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { listedNameOf, PLATFORMS } from '../static/views/feed-snippets.js';

const cwd = mkdtempSync(join(tmpdir(), 'loggia-snippets-'));
after(() => rmSync(cwd, { recursive: true }));

const feed = /** @type {Feed} */ ({ name: 'golden', secret: 'SECRET', filesUrl: 'FILES', registry: 'HOST/golden', simplestreamsUrl: 'STREAMS' });

/** @param {string} platform @param {string} curl the body of the shell function */
function run(platform, curl = 'echo SUM/URL name') {
  const snippet = PLATFORMS.find(({ name }) => name === platform)?.snippet({ feed, image: 'Debian', listedName: 'debian', release: 'stable', cas: 'PEM' });
  const programs = ['kubectl', 'incus', 'pvesh', 'glance', 'sha256sum'].map((name) => `${name}() { echo ${name} "$@"; cat; }`);
  return spawnSync('sh', ['-c', [...programs, `curl() { ${curl}; }`, snippet].join('\n')], { encoding: 'utf8', input: '', cwd });
}

test('a snippet stops when the URL or the checksum cannot be fetched', () => {
  for (const platform of ['curl', 'Proxmox', 'OpenStack', 'Harvester', 'Metal3']) {
    const { status, stdout } = run(platform, 'return 22');
    assert.deepEqual([status, stdout], [22, ''], platform);
  }
  for (const platform of ['Proxmox', 'Harvester', 'Metal3']) {
    assert.match(run(platform).stdout, /checksum:? SUM\/URL\n/, platform);
    assert.equal(run(platform, 'case $* in *.sha*) return 22;; *) echo URL;; esac').stdout, '', platform);
  }
});

test('CDI’s namespace also gets the ConfigMap and the Secret', () => {
  assert.equal(run('KubeVirt').stdout.match(/^kubectl create (configmap|secret) .* --namespace cdi$/gm)?.length, 2);
});

test('Incus gets the listed alias, and cloud-init before the first boot', async () => {
  assert.match(run('Incus').stdout, /init golden:debian\/stable .*\n.*cloud-init:config\nincus start/);
  assert.deepEqual(await Promise.all(['A-b', 'a._b', 'a__b'].map(listedNameOf)), ['a-b', 'a-b-dd1c251a', 'a__b']);
});
