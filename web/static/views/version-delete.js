import { ApiError } from '../lib/api.js';
import { confirmAction } from '../lib/dialog.js';
import { h } from '../lib/dom.js';
import { count, versionName } from '../lib/format.js';
import { href, navigate, resourcePath, versionPath } from '../lib/route.js';
import { cli } from '../lib/session.js';
import { bar, detail, notice } from '../lib/widgets.js';
import { perform, write } from '../lib/writes.js';

/** @param {Version} version */
export function deleteVersion(version) {
  confirmAction({
    title: `Delete ${versionName(version)}`,
    verb: 'Delete',
    danger: true,
    command: () => cli('version', 'delete', versionName(version)),
    request: () => write('DELETE', versionPath(version), { etag: version.etag }),
    done: () => navigate(href(resourcePath(version.gallery, version.image))),
  });
}

/**
 * Deletes one version after the other, and continues past those that the server refuses.
 * @param {Definition} image @param {string[]} names @param {(name: string) => void} onDeleted
 */
export function deleteVersions(image, names, onDeleted) {
  names.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })); // oldest first, so that latest moves only once
  const writes = names.map((name) => write('DELETE', resourcePath(image.gallery, image.name, name)));
  confirmAction({
    title: `Delete ${count(names.length, 'version')} of ${image.gallery}/${image.name}`,
    verb: 'Delete',
    danger: true,
    command: () => `for v in ${names.join(' ')}; do ${cli('version', 'delete')} ${image.gallery}/${image.name}/"$v"; done`,
    request: () => writes,
    send: async (accepted, { report, signal }) => {
      const kept = [];
      for (const [i, name] of names.entries()) {
        signal.throwIfAborted();
        report([bar('info', 'Deletion progress', i / names.length), detail(`Deleting ${name}`)]);
        const refusal = accepted.includes(writes[i]) ? await refusalOf(writes[i]) : 'The preview has refused it.';
        if (refusal) kept.push(h('div', {}, h('strong', {}, name), `: ${refusal}`));
        else onDeleted(name);
      }
      return kept;
    },
    done: (kept) => kept.length > 0 && notice('warn', `Deleted ${names.length - kept.length}, kept ${kept.length}`, kept),
  });
}

/** Sends a deletion, and returns why the version stays, if it does. @param {import('../lib/writes.js').Write} deletion */
async function refusalOf(deletion) {
  try {
    await perform(deletion);
    return '';
  } catch (error) {
    if (!(error instanceof ApiError) || ![403, 404, 409].includes(error.status)) throw error;
    return error.status === 404 ? '' : error.message; // someone else has deleted it
  }
}
