'use strict';

const { isDeepStrictEqual } = require('node:util');

let passed = 0;

/** Counts a passing check; a failing check ends the tour. */
function check(condition, what) {
  if (!condition) throw new Error(what);
  passed += 1;
  console.log(`ok ${passed} - ${what}`);
}

/**
 * Checks equality. Class instances that the library built from JSON are compared by their fields.
 */
function equal(expected, found, what) {
  const same = isDeepStrictEqual(expected, plain(found));
  check(same, same ? what : `${what}: expected ${text(expected)}, found ${text(found)}`);
}

function plain(value) {
  return value !== null && typeof value === 'object' ? JSON.parse(JSON.stringify(value)) : value;
}

function text(value) {
  return JSON.stringify(value);
}

function failed(error) {
  console.log(`not ok ${passed + 1} - ${error && error.stack ? error.stack : error}`);
}

function end() {
  console.log(`${passed} passed, 0 failed`);
}

module.exports = { check, equal, failed, end };
