import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { versionName } from '../lib/format.js';
import { versionAction } from '../lib/permissions.js';
import { versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { button, card, copyable, detail, empty, prose, table, time } from '../lib/widgets.js';
import { write } from '../lib/writes.js';

/** @param {Version} version @param {Signature[]} signatures @param {Can} can */
export function signaturesCard(version, signatures, can) {
  const name = versionName(version);
  if (!signatures.length) return card('Signatures', '', empty('Not signed', 'Sign with the CLI, so that the private key stays with you.', cli('sign', name, '--key', 'key.pem')));
  const rows = signatures.map((signature) => [
    [prose(h('code', {}, signature.key ?? 'Not named')), signature.signedAs && detail(`Signed as ${signature.signedAs}`)],
    time(signature.created), prose(signature.createdBy),
    can(versionAction(version.image, 'signatures/delete')) && button('Remove', () => remove(version, signature), 'danger'),
  ]);
  return card('Signatures', detail('The console does not verify them. Clients do, with your public key.'),
    table('Signatures', ['Key, according to the signature', 'Added', 'By', ''], rows),
    copyable(cli('signature', 'verify', name, '--verify-key', 'key.pub')));
}

/** @param {Version} version @param {Signature} signature */
function remove(version, { id }) {
  confirmAction({
    title: `Remove a signature of ${versionName(version)}`,
    verb: 'Remove',
    danger: true,
    command: () => cli('signature', 'delete', versionName(version), id),
    request: () => write('DELETE', `${versionPath(version)}/signatures/${encodeURIComponent(id)}`),
  });
}
