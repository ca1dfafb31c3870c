// Reads ARM lists from a stand-in for fetch.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { armList } from '../static/lib/api.js';

/** @param {import('node:test').TestContext} t @param {[number[], string?][]} pages each with its rows and the next token */
function list(t, pages) {
  t.mock.method(globalThis, 'fetch', async () => {
    const [value, token] = pages.shift() ?? assert.fail('too many requests');
    return Response.json({ value, nextLink: token && `https://node/things?token=${token}` });
  });
  return armList('/things');
}

test('a list has the rows of all pages', async (t) => {
  assert.deepEqual(await list(t, [[[1], 'a'], [[], 'b'], [[], 'c'], [[2]]]), [1, 2]);
});

test('a page with an earlier link is an error', (t) => assert.rejects(list(t, [[[1], 'a'], [[2], 'b'], [[3], 'a']]), /repeated a page/));

test('a page with earlier rows is an error', (t) => assert.rejects(list(t, [[[1], 'a'], [[1]]]), /repeated a page/));
