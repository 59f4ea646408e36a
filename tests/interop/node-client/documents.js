'use strict';

const { createReadStream, mkdtempSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');

const TEXT = 'Grüße, 世界 🐝\n';

/** Documents: single and batch upload, download and deletion. */
async function tour(tour) {
  const folder = mkdtempSync(join(tmpdir(), 'node-client-'));
  try {
    const files = ['one.txt', 'two.txt'].map((name) => join(folder, name));
    files.forEach((file) => writeFileSync(file, TEXT));
    await one(tour, files[0]);
    await several(tour, files);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function one(tour, path) {
  const { client } = tour.api;
  const metadata = {
    contentType: 'text/plain',
    fileName: 'grüße.txt',
    customProperties: { pages: 1, draft: true },
  };
  const document = await client.uploadDocument({ file: createReadStream(path), metadata });
  tour.equal('in-memory', document.storeId, 'a document is stored');
  const { documentId } = document;
  const { contentType, size } = document.metadata;
  const bytes = Buffer.byteLength(TEXT);
  tour.equal(['text/plain', bytes], [contentType, Number(size)], 'with type and size');
  if (tour.beegate) {
    // An 8.6 JVM gateway recreates its store for every request, and computes no hashes.
    const { contentHash } = document;
    const read = await client.downloadDocument({ documentId, contentHash });
    tour.equal(TEXT, read.toString(), 'it is read');
    await client.deleteDocument({ documentId });
    const words = 'DocumentNotFound';
    const gone = () => client.downloadDocument({ documentId, contentHash });
    await tour.refused('notFound', words, gone, 'a deleted one is gone');
  }
}

async function several(tour, paths) {
  const { client } = tour.api;
  if (!tour.beegate) return; // since 8.7
  const files = paths.map((path) => createReadStream(path));
  const { createdDocuments, failedDocuments } = await client.uploadDocuments({ files });
  tour.equal([2, 0], [createdDocuments.length, failedDocuments.length], 'several at once');
}

module.exports = { tour };
