// Commands that read a feed, as in docs/platforms. They are written for a POSIX shell.
import { shellWord } from '../lib/format.js';

/** @typedef {{feed: Feed, image: string, listedName: string, release: string, cas?: string}} Source the CAs are in PEM */

/** Empty for an anonymous feed. @param {Feed} feed */
const secretOf = (feed) => (feed.anonymous ? '' : feed.secret ?? 'SECRET');

/** The path has the secret, for clients that cannot send a password. @param {Source} source */
export function fileURL({ feed, image, release }) {
  return [feed.filesUrl, secretOf(feed), image, `${image}-${release}.qcow2`].filter(Boolean).join('/');
}

/** The name of an image in OCI and simplestreams, as imageName in node/data/feeds derives it. @param {string} image */
export async function listedNameOf(image) {
  const lower = image.toLowerCase();
  if (/^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*$/.test(lower)) return lower;
  const sum = new DataView(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(lower)));
  return `${lower.replace(/[._-]{2,}/g, '-')}-${sum.getUint32(0).toString(16).padStart(8, '0')}`;
}

/** @param {Source} source */
const reference = ({ feed, listedName, release }) => `${feed.registry}/${listedName}:${release}`;

/** A Kubernetes name. @param {string} image */
const objectName = (image) => image.toLowerCase().replace(/[^a-z0-9]+/g, '-');

const CA_FILE = 'loggia-ca.crt';

/** Saves the cluster's CAs on the machine that runs the snippet. @param {Source} source */
const saveCAs = ({ cas }) => Boolean(cas) && `echo ${shellWord(cas ?? '')} >${CA_FILE} &&`;

/** It also trusts the system's CAs, for a load balancer or a certificate of the operator's own. @param {Source} source */
const curl = ({ cas }) => (cas ? `curl --cacert ${CA_FILE} --capath /etc/ssl/certs` : 'curl');

/** Sets URL to the version's own file, which never changes. The next line runs only on success. @param {Source} source */
const resolve = (source) => lines(saveCAs(source), `URL=$(${curl(source)} -fsS -o /dev/null -w '%{redirect_url}' ${shellWord(fileURL(source))}) &&`);

/** Sets SUM to the checksum line of URL, likewise. @param {Source} source @param {string} algorithm */
const fetchChecksum = (source, algorithm) => `SUM=$(${curl(source)} -fsS "$URL.${algorithm}") &&`;
const CHECKSUM = '${SUM%% *}';

/** @param {...(string | false)} parts */
const lines = (...parts) => parts.filter(Boolean).join('\n');

/** @type {{name: string, note: string, snippet: (source: Source) => string}[]} */
export const PLATFORMS = [
  {
    name: 'curl',
    note: 'Downloads the disk and verifies it.',
    snippet: (source) => lines(resolve(source), `${curl(source)} -f --compressed -O "$URL" &&`, `${curl(source)} -fsS "$URL.sha256" | sha256sum -c`),
  },
  {
    name: 'KubeVirt',
    note: 'CDI checks every hour and imports each new version. The storage request must cover the size of the disk. Replace cdi with the namespace that CDI runs in.',
    snippet: (source) => {
      const [name, secret] = [objectName(source.image), secretOf(source.feed)];
      const secretName = `loggia-${objectName(source.feed.name)}`;
      /** The import runs in the current namespace, and the poller in CDI's. @param {string} command */
      const inBothNamespaces = (command) => lines(command, `${command} --namespace cdi`);
      return lines(saveCAs(source), Boolean(source.cas) && inBothNamespaces(`kubectl create configmap loggia-ca --from-file=ca.crt=${CA_FILE}`),
        secret && inBothNamespaces(`kubectl create secret generic ${secretName} --from-literal=accessKeyId=feed --from-literal=secretKey=${secret}`),
        'kubectl apply -f - <<YAML', 'apiVersion: cdi.kubevirt.io/v1beta1', 'kind: DataImportCron', `metadata: {name: "${name}"}`, 'spec:',
        '  schedule: "17 * * * *"', `  managedDataSource: "${name}"`, '  template:', '    spec:', '      source:', '        registry:',
        `          url: docker://${reference(source)}`, secret && `          secretRef: ${secretName}`,
        Boolean(source.cas) && '          certConfigMap: loggia-ca',
        '      storage: {resources: {requests: {storage: 20Gi}}}', 'YAML');
    },
  },
  {
    name: 'Incus',
    note: 'For LXD, replace incus with lxc. Both try plain HTTP first, so others on the network can see this URL. It serves no encrypted version.',
    snippet: ({ feed, listedName, release }) => lines(
      `incus remote add ${feed.name} ${shellWord(feed.simplestreamsUrl ?? 'SIMPLESTREAMS_URL')} --protocol simplestreams`,
      `incus init ${feed.name}:${listedName}/${release} vm1 --vm &&`, 'incus config device add vm1 cidata disk source=cloud-init:config &&',
      'incus start vm1'),
  },
  {
    name: 'Proxmox',
    note: 'Run this on a Proxmox VE node whose storage “local” allows the content type import.',
    snippet: (source) => lines(resolve(source), fetchChecksum(source, 'sha256'),
      'pvesh create "/nodes/$(hostname)/storage/local/download-url" --content import \\',
      `  --url "$URL" --filename "\${URL##*/}" --checksum-algorithm sha256 --checksum "${CHECKSUM}"`),
  },
  {
    name: 'OpenStack',
    note: 'By default, Glance imports only from the ports 80 and 443.',
    snippet: (source) => lines(resolve(source), 'glance image-create-via-import --import-method web-download --uri "$URL" \\',
      '  --name "${URL##*/}" --disk-format qcow2 --container-format bare <&-'),
  },
  {
    name: 'Harvester',
    note: 'Harvester fetches the URL again to repair a volume, so keep the feed and its secret, and lock the version.',
    snippet: (source) => lines(resolve(source), fetchChecksum(source, 'sha512'), 'kubectl create -f - <<YAML',
      'apiVersion: harvesterhci.io/v1beta1', 'kind: VirtualMachineImage',
      `metadata: {generateName: ${objectName(source.image)}-, namespace: default}`, 'spec:', '  displayName: ${URL##*/}', '  sourceType: download',
      '  url: $URL', `  checksum: ${CHECKSUM}`, 'YAML'),
  },
  {
    name: 'Metal3',
    note: 'Replace node-0 with the name of your BareMetalHost.',
    snippet: (source) => lines(resolve(source), fetchChecksum(source, 'sha256'),
      'kubectl patch baremetalhost node-0 --type merge --patch-file /dev/stdin <<YAML', 'spec:', '  image:',
      '    url: $URL', `    checksum: ${CHECKSUM}`, '    checksumType: sha256', '    format: qcow2', 'YAML'),
  },
  {
    name: 'Ironic',
    note: 'Ironic resolves the tag at each deployment. It calls its OCI support experimental.',
    snippet: (source) => [`baremetal node set "$NODE" --instance-info ${shellWord(`image_source=oci://${reference(source)}`)}`,
      secretOf(source.feed) && `  --instance-info image_pull_secret=${secretOf(source.feed)}`].filter(Boolean).join(' \\\n'),
  },
  {
    name: 'oras',
    note: 'Pulls the disk as a qcow2 file. skopeo, crane and containerd get a containerDisk from the same address.',
    snippet: (source) => lines(saveCAs(source), [source.cas && `SSL_CERT_FILE=${CA_FILE}`, 'oras pull --plain-http=false',
      secretOf(source.feed) && `--username feed --password=${secretOf(source.feed)}`, shellWord(reference(source))].filter(Boolean).join(' ')),
  },
];
